package transport

import (
	"errors"
	"testing"
)

func TestEndlessLine(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]error{maxLine: nil, maxLine + 1: ErrProgram} {
		if _, err := new(answers).Write(make([]byte, size)); !errors.Is(err, want) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
