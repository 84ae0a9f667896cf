package need

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// reasons records the reasons of skips.
type reasons []string

func (*reasons) Helper() {}

func (r *reasons) Skipf(format string, args ...any) { *r = append(*r, fmt.Sprintf(format, args...)) }

func TestLong(t *testing.T) {
	t.Setenv("TEST_FULL", "")
	defer func(original *flag.FlagSet) { flag.CommandLine = original }(flag.CommandLine)
	for line, short := range map[string]bool{
		"": true, "-test.run=X": false, "-test.bench=X": false, "-test.fuzz=X": false, "-test.timeout=1h": false, "-test.timeout=0": false,
	} {
		flag.CommandLine = flag.NewFlagSet("", flag.ContinueOnError)
		flag.Duration("test.timeout", defaultTimeout, "")
		for _, name := range []string{"test.run", "test.bench", "test.fuzz"} {
			flag.String(name, "", "")
		}
		if err := flag.CommandLine.Parse(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		want := short || testing.Short()
		var skips reasons
		Long(&skips)
		if (len(skips) > 0) != want || FewerCases(t) != want {
			t.Errorf("%q: got the skips %q, want a short run: %t", line, skips, want)
		}
	}
}

func TestProgram(t *testing.T) {
	t.Parallel()
	var got reasons
	Program(&got, "sh", os.Args[0], "not-installed", "/not/installed")
	want := reasons{"needs the program not-installed", "needs the program /not/installed"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
