package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// archive starts an archiver. The returned function stops it.
func (s *stage) archive() (stop func()) {
	s.scene("This time, everything is archived", "A directory here; s3://BUCKET/PREFIX is the same.")
	s.run("etcdctl-snapshot-x", "archive", "keygen")
	args := []string{"etcdctl-snapshot-x", "archive", "backups", "--archive-key", "archive-write.key", "--interval", "1s"}
	s.typed(append(args, "&")...)
	cmd := exec.CommandContext(s.Context(), s.program(args[0]), append(args[1:], "--spool", "spool")...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), s.environment()...)
	if err := cmd.Start(); err != nil {
		s.Fatalf("%v", err)
	}
	return func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil {
			s.Fatalf("the archiver: %v", err)
		}
	}
}

// writeOn writes more keys, waits until the archive contains them, and returns all keys.
func (s *stage) writeOn() []*mvccpb.KeyValue {
	client, last := s.cluster.Client(s), int64(0)
	for i := range 100 {
		resp, err := client.Put(s.Context(), fmt.Sprintf("/registry/configmaps/default/late-%d", i), "minutes old")
		if err != nil {
			s.Fatalf("write: %v", err)
		}
		last = resp.Header.Revision
	}
	for archived := int64(0); archived < last; time.Sleep(100 * time.Millisecond) {
		archived = s.archivedUpTo()
	}
	s.gap()
	s.proved("100 writes later the archive holds revision %d, the newest", last)
	return s.cluster.Keys(s, last)
}

// archivedUpTo returns the last revision in the archive, or 0 if it does not exist yet.
func (s *stage) archivedUpTo() int64 {
	cmd := exec.CommandContext(s.Context(), s.program("etcdctl-snapshot-x"), "status", "backups", "-w", "json")
	cmd.Dir = s.dir
	out, err := cmd.Output()
	if s.Context().Err() != nil {
		s.Fatalf("%v", s.Context().Err())
	}
	var status struct {
		Lines []struct{ ToRevision int64 }
	}
	if err != nil || json.Unmarshal(out, &status) != nil || len(status.Lines) == 0 {
		return 0
	}
	return status.Lines[0].ToRevision
}

// destroyAll kills all members and deletes their data.
func (s *stage) destroyAll() {
	s.scene("All three machines burn down, with their disks")
	etcdtest.Kill(s, s.cluster.Members...)
	for _, m := range s.cluster.Members {
		s.typed("rm", "-rf", "restored/"+m.Name+".etcd")
		if err := os.RemoveAll(m.DataDir); err != nil {
			s.Fatalf("%v", err)
		}
	}
}

// restoreArchived restores the cluster from the archive, and checks that it has the keys.
func (s *stage) restoreArchived(keys []*mvccpb.KeyValue) {
	s.scene("The archive is enough")
	s.run("etcdctl-snapshot-x", "restore", "backups", "--archive-key", "archive-read.key",
		"--all-members", "--output-dir", "again", "--initial-cluster", s.cluster.InitialCluster())
	for _, m := range s.cluster.Members {
		m.DataDir = filepath.Join(s.dir, "again", m.Name+".etcd")
	}
	s.cluster.Start(s)
	s.gap()
	s.proveKeys(keys)
}
