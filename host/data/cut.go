// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
)

// maxDepth is far beyond what a policy is shown, and far below the 10,000 levels that Go's JSON decoder takes.
const maxDepth = 256

// cutter makes a stream of JSON safe to decode.
type cutter struct {
	depth           int
	quoted, escaped bool
	last            [5]byte // the last bytes outside of strings
}

// cut appends the next bytes of the stream to out. It empties the maps and lists below maxDepth, and makes
// the numbers below 1e-299 zero. They are the only ones that the API server prints and that are slow to parse.
func (n *cutter) cut(out, text []byte) []byte {
	for _, c := range text {
		before := n.depth
		switch {
		case n.escaped:
			n.escaped = false
		case n.quoted:
			n.quoted, n.escaped = c != '"', c == '\\'
		case c == '"':
			n.quoted = true
		case c == '{' || c == '[':
			n.depth++
		case c == '}' || c == ']':
			n.depth--
		}
		if min(before, n.depth) > maxDepth {
			continue
		}
		out = append(out, c)
		if !n.quoted && n.endsTiny(c) {
			out = append(out, '0') // ten times the exponent
		}
	}
	return out
}

// endsTiny says whether a byte ends an exponent from e-300 to e-399.
func (n *cutter) endsTiny(c byte) bool {
	n.last = [5]byte{n.last[1], n.last[2], n.last[3], n.last[4], c}
	return string(n.last[:3]) == "e-3" && isDigit(n.last[3]) && isDigit(c)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// shallowTransport cuts the JSON of responses.
type shallowTransport struct{ next http.RoundTripper }

func (t shallowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil && strings.HasPrefix(response.Header.Get("Content-Type"), runtime.ContentTypeJSON) {
		response.Body = &shallowBody{ReadCloser: response.Body}
	}
	return response, err
}

type shallowBody struct {
	io.ReadCloser
	cutter
	rest bytes.Buffer // cut, but not read yet
	err  error        // that follows it
}

func (b *shallowBody) Read(p []byte) (n int, err error) {
	if b.rest.Len() == 0 {
		n, b.err = b.ReadCloser.Read(p)
		b.rest.Reset()
		b.rest.Write(b.cut(b.rest.AvailableBuffer(), p[:n]))
	}
	if n, _ = b.rest.Read(p); b.rest.Len() == 0 {
		err = b.err
	}
	return n, err
}
