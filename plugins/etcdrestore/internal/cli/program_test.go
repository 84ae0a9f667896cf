package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Only a --node-program of another version gets a warning, and only one.
func TestOtherVersion(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	same, err := os.Executable()
	kit.Must(t, err)
	content, err := os.ReadFile(same)
	other, version := filepath.Join(t.TempDir(), "other"), command.ReadBuildInfo().Version
	changed := "v9" + version[2:]
	kit.Must(t, err, os.WriteFile(other, bytes.ReplaceAll(content, []byte(version), []byte(changed)), 0o600))
	for file, want := range map[string]int{"": 0, same: 0, other: 1} {
		var out strings.Builder
		o := &ClusterOptions{Options: NewOptions(), NodeProgram: file, Streams: Streams{ErrOut: &out}}
		for range 2 {
			_, err := ProgramFor(o)
			kit.Must(t, err)
		}
		if strings.Count(out.String(), "warning") != want || strings.Count(out.String(), changed) != want {
			t.Errorf("%q: %s", file, &out)
		}
	}
}

// The copies to all nodes share one display, which ends with the last copy.
func TestProgramCopies(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	c := &programCopies{reporter: output.NewProgress(output.ProgressJSON, &out), parts: map[string]float64{}}
	c.Sent("has it", 0, 0)
	c.Sent("cp1", 20, 20)
	c.Sent("cp2", 15, 60)
	c.Sent("cp1", 0, 0)
	c.Sent("cp2", 30, 60)
	c.Sent("cp2", 0, 0)
	if strings.Count(out.String(), "finished") != 1 || !strings.Contains(out.String(), `"done":10,"total":20`) {
		t.Error(&out)
	}
}
