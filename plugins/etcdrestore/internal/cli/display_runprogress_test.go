package cli

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestClusterProgress checks that the lines of the nodes are below all other output, and fit the
// terminal.
func TestClusterProgress(t *testing.T) {
	t.Parallel()
	screen := &vt{width: output.Columns, rows: [][]rune{nil}}
	c := newClusterProgress(screen, output.ProgressBar, "20260102T030405Z-4f2a", []string{"cp1", "cp2"}, func(string) bool { return true })
	c.Phase("upload")
	c.Sent("cp1", 5e8, 2e9)
	c.Node(nodeapi.RunStatus{Node: "cp2", Phase: "stop", Step: "containers", Event: "failed", Error: strings.Repeat("long ", 40)})
	c.Hook("before-stop")
	for _, text := range []string{"drai", "ned\nda", "shboard", " is silent"} {
		if n, err := c.Write([]byte(text)); n != len(text) || err != nil {
			t.Errorf("%q: %d, %v", text, n, err)
		}
	}
	c.Warn(errors.New("a hook failed"))
	c.Close()
	c.Close() // a deferred second call draws nothing
	want := `hook before-stop
drained
warning: a hook failed
dashboard is silent
20260102T030405Z-4f2a  upload 0s: copying snapshot and plan to all nodes
  cp1          upload [======                  ]  25%  500 MB/2.0 GB
  cp2          stop/containers failed: long long long long long long long long…
`
	if diff := cmp.Diff(want, screen.String()); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// TestSteps checks the steps of one node. A terminal keeps a line for each completed step, and shows the
// current one below, unless a copy shows its progress there.
func TestSteps(t *testing.T) {
	t.Parallel()
	for mode, want := range map[output.ProgressMode]string{
		output.ProgressBar:   "done      stage/data                       2.0s\nfailed    stop/containers                  3.0s  it hangs\nundone    stage/data                       1.0s\n",
		output.ProgressPlain: "done      stage/data                       2.0s\nfailed    stop/containers                  3.0s  it hangs\nundone    stage/data                       1.0s\n",
		output.ProgressNone:  "",
		output.ProgressJSON: `{"message_type":"step","phase":"stage","step":"data","event":"begin"}
{"message_type":"step","phase":"stage","step":"data","event":"done","elapsed_seconds":2}
{"message_type":"step","phase":"stop","step":"containers","event":"begin"}
{"message_type":"step","phase":"stop","step":"containers","event":"failed","elapsed_seconds":3,"error":"it hangs"}
{"message_type":"step","phase":"stage","step":"data","event":"undoing"}
{"message_type":"step","phase":"stage","step":"data","event":"undone","elapsed_seconds":1}
`,
	} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				screen := &vt{width: 2 * output.Columns, rows: [][]rune{nil}} // so that no JSON wraps
				s := NewSteps(screen, mode)
				s.Begin("stage", "data", false)
				time.Sleep(2 * time.Second) // by the clock of the synctest bubble
				s.End("stage", "data", false, nil)
				s.Begin("stop", "containers", false)
				time.Sleep(3 * time.Second)
				synctest.Wait()
				if current := strings.HasSuffix(screen.String(), "s\n          stop/containers  3s\n"); current != (mode == output.ProgressBar) {
					t.Errorf("during a step it shows\n%s", screen)
				}
				s.End("stop", "containers", false, errors.New("it hangs"))
				s.Begin("stage", "data", true)
				time.Sleep(time.Second)
				s.End("stage", "data", true, nil)
				s.Close()
				s.Close() // a deferred second call draws nothing
				if diff := cmp.Diff(want, screen.String()); diff != "" {
					t.Errorf("-want +got\n%s", diff)
				}
			})
		})
	}
}

// TestPhaseFits checks that the elapsed time does not cut off the description of a phase.
func TestPhaseFits(t *testing.T) {
	t.Parallel()
	for _, phase := range []string{"upload", "stage", "go", "restore", "back"} {
		var out bytes.Buffer
		c := &RunProgress{w: &out, mode: output.ProgressBar, run: "20260102T030405Z-4f2a", phase: phase, begun: time.Now().Add(-599 * time.Second), block: NewBlock(&out)}
		c.draw("")
		if strings.Contains(out.String(), "…") || !strings.Contains(out.String(), phaseWords(phase)) {
			t.Errorf("%q", out.String())
		}
	}
}

// TestNodeWithSnapshot checks that a node is only said to verify the snapshot after all transfers have ended.
func TestNodeWithSnapshot(t *testing.T) {
	t.Parallel()
	c := newClusterProgress(&strings.Builder{}, output.ProgressNone, "R", []string{"cp1", "cp2"}, nil)
	defer c.Close()
	c.Sent("cp1", 10, 10)
	for phase, want := range map[string]string{"upload": "waiting for the remaining transfers", "stage": "verifying the snapshot"} {
		c.Phase(phase)
		if got := c.line("cp1"); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %q", phase, got)
		}
	}
}

// The jobs of a cluster that is down start during the upload.
func TestStopsDuringUpload(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	c := newClusterProgress(&out, output.ProgressPlain, "R", []string{"cp1", "cp2"}, nil)
	c.Sent("cp1", 10, 10)
	c.Sent("cp2", 1, 10)
	c.Phase("stage")
	if got := c.line("cp2"); !strings.Contains(got, "upload [") {
		t.Errorf("before its job: %q", got)
	}

	for node, want := range map[string]string{"cp1": "verifying the snapshot", "cp2": "upload ["} {
		c.Node(nodeapi.RunStatus{Node: node, Phase: "stage", Step: "halt", Event: string(journal.Done)})
		c.Node(nodeapi.RunStatus{Node: node, Phase: "stage", Step: "snapshot", Event: string(journal.Intent)})
		if got := c.line(node); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", node, got, want)
		}
	}

	c.Close()
	if strings.Count(out.String(), "The cluster is down") != 1 {
		t.Errorf("the stop is not announced once:\n%s", &out)
	}
}

// The only node of a cluster waits for no other one.
func TestOnlyNode(t *testing.T) {
	t.Parallel()
	c := newClusterProgress(new(bytes.Buffer), output.ProgressPlain, "run", []string{"cp1"}, nil)
	defer c.Close()
	for _, s := range []nodeapi.RunStatus{
		{Node: "cp1", Phase: "stage", Step: "go", Held: true},
		{Node: "cp1", Phase: "stop", Step: "others", Event: string(journal.Intent)},
	} {
		c.Node(s)
		if line := c.line("cp1"); strings.Contains(line, "other nodes") {
			t.Error(line)
		}
	}
}
