package etcdrestore_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// carriesOut creates a run with some events. It returns its name and decision ID.
func carriesOut(t *testing.T, path string, happens func(*journal.Run) error) (run, decision string) {
	t.Helper()
	d := noderestore.Decision{
		ID: "20261126T120000Z-4f2a", Token: "token-4f2a", InitialCluster: "cp1=https://10.0.0.1:2380", Revision: 1234,
		Snapshot: noderestore.Snapshot{Path: "/root/snapshot.db", Size: 5, SHA256: "ab"},
	}
	cluster, err := membership.New(d.InitialCluster, d.Token, nil)
	kit.Must(t, err)
	d.ClusterID = strconv.FormatUint(cluster.ID, 16)
	plan := noderestore.NewPlan(d, time.Now())
	plan.Node = noderun.Part{Member: "cp1", Mode: noderun.ModeManifest, OldData: "/var/lib/etcd", NewData: "/var/lib/etcd-restored-x"}
	text, err := plan.Encode()
	kit.Must(t, err)
	folder, err := journal.Open(path, journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	r, err := folder.Create(text)
	kit.Must(t, err)
	defer r.Close()
	kit.Must(t, happens(r))
	return r.Name, d.ID
}

// status is an item of node runs -o json.
type status struct {
	Name, State, DecisionID, ClusterID, Member, OldDataDir, NewDataDir, StepError string
	RestoredRevision                                                              int64
	GoingBack, Working                                                            bool
	Snapshot                                                                      struct {
		Path, SHA256 string
		Size         int64
	}
}

// TestFollowByDecision checks that a run can be followed by its decision ID, from its start.
func TestFollowByDecision(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "runs")
	run1, decision := carriesOut(t, path, func(r *journal.Run) error {
		return errors.Join(r.Intent("stage/data"), r.Failed("stage/data", errors.New("disk full")))
	})
	got := run(t, "node", "follow", decision, "--state-dir", path)
	if got.code != 0 || got.err != "" {
		t.Fatalf("%+v", got)
	}
	var records []journal.Record
	var last status
	for line := range strings.Lines(got.out) {
		var l struct {
			Record *journal.Record
			State  *status
		}
		kit.Must(t, json.Unmarshal([]byte(line), &l))
		if l.Record != nil {
			records = append(records, *l.Record)
		}
		if l.State != nil {
			last = *l.State
		}
	}
	if len(records) != 3 || records[2].Error != "disk full" || last.Name != run1 || last.State != "unfinished" || last.Working || last.StepError != "disk full" {
		t.Errorf("%+v; %+v", records, last)
	}
	if last.DecisionID != decision || last.Member != "cp1" || last.RestoredRevision != 1234 || last.ClusterID == "" ||
		last.Snapshot.SHA256 != "ab" || last.Snapshot.Size != 5 || last.OldDataDir != "/var/lib/etcd" || last.NewDataDir != "/var/lib/etcd-restored-x" {
		t.Errorf("%+v", last)
	}
	for _, args := range [][]string{{"node", "runs", decision}, {"node", "runs", run1}} {
		var report status
		got := run(t, append(args, "--state-dir", path, "-o", "json")...)
		kit.Must(t, json.Unmarshal([]byte(got.out), &report))
		if report != last {
			t.Errorf("%v: %+v", args, report)
		}
	}
	if got := run(t, "node", "follow", "20261126T120000Z-0000", "--state-dir", path, "--appear-timeout", "1ms"); got.code != 2 || !strings.Contains(got.err, "no such restore or rejoin") {
		t.Errorf("%+v", got)
	}
}

// TestFollowWithoutRun checks that the reason comes from the job's log if the job has ended without
// creating a run.
func TestFollowWithoutRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(dir, "log"), 0o700))
	log := "== 2026-11-26T12:00:00Z begins: \"node restore\"\nerror: another process is at work\nhint: wait\n== 2026-11-26T12:00:01Z has ended: refused (exit code 6)\n"
	kit.Must(t, os.WriteFile(filepath.Join(dir, "log", "restore-x.log"), []byte(log), 0o600))
	follow := func(more ...string) transcript {
		return run(t, append([]string{"node", "follow", "20261126T120000Z-4f2a", "--state-dir", dir}, more...)...)
	}
	want := `{"absent":"nothing was started: another process is at work"}` + "\n"
	if got := follow("--job", "restore-x", "--appear-timeout", "10m"); got.code != 0 || got.out != want {
		t.Errorf("%+v", got)
	}
	lock, err := os.Create(filepath.Join(dir, "log", "restore-x.lock"))
	kit.Must(t, err)
	defer lock.Close()
	kit.Must(t, unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	if got := follow("--job", "restore-x", "--appear-timeout", "1ms"); got.code != 2 || !strings.Contains(got.err, "no such restore or rejoin") {
		t.Errorf("while the job runs: %+v", got)
	}
}

func TestTell(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "runs")
	name, decision := carriesOut(t, path, func(r *journal.Run) error { return r.Intent("stage/go") })
	tell := func(signal, name string) []string {
		return []string{"node", "request", "tell", fmt.Sprintf(`{"Signal":%q,"Run":%q}`, signal, name), "--state-dir", path}
	}
	for _, args := range [][2]string{{"go"}, {"go", decision}, {"abort", name}, {"abort"}} {
		if got := run(t, tell(args[0], args[1])...); got.code != 0 {
			t.Errorf("%v: %+v", args, got)
		}
		if _, err := os.Stat(filepath.Join(path, name, args[0])); err != nil {
			t.Errorf("%v: %v", args, err)
		}
	}
	if got := run(t, tell("go", "")...); got.code != 6 || !strings.Contains(got.err, "too late") || got.out != "" {
		t.Errorf("go after abort: %+v", got)
	}
	for _, args := range [][2]string{{}, {"stop"}, {"go", "20261126T120000Z-0000"}} {
		if got := run(t, tell(args[0], args[1])...); got.code != 2 {
			t.Errorf("%v: %+v", args, got)
		}
	}
}

// TestRunOrResume checks that a second start of the same plan returns the result of its run, with the
// same exit code.
func TestRunOrResume(t *testing.T) {
	t.Parallel()
	for want, happens := range map[int]func(*journal.Run) error{
		0: func(r *journal.Run) error { return r.Finish(journal.Complete) },
		3: func(r *journal.Run) error { return r.Finish(journal.RolledBack) },
		4: func(r *journal.Run) error {
			return errors.Join(r.Intent("a"), r.Done("a"), r.Commit(), r.Finish(journal.Abandoned))
		},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "runs")
		name, _ := carriesOut(t, path, happens)
		args := []string{"node", "restore", filepath.Join(path, name, "plan.json"), "--snapshot", filepath.Join(dir, "x.db"), "--yes", "--hold", "15m", "--or-resume", "--state-dir", path}
		for range 2 {
			if got := run(t, args...); got.code != want {
				t.Errorf("want %d: %+v", want, got)
			}
		}
		runs, err := journal.List(path)
		if err != nil || len(runs) != 1 {
			t.Errorf("%d runs, %v", len(runs), err)
		}
	}
	if got := run(t, "node", "restore", "/nonexistent/snapshot.db", "--or-resume", "--state-dir", t.TempDir()); got.code != 2 || !strings.Contains(got.err, "needs a plan") {
		t.Errorf("%+v", got)
	}
}

func TestPlanFromStdin(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		code int
		want string
	}{
		"it is none":            {[]string{"-"}, 2, "not a plan"},
		"a snapshot elsewhere":  {[]string{"/nonexistent", "--without-snapshot"}, 2, "--without-snapshot can only be used with a plan"},
		"here and elsewhere":    {[]string{"-", "--without-snapshot", "--snapshot", "x"}, 2, "exclude each other"},
		"what is decided there": {[]string{"-", "--member", "a=b"}, 2, "cannot change a plan"},
	} {
		if got := run(t, append([]string{"node", "plan"}, tc.args...)...); got.code != tc.code || !strings.Contains(got.err, tc.want) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
