package ssh

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
)

// A stream arrives unchanged, or with an error. The tests of pkg/link/ssh exchange the keys through a real sudo.
func TestFrames(t *testing.T) {
	t.Parallel()
	between := func(sender, receiver string) direction {
		d, err := newDirection([]byte("secret"), []byte(sender), []byte(receiver))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	data := bytes.Repeat([]byte("value"), frameSize/2)
	encrypt := func(d direction) []byte {
		var out bytes.Buffer
		w := &writer{direction: d, to: &out}
		if n, err := w.Write(data); n != len(data) || err != nil || w.Close() != nil {
			t.Fatal(n, err)
		}
		return out.Bytes()
	}
	sent, frame := encrypt(between("a", "b")), len(between("a", "b").buffer)
	for name, tc := range map[string]struct {
		stream []byte
		want   error
	}{
		"intact":              {sent, nil},
		"the other direction": {encrypt(between("b", "a")), ErrDamagedStream},
		"a missing frame":     {sent[frame:], ErrDamagedStream},
		"a repeated frame":    {slices.Concat(sent[:frame], sent), ErrDamagedStream},
		"text in between":     {slices.Concat(sent[:frame], []byte("hello\n"), sent[frame:]), ErrDamagedStream},
		"only a length":       {sent[:frame+lengthSize], io.ErrUnexpectedEOF},
		"no end":              {sent[:frame], io.ErrUnexpectedEOF},
		"half a frame":        {sent[:frame/2], io.ErrUnexpectedEOF},
	} {
		got, err := io.ReadAll(&reader{direction: between("a", "b"), from: bytes.NewReader(tc.stream)})
		if !errors.Is(err, tc.want) || !bytes.HasPrefix(data, got) || err == nil && len(got) != len(data) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}
