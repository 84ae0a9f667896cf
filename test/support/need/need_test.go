package need

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

// reasons records the reasons of skips.
type reasons []string

func (*reasons) Helper() {}

func (r *reasons) Skipf(format string, args ...any) { *r = append(*r, fmt.Sprintf(format, args...)) }

func TestProgram(t *testing.T) {
	t.Parallel()
	var got reasons
	Program(&got, "sh", os.Args[0], "not-installed", "/not/installed")
	want := reasons{"needs the program not-installed", "needs the program /not/installed"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
