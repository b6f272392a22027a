// SPDX-License-Identifier: Apache-2.0

package index

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestMap(t *testing.T) {
	var m Map[string, int, bool]
	m.Delete("a", 1)
	m.Put("a", 1, true)
	m.Put("a", 2, true)
	m.Put("b", 1, true)
	m.Delete("a", 2)
	m.Delete("b", 1)
	if diff := cmp.Diff(Map[string, int, bool]{"a": {1: true}}, m); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
