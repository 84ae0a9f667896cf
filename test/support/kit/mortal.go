package kit

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
)

const mortalVariable = "ETCD_RESTORE_TEST_MORTAL"

// mortal is work for a process of its own, which is the same test binary again. A panic would
// not do to break it off, since most work uses several goroutines.
type mortal struct {
	Job    json.RawMessage
	KillAt int64  // the boundary at which it kills itself; 0 to live on
	Count  string // file for how many boundaries it has met
}

// Mortal does the work that KilledAt wants of this process, if it does, and ends it. Call it
// in TestMain. The work calls boundary wherever a crash could leave something half done.
func Mortal[Job any](work func(j Job, boundary func(op, path string)) error) {
	text := os.Getenv(mortalVariable)
	if text == "" {
		return
	}
	var m mortal
	var job Job
	err := json.Unmarshal([]byte(text), &m)
	if err == nil {
		err = json.Unmarshal(m.Job, &job)
	}
	var met atomic.Int64
	if err == nil {
		err = work(job, func(string, string) {
			if met.Add(1) == m.KillAt {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {} // it takes a moment
			}
		})
	}
	if err == nil {
		err = os.WriteFile(m.Count, fmt.Append(nil, met.Load()), 0o600)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// KilledAt has another process do a job, which kills itself at a boundary. If it outlives
// that, as it does for 0, KilledAt returns how many it has met.
func KilledAt(t testing.TB, boundary int, job any) (met int) {
	t.Helper()
	text, err := json.Marshal(job)
	Must(t, err)
	m := mortal{Job: text, KillAt: int64(boundary), Count: filepath.Join(t.TempDir(), "count")}
	text, err = json.Marshal(m)
	Must(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), mortalVariable+"="+string(text))
	out, err := cmd.CombinedOutput()
	if status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus); boundary > 0 && status.Signaled() && status.Signal() == syscall.SIGKILL && t.Context().Err() == nil {
		return 0
	}
	if err != nil {
		t.Fatalf("the process that was to be killed at boundary %d: %v\n%s", boundary, err, out)
	}
	count, err := os.ReadFile(m.Count)
	Must(t, err)
	met, err = strconv.Atoi(string(count))
	Must(t, err)
	return met
}

// BrokenOff does work up to its n-th boundary, as if it was killed there, and reports whether
// it came so far. It is quicker than KilledAt, for work in a single goroutine.
func BrokenOff(t testing.TB, n int, work func(boundary func(op, path string)) error) (killed bool) {
	t.Helper()
	type crash struct{}
	met := 0
	defer func() {
		if r := recover(); r == (crash{}) {
			killed = true
		} else if r != nil {
			panic(r)
		}
	}()
	Must(t, work(func(string, string) {
		if met++; met == n {
			panic(crash{})
		}
	}))
	return false
}
