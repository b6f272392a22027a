// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// NewConfigMaps returns the source of the ConfigMaps in namespace that carry
// [LabelPolicy]. The client may list and watch ConfigMaps there.
func NewConfigMaps(client kubernetes.Interface, namespace string) *Objects {
	maps := client.CoreV1().ConfigMaps(namespace)
	policies := func(o *metav1.ListOptions) { o.LabelSelector = Selector }
	return newObjects(kind{
		name:  "ConfigMap",
		where: "configmaps in " + namespace,
		list: func(ctx context.Context) ([]metav1.Object, string, error) {
			// Without a resource version the API server asks etcd.
			l, err := maps.List(ctx, metav1.ListOptions{LabelSelector: Selector})
			if err != nil {
				return nil, "", err
			}
			objects := make([]metav1.Object, len(l.Items))
			for i := range l.Items {
				objects[i] = &l.Items[i]
			}
			return objects, l.ResourceVersion, nil
		},
		get: func(ctx context.Context, name string) (metav1.Object, error) {
			return maps.Get(ctx, name, metav1.GetOptions{})
		},
		document: func(obj metav1.Object) Document { return FromConfigMap(obj.(*v1.ConfigMap)) },
		lighten: func(obj metav1.Object) { // or the informer would hold every module once more
			obj.(*v1.ConfigMap).Data, obj.(*v1.ConfigMap).BinaryData = nil, nil
		},
	}, coreinformers.NewFilteredConfigMapInformer(client, namespace, 0, cache.Indexers{}, policies))
}

// FromConfigMap makes the document of a ConfigMap, which it doesn't change but
// may keep parts of.
func FromConfigMap(cm *v1.ConfigMap) Document {
	d := Assemble(cm.Name, configMapFiles{cm})
	d.from(v1.SchemeGroupVersion.WithKind("ConfigMap"), cm)
	d.ResourceVersion = cm.ResourceVersion
	if p := d.Policy; d.Err == nil && p.Namespace != "" && p.Namespace != cm.Namespace && cm.Namespace != "" {
		d.Err = fmt.Errorf("%s: metadata.namespace: want %s, where the ConfigMap is, or none, got %s", PolicyFile, cm.Namespace, p.Namespace)
		d.Module, d.ModuleDigest = nil, ""
	}
	return d
}

// ConfigMapOf is the ConfigMap's name in a document's key. It is false for documents of other sources.
func ConfigMapOf(key string) (name string, is bool) {
	return path.Base(key), strings.HasPrefix(key, "configmap/")
}

// configMapFiles are the keys of a ConfigMap.
type configMapFiles struct{ cm *v1.ConfigMap }

func (f configMapFiles) Names() []string {
	names := make([]string, 0, len(f.cm.Data)+len(f.cm.BinaryData))
	for name := range f.cm.Data {
		names = append(names, name)
	}
	for name := range f.cm.BinaryData {
		names = append(names, name)
	}
	return names
}

// Read takes a file from either place: kubectl puts what is UTF-8 into data, which a
// small module may be, and the rest into binaryData.
func (f configMapFiles) Read(name string, limit int) ([]byte, error) {
	data, ok := f.cm.BinaryData[name]
	if !ok {
		text, ok := f.cm.Data[name]
		switch {
		case !ok:
			return nil, fs.ErrNotExist
		case strings.HasPrefix(text, "AGFzbQ"), strings.HasPrefix(text, "H4sI"):
			return nil, fmt.Errorf("%s: want it under binaryData, got its base64 text under data", name)
		}
		data = []byte(text)
	}
	if len(data) > limit {
		return nil, fmt.Errorf("%s: want at most %d bytes, got %d", name, limit, len(data))
	}
	return data, nil
}
