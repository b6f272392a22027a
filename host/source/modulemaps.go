// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/berth-scheduler/berth/host/policy"
)

// ModuleMaps fetches modules from the ConfigMaps that spec.module.configMap names.
type ModuleMaps struct {
	client    kubernetes.Interface
	namespace string
	informer  cache.SharedIndexInformer
	start     func()
}

var _ Fetcher = (*ModuleMaps)(nil)

// NewModuleMaps returns the fetcher for a namespace. From the first Fetch until ctx ends
// it calls changed with the name of each ConfigMap that comes, changes or goes. It may leave out
// those that are policies, of which their source tells: see [ConfigMapOf].
func NewModuleMaps(ctx context.Context, client kubernetes.Interface, namespace string, changed func(name string)) (*ModuleMaps, error) {
	m := &ModuleMaps{
		client: client, namespace: namespace,
		informer: coreinformers.NewFilteredConfigMapInformer(client, namespace, 0, cache.Indexers{},
			func(o *metav1.ListOptions) { o.LabelSelector = LabelPolicy + "!=true" }),
	}
	m.start = sync.OnceFunc(func() { go m.informer.RunWithContext(ctx) })
	// Names are all that is kept: modules are large, and read when they are wanted.
	if err := m.informer.SetTransform(func(obj any) (any, error) {
		if cm, ok := obj.(*v1.ConfigMap); ok {
			return &v1.ConfigMap{Namespace: cm.Namespace, Name: cm.Name, UID: cm.UID, ResourceVersion: cm.ResourceVersion}, nil
		}
		return obj, nil
	}); err != nil {
		return nil, err
	}
	tell := func(obj any) {
		if key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj); err == nil {
			changed(strings.TrimPrefix(key, namespace+"/"))
		}
	}
	_, err := m.informer.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(obj any, first bool) {
			if !first { // those are there when they are read
				tell(obj)
			}
		},
		UpdateFunc: func(old, obj any) {
			if before, ok := old.(*v1.ConfigMap); !ok || before.ResourceVersion != obj.(*v1.ConfigMap).ResourceVersion {
				tell(obj)
			}
		},
		DeleteFunc: tell,
	})
	return m, err
}

// Fetch implements Fetcher.
func (m *ModuleMaps) Fetch(ctx context.Context, p *policy.Policy) ([]byte, error) {
	m.start()
	if !cache.WaitForCacheSync(ctx.Done(), m.informer.HasSynced) {
		return nil, fmt.Errorf("%w: list configmaps in %s: %w", ErrUnread, m.namespace, context.Cause(ctx))
	}
	return ReadModule(ctx, m.client, m.namespace, p)
}

// ReadModule reads the module of a policy's spec.module.configMap.
func ReadModule(ctx context.Context, client kubernetes.Interface, namespace string, p *policy.Policy) ([]byte, error) {
	maps := make([]*v1.ConfigMap, 0, 1)
	for _, name := range p.Module.ConfigMap.Names() {
		cm, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("%w: want configmap/%s in namespace %s, got none", ErrUnread, name, namespace)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnread, err)
		}
		maps = append(maps, cm)
	}
	return JoinModule(p, maps)
}

// JoinModule returns the module that is in the ConfigMaps of a policy's
// spec.module.configMap, in the order of their names there.
func JoinModule(p *policy.Policy, maps []*v1.ConfigMap) ([]byte, error) {
	var file string
	var packed bytes.Buffer
	limit := int(p.Limits.Module)
	for _, cm := range maps {
		files := configMapFiles{cm}
		if file == "" {
			var err error
			if file, err = moduleFile(p.Module.ConfigMap.Key, files.Names(), "spec.module.configMap.key"); err != nil {
				return nil, fmt.Errorf("configmap/%s: %w", cm.Name, err)
			}
		}
		part, err := files.Read(file, limit-packed.Len())
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("want %s, got %s", file, list(files.Names()))
		}
		if err != nil {
			return nil, fmt.Errorf("configmap/%s: %w", cm.Name, err)
		}
		packed.Write(part)
	}
	switch {
	case strings.HasSuffix(file, ".gz"):
		wasm, err := Gunzip(packed.Bytes(), limit)
		if err != nil {
			return nil, fmt.Errorf("configmap/%s: %s: %w", p.Module.ConfigMap.Name, file, err)
		}
		return wasm, nil
	case len(maps) > 1: // only gzip's checksum tells whether the parts belong together
		return nil, fmt.Errorf("configmap/%s: want %s for a module in parts, got %s", maps[0].Name, ModuleFileGz, file)
	}
	return packed.Bytes(), nil
}
