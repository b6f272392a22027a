// SPDX-License-Identifier: Apache-2.0

package data

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Bounds of an answer of Prometheus, and of a sample or another part of it, in bytes. Labels take over ten times their text in memory.
const (
	maxAnswer = 16 << 20
	maxSample = 256 << 10
)

// maxNames bounds the fields outside of samples. Prometheus has less than ten.
const maxNames = 1000

var errNoAnswer = errors.New("want an answer of Prometheus' HTTP API, got something else")

// stream reads the JSON of an answer part by part, as it arrives. Its errors don't repeat the text.
type stream struct {
	decoder *json.Decoder
	body    io.Reader
	read    int64 // bytes of the body
	part    int64 // where the current part begins
	names   int   // of fields so far
	err     error // why no more is read
}

func newStream(body io.Reader) *stream {
	s := &stream{body: body}
	s.decoder = json.NewDecoder(s)
	return s
}

// Read is for the decoder, which keeps a whole part in memory. It fills p, because the decoder scans leading spaces again after each call.
func (s *stream) Read(p []byte) (n int, err error) {
	p = p[:min(int64(len(p)), s.part+maxSample-s.read)]
	for n < len(p) && err == nil {
		var more int
		more, err = s.body.Read(p[n:])
		n += more
	}
	s.read += int64(n)
	switch {
	case s.read > maxAnswer:
		n, err = 0, fmt.Errorf("want at most %d bytes, got more", maxAnswer)
	case len(p) == 0:
		err = fmt.Errorf("query: want at most %d bytes per sample or field, got more: aggregate by one label", maxSample)
	}
	if !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// endPart follows each use of the decoder.
func (s *stream) endPart(err error) error {
	s.part = s.decoder.InputOffset()
	if err == nil {
		return nil
	}
	return cmp.Or(s.err, errNoAnswer)
}

func (s *stream) next(into any) error { return s.endPart(s.decoder.Decode(into)) }

func (s *stream) token() (json.Token, error) {
	t, err := s.decoder.Token()
	return t, s.endPart(err)
}

// end checks that only spaces are left.
func (s *stream) end() error {
	if rest, err := io.ReadAll(io.MultiReader(s.decoder.Buffered(), s)); err != nil || len(bytes.Trim(rest, " \t\r\n")) > 0 {
		return cmp.Or(err, errNoAnswer)
	}
	return nil
}

// parts calls read for each part of a list or an object. Null has none.
func (s *stream) parts(opening json.Delim, read func() error) error {
	first, err := s.token()
	if err != nil || first == nil {
		return err
	}
	if first != opening {
		return errNoAnswer
	}
	for s.decoder.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err = s.token()
	return err
}

// fields has read take the value of each field of an object.
func (s *stream) fields(read func(name string) error) error {
	return s.parts('{', func() error {
		if s.names++; s.names > maxNames {
			return errNoAnswer
		}
		t, err := s.token()
		if err != nil {
			return err
		}
		name, _ := t.(string)
		return read(name)
	})
}
