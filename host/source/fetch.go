// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"

	"github.com/berth-scheduler/berth/host/policy"
)

// Fetcher gets modules that aren't beside their policy.yaml. It may be called from any
// goroutine.
type Fetcher interface {
	// Fetch returns the module that policy.yaml names, uncompressed. An error that may
	// pass wraps [ErrUnread]: the module is then fetched again, ever more rarely.
	Fetch(context.Context, *policy.Policy) ([]byte, error)
}

// Away reports whether the module is elsewhere and has to be fetched, for the first time
// or again.
func (d *Document) Away() bool {
	return d.Policy != nil && d.Policy.Module.Apart() && (d.Err == nil || errors.As(d.Err, new(*unfetched)))
}

// Fetch is the document with its module, or with the reason why there is none.
func (d Document) Fetch(ctx context.Context, from Fetcher) Document {
	d.Err, d.Module, d.ModuleDigest, d.Again = nil, nil, "", nil
	bare := d // d gets the module, which Again must not keep in memory
	d.Again = func(ctx context.Context) (Document, error) {
		again := bare.Fetch(ctx, from)
		return again, again.Err
	}
	wasm, err := from.Fetch(ctx, d.Policy)
	if err == nil {
		err = d.setModule(wasm)
	}
	if err != nil {
		d.Err = &unfetched{err}
	}
	return d
}

// unfetched is an error that another fetch may not meet.
type unfetched struct{ error }

func (e *unfetched) Unwrap() error { return e.error }
