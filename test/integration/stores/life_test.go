//go:build stores

package stores

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLife takes an archive of a real etcd through its whole life: it is written, copied, pruned, deleted by an
// attacker, repaired and restored. Commands report a loss only after the deletion.
func TestLife(t *testing.T) {
	eachServer(t, func(t *testing.T, s *server) {
		s.eachBucket(t, func(t *testing.T, name string, versioned bool) {
			l := newLife(t, s, name)
			l.write()
			l.requireIntact(l.url)
			second := "s3://" + s.newBucket(t, versioned) + "/prod"
			l.succeed("archive", "copy", l.url, second)
			l.prune()
			l.requireIntact(l.url)
			l.deleteAll()
			l.run("archive", "copy", l.url, second) // it fails without versions; the deletion must never reach the copy
			l.requireIntact(second)
			if versioned {
				l.repair()
				l.requireIntact(l.url)
			} else {
				l.requireLost()
			}
		})
	})
}

// life is an archive in a bucket, and the etcd that it belongs to.
type life struct {
	t           *testing.T
	server      *server
	bucket, url string
	dir         string // working directory of the commands, with the keys
	etcd        *etcdtest.Cluster
	puts        int
}

func newLife(t *testing.T, s *server, bucket string) *life {
	l := &life{t: t, server: s, bucket: bucket, url: "s3://" + bucket + "/prod", dir: t.TempDir(), etcd: etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})}
	l.etcd.Start(t)
	l.succeed("archive", "keygen")
	return l
}

// command returns a command of etcdctl-snapshot-x.
func (l *life) command(args ...string) *exec.Cmd {
	self, err := os.Executable()
	kit.Must(l.t, err)
	cmd := exec.Command(self, args...)
	cmd.Dir, cmd.Env = l.dir, []string{asCommand + "=1", "HOME=" + l.dir, "ETCDCTL_ARCHIVE_KEY=archive-read.key"}
	for name, value := range l.server.variables() {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// result is the exit code and the output of a command.
type result struct {
	code     int
	out, err string
}

func (l *life) run(args ...string) result {
	l.t.Helper()
	var out, stderr bytes.Buffer
	cmd := l.command(append(args, "--progress", "none")...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		l.t.Fatal(err)
	}
	l.t.Logf("%s\n%s%s", strings.Join(args, " "), &out, &stderr)
	return result{cmd.ProcessState.ExitCode(), out.String(), stderr.String()}
}

// succeed runs a command that must succeed without a warning, and returns its output.
func (l *life) succeed(args ...string) string {
	l.t.Helper()
	got := l.run(args...)
	if got.code != 0 || strings.Contains(got.err, "warning") {
		l.t.Fatalf("exit code %d, or a warning", got.code)
	}
	return got.out
}

// status is a part of the output of status -w json.
type status struct {
	Lines []struct {
		Gaps, LostPeriods []any
	}
	Lost, Damaged []string
}

func (l *life) status(url string) (s status) {
	l.t.Helper()
	kit.Must(l.t, json.Unmarshal([]byte(l.succeed("status", url, "-w", "json")), &s))
	return s
}

// change writes a new key, and returns the revision.
func (l *life) change() int64 {
	l.puts++
	response, err := l.etcd.Client(l.t).Put(l.t.Context(), fmt.Sprint("key", l.puts), "value")
	kit.Must(l.t, err)
	return response.Header.Revision
}

// keys returns the keys of all objects in the bucket.
func (l *life) keys(ctx context.Context) (all []string) {
	for o := range l.server.client.ListObjectsIter(ctx, l.bucket, minio.ListObjectsOptions{Recursive: true}) {
		kit.Must(l.t, o.Err)
		if !strings.HasSuffix(o.Key, "/") {
			all = append(all, o.Key)
		}
	}
	slices.Sort(all)
	return all
}

// requireSegments returns an error unless the folder of the nth snapshot has this many segments.
func (l *life) requireSegments(ctx context.Context, n, segments int) error {
	objects := map[string]int{} // by folder
	for _, key := range l.keys(ctx) {
		if folder := path.Dir(key); strings.HasPrefix(path.Base(folder), "0") {
			objects[folder]++
		}
	}
	if folders := slices.Sorted(maps.Keys(objects)); len(folders) < n || objects[folders[n-1]] < segments+2 { // with base and snapshot
		return fmt.Errorf("the folders have too few objects: %v", objects)
	}
	return nil
}

// write runs an archiver that stores several snapshots, and the changes after them.
func (l *life) write() {
	l.t.Helper()
	args := []string{"archive", l.url, "--archive-key", "archive-write.key", "--endpoints", l.etcd.Endpoints()[0], "--spool", "spool"}
	for range 2 {
		l.change()
		l.succeed(append(args, "--once")...)
	}
	var log bytes.Buffer
	archiver := l.command(append(args, "--interval", "2s", "--base-every", "20s")...)
	archiver.Stdout, archiver.Stderr = &log, &log
	kit.Must(l.t, archiver.Start())
	l.t.Cleanup(func() { _ = archiver.Process.Kill() }) // fails if it has exited
	err := await(l.t.Context(), func(ctx context.Context) error {
		l.change()
		return l.requireSegments(ctx, 3, 10) // enough for the archiver to check that its objects still exist
	})
	if err == nil {
		last := fmt.Sprintf("-%019d-", l.change())
		err = await(l.t.Context(), func(ctx context.Context) error {
			if !strings.Contains(strings.Join(l.keys(ctx), " "), last) {
				return errors.New("the last change is not archived")
			}
			return nil
		})
	}
	kit.Must(l.t, archiver.Process.Signal(syscall.SIGTERM)) // a background job of a shell ignores SIGINT
	_ = archiver.Wait()                                     // the exit code is that for an interruption
	l.t.Logf("the archiver:\n%s", &log)
	if err != nil || strings.Contains(log.String(), "were deleted") {
		l.t.Fatalf("the archiver reports a deletion, or: %v", err)
	}
}

// requireIntact checks that an archive has one timeline without losses, and that it restores the keys of the etcd.
func (l *life) requireIntact(url string) {
	l.t.Helper()
	if s := l.status(url); len(s.Lines) != 1 || len(s.Lost)+len(s.Damaged)+len(s.Lines[0].Gaps)+len(s.Lines[0].LostPeriods) > 0 {
		l.t.Fatalf("%+v", s)
	}
	l.succeed("verify", url)
	if warnings := l.restore(url); strings.Contains(warnings, "warning") {
		l.t.Fatal("restore warns")
	}
}

// restore restores the newest state into another etcd, compares the keys, and returns the warnings.
func (l *life) restore(url string) string {
	l.t.Helper()
	c := etcdtest.New(l.t, etcdtest.Config{Version: etcdtest.V37})
	m := c.Members[0]
	got := l.run("restore", url, "--name", m.Name, "--data-dir", m.DataDir, "--initial-cluster", c.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL,
		"--bump-revision=0", "--mark-compacted=false")
	if got.code != 0 {
		l.t.Fatalf("exit code %d", got.code)
	}
	c.Start(l.t)
	defer c.Kill(l.t)
	if diff := etcdtest.Diff(l.etcd.Keys(l.t, 0), c.Keys(l.t, 0)); diff != "" {
		l.t.Fatalf("the restored keys differ: %s", diff)
	}
	return got.err
}

// prune leaves a hole between the first snapshot and the last one. A second call changes nothing, although the store may
// still list the deleted folders.
func (l *life) prune() {
	l.t.Helper()
	before := l.keys(l.t.Context())
	args := []string{"archive", "prune", l.url, "--archive-key", "archive-write.key", "--keep", "1s", "--keep-monthly", "forever", "--yes"}
	l.succeed(args...)
	after := l.keys(l.t.Context())
	if !strings.Contains(l.succeed("status", l.url), "Pruned:") || len(after) >= len(before) {
		l.t.Fatalf("%d of %d objects are left, or status shows no hole", len(after), len(before))
	}
	if out := l.succeed(args...); strings.Contains(out, "Deleted") || !slices.Equal(l.keys(l.t.Context()), after) {
		l.t.Error("the second prune changes the archive")
	}
}

func (l *life) deleteAll() {
	l.t.Helper()
	for _, key := range l.keys(l.t.Context()) {
		kit.Must(l.t, l.server.client.RemoveObject(l.t.Context(), l.bucket, key, minio.RemoveObjectOptions{}))
	}
}

// repair restores from earlier versions, and then makes them the current ones.
func (l *life) repair() {
	l.t.Helper()
	if warnings := l.restore(l.url); !strings.Contains(warnings, "archive repair "+l.url) {
		l.t.Error("restore does not report the deletion")
	}
	l.succeed("archive", "repair", l.url, "--yes")
}

// requireLost checks that commands fail in an emptied bucket without versions, and that repair names the reason.
func (l *life) requireLost() {
	l.t.Helper()
	if got := l.run("status", l.url); got.code == 0 || !strings.Contains(got.err, "there is no archive") {
		l.t.Errorf("status: exit code %d", got.code)
	}
	if got := l.run("archive", "repair", l.url, "--yes"); got.code == 0 || !strings.Contains(got.err, "no earlier versions") {
		l.t.Errorf("repair: exit code %d", got.code)
	}
}
