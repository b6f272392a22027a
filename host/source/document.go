// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/policy"
)

// Document is what a source holds of one policy. Its slices and pointers belong
// to the receiver of Set, which must not change what they point at.
type Document struct {
	// Key names the place and never changes: "configmap/NAMESPACE/NAME",
	// "schedulerpolicy/NAMESPACE/NAME" or "file/DIRECTORY".
	Key string
	// Name is the policy's name. While policy.yaml can't be read it is that of
	// the place, which may not be the name that policy.yaml gave before.
	Name string
	// PolicyYAML is policy.yaml as it is, if there is one.
	PolicyYAML []byte
	// Policy is PolicyYAML parsed, with Name as its name; nil if it can't be.
	Policy *policy.Policy
	// Module is the wasm module, uncompressed; nil if it can't be used, or is Away. The receiver
	// may set it to nil when it has no use for it: of 200 policies the modules take
	// half a gigabyte.
	Module []byte
	// Again reads the document anew where it came from; nil if it can't be.
	Again func(context.Context) (Document, error)
	// ModuleDigest is "sha256:" and the hex SHA-256 of Module.
	ModuleDigest string
	// Err says why the policy can't be used; nil means that Policy is set, and Module
	// unless it is Away. It is one line, without the policy's name.
	Err error
	// Warnings are about labels that are ignored because they can't be read,
	// one line each.
	Warnings []string

	// Suspend is the label berth.dev/suspend: it holds whatever Err is.
	Suspend bool
	// FailurePolicy is the label berth.dev/fallback-failure-policy, or empty: what pods
	// get while Policy is nil and there is no last good version.
	FailurePolicy policy.FailurePolicy
	// Match is the annotation berth.dev/fallback-pod-selector, or nil for all: the pods that
	// FailurePolicy is about.
	Match labels.Selector

	// Ref is the object to write events on; nil for files.
	Ref *v1.ObjectReference
	// UID is that of the object; a folder gets a new one each time it appears. Another UID
	// under the same Key is another policy: Delete comes between.
	UID types.UID
	// Created is when the object was created; zero for files.
	Created time.Time
	// ResourceVersion is that of a ConfigMap. Generation is that of a custom resource,
	// whose resource version also changes with its status.
	ResourceVersion string
	Generation      int64
	// Seen is when the source learned of this content.
	Seen time.Time
}

var (
	// ErrChanged says that a document isn't what it was: usually a newer one is on its way.
	ErrChanged = errors.New("another module is there by now")
	// ErrUnread says that a module couldn't be read, which may pass.
	ErrUnread = errors.New("read the module")
)

// Rules is policy.yaml, without its config if that can't be read. It is nil if other fields can't be read.
func (d *Document) Rules() *policy.Policy {
	if d.Policy != nil {
		return d.Policy
	}
	return policy.WithoutConfig(d.Err)
}

// ReadModule returns the module, read anew if it isn't held any more. The error is
// ErrChanged or ErrUnread.
func (d *Document) ReadModule(ctx context.Context) ([]byte, error) {
	if d.Module != nil || d.Again == nil {
		return d.Module, nil
	}
	now, err := d.Again(ctx)
	switch {
	case errors.Is(err, ErrUnread):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnread, err)
	case now.ModuleDigest != d.ModuleDigest:
		return nil, ErrChanged
	}
	return now.Module, nil
}

// Sink is told what a source finds, one thing after the other, in the order in
// which things happened. It should return soon; while it doesn't, the
// source waits and later changes are only delayed.
type Sink interface {
	// Set is called for a new or changed document, also when only its labels
	// changed or its bytes are the same again.
	Set(Document)
	// Delete is called when a document is gone, once after its last Set.
	Delete(key string)
}

// Source is a place where policies are found.
type Source interface {
	// Run tells sink what there is and then what changes, until ctx ends. It
	// returns nil then, and an error if it can't begin. It is called once.
	Run(ctx context.Context, sink Sink) error
	// Synced reports whether sink has been told everything that was there when
	// Run was called.
	Synced() bool
	// WaitForSync waits for Synced. If ctx ends before, the error wraps that of
	// ctx and says what the source is waiting for.
	WaitForSync(ctx context.Context) error
	// CatchUp returns when sink has been told everything that was there when
	// CatchUp was called. The error says why it may not have been.
	CatchUp(ctx context.Context) error
}
