//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestUpgradedArchivers replaces the archivers of a cluster one by one with new and old versions. Each
// archiver takes over from the previous one, and the archive contains one history without gaps.
func TestUpgradedArchivers(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{"3a8b26a", "95c4ab2"} {
		t.Run(commit, func(t *testing.T) { testUpgradedArchivers(t, commit) })
	}
}

func testUpgradedArchivers(t *testing.T, commit string) {
	programs := map[string]string{"old": filepath.Join(t.TempDir(), snapshotx), "new": filepath.Join(os.Getenv(builtVariable), snapshotx)}
	kit.Must(t, os.WriteFile(programs["old"], buildReleased(t, commit, snapshotx), 0o755))
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3})
	c.Start(t)
	place, err := bucket.Open(t.Context(), t.TempDir(), bucket.S3Options{})
	kit.Must(t, err)
	u := upgrade{cluster: c, archive: &archive.Archive{Bucket: place}}

	writer := u.begin(t, programs["old"])
	u.takesOver(t, writer)
	for i, next := range []string{"new", "old", "new", "new", "old", "old", "new"} {
		successor := u.begin(t, programs[next])
		u.standsBy(t, successor)
		writer.end(t, []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[i%2])
		u.takesOver(t, successor)
		writer = successor
	}
	u.requireOneHistory(t, writer)
}

// upgrade is a cluster whose archivers are replaced.
type upgrade struct {
	cluster *etcdtest.Cluster
	archive *archive.Archive
}

// archiverProcess is a running archiver.
type archiverProcess struct {
	cmd *exec.Cmd
	dir string // spool directory, also for its log
}

func (u upgrade) begin(t *testing.T, program string) *archiverProcess {
	t.Helper()
	p := &archiverProcess{dir: t.TempDir()}
	log, err := os.Create(p.log())
	kit.Must(t, err)
	defer log.Close()
	p.cmd = exec.CommandContext(t.Context(), program, "archive", u.archive.Bucket.URL(), "--endpoints="+u.cluster.Endpoints()[0],
		"--unencrypted", "--interval=1s", "--base-every=5s", "--spool="+p.dir)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	kit.Must(t, p.cmd.Start())
	return p
}

func (p *archiverProcess) log() string { return filepath.Join(p.dir, "log") }

// end sends a signal to the archiver and waits for its end.
func (p *archiverProcess) end(t *testing.T, how syscall.Signal) {
	t.Helper()
	kit.Must(t, p.cmd.Process.Signal(how))
	_ = p.cmd.Wait()
}

// soon waits until holds returns nil. It has a long timeout for busy machines. It writes to the cluster
// regularly, so that there are changes to archive.
func (u upgrade) soon(t *testing.T, p *archiverProcess, holds func() error) {
	t.Helper()
	client, end := u.cluster.Client(t), time.Now().Add(5*time.Minute)
	for {
		_, err := client.Put(t.Context(), "heartbeat", "the same")
		kit.Must(t, err)
		if err = holds(); err == nil {
			return
		}
		if time.Now().After(end) {
			log, _ := os.ReadFile(p.log())
			t.Fatalf("%s: %v\n%s", p.cmd.Path, err, log)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (u upgrade) standsBy(t *testing.T, p *archiverProcess) {
	t.Helper()
	u.soon(t, p, func() error {
		log, err := os.ReadFile(p.log())
		if err == nil && !strings.Contains(string(log), "standing by") {
			err = errors.New("the archiver is not standing by")
		}
		return err
	})
}

// takesOver waits until the archiver has archived a snapshot.
func (u upgrade) takesOver(t *testing.T, p *archiverProcess) {
	t.Helper()
	u.soon(t, p, func() error {
		names, err := filepath.Glob(filepath.Join(p.dir, "*", "writer"))
		if err != nil || len(names) != 1 {
			return fmt.Errorf("%q, %w", names, err)
		}
		name, err := os.ReadFile(names[0])
		if err != nil {
			return err
		}
		head, err := u.archive.Head(t.Context())
		if err != nil || head == nil || head.Writer != string(name) || head.Newest == "" {
			return fmt.Errorf("the archive ends with %+v, %w", head, err)
		}
		return nil
	})
}

// requireOneHistory checks that the archive contains one complete history up to now, with the same data as
// another member.
func (u upgrade) requireOneHistory(t *testing.T, last *archiverProcess) {
	t.Helper()
	now := u.cluster.Members[0].Revision(t)
	var lines []*archive.Line
	u.soon(t, last, func() (err error) {
		if lines, err = u.archive.Lines(t.Context()); err == nil && lines[0].Bases[len(lines[0].Bases)-1].Revision < now {
			err = errors.New("the archiver has not taken a snapshot")
		}
		return err
	})
	if len(lines) != 1 {
		t.Errorf("there are %d histories", len(lines))
	}
	kit.Must(t, u.archive.Verify(t.Context(), nil, func(v archive.Verdict) {
		if v.Err != nil {
			t.Errorf("%s: %v", v.Base, v.Err)
		}
	}))
}
