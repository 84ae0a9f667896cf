package nodeprogram

import (
	"bytes"
	"strings"
	"testing"
)

func TestGzipBudget(t *testing.T) {
	t.Parallel()
	data := []byte(strings.Repeat("a program", 10_000))
	fast, best := gzipFrame(8)(data), gzipFrame(9)(data) // their headers differ
	if !bytes.Equal(gzipWithin(data, len(fast)), fast) || !bytes.Equal(gzipWithin(data, len(fast)-1), best) {
		t.Error("the budget does not decide the level")
	}
}
