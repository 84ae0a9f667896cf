//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The disasters of etcd in StatefulSets, spread over the layouts. Each has its own namespace in one cluster.
func TestStatefulSets(t *testing.T) {
	c, all := setUpSets(t), newSubtests(t)
	defer all.running.Wait()
	// As in APISIX's chart, only the image names the user.
	userOfImage := etcdset.Values{"container": etcdset.Values{"securityContext": nil}}
	for _, row := range []struct { // the longest ones first
		name   string
		layout etcdset.Layout
		values etcdset.Values
		test   func(*setScene, *testing.T)
	}{
		{"killed and resumed", etcdset.Scripts, nil, (*setScene).testResume},
		{"killed and rolled back", etcdset.Guide, nil, (*setScene).testRollback},
		{"work pod killed", etcdset.File, nil, (*setScene).testWorkPodKilled},
		{"scaled up", etcdset.Scripts, nil, (*setScene).testScaledUp},
		{"old data", etcdset.OldScripts, nil, (*setScene).testOldData},
		{"old data", etcdset.TLS, nil, (*setScene).testOldData},
		{"resumed after the hook", etcdset.OldScripts, nil, (*setScene).testResumeAfterHook},
		{"archive", etcdset.Scripts, nil, (*setScene).testArchive},
		{"archive", etcdset.File, nil, (*setScene).testArchive},
		{"crash loop", etcdset.Guide, nil, (*setScene).testCrashLoop},
		{"crash loop", etcdset.OldScripts, nil, (*setScene).testCrashLoop},
		{"two volumes lost", etcdset.Scripts, userOfImage, (*setScene).testTwoLost},
		{"two volumes lost", etcdset.TLS, nil, (*setScene).testTwoLost},
		{"one volume lost", etcdset.Guide, nil, (*setScene).testOneLost},
		{"one volume lost", etcdset.TLS, nil, (*setScene).testOneLost},
		{"one volume lost", etcdset.OldScripts, nil, (*setScene).testOneLost},
	} {
		all.run(row.name+" in "+string(row.layout), func(t *testing.T) { row.test(newSetScene(t, c.Install(t, row.layout, row.values)), t) })
	}
	for _, r := range setRefusals() {
		all.run("refuses "+r.name, func(t *testing.T) { r.test(t, c) })
	}
	all.run("names reconcilers", func(t *testing.T) { testReconcilersNamed(t, c) })
}

// One member has lost its volume, and rejoins with the command that status prints.
func (s *setScene) testOneLost(t *testing.T) {
	s.LoseVolumes(t, 1)
	s.AwaitCrashes(t, 1)
	s.write(t)
	s.requireState(t, "degraded")
	command := pasted(t, s.must(t, "status").Stdout, "rejoin "+etcdset.Pod(1))
	requireCode(t, done, s.await(t, s.work.Start(t, "bash", "-c", command+" --yes"), command))
	s.requireUnchanged(t)
	s.requireAfterwards(t)
	requireEqual(t, "the compactions", 0, s.watcher.Compactions())
}

// Two members have lost their volumes. The third has all writes, but no quorum.
func (s *setScene) testTwoLost(t *testing.T) {
	s.RequireWrites(t) // the survivor has received all writes
	s.LoseVolumes(t, 0, 2)
	s.AwaitCrashes(t, 0, 2)
	s.repair(t)
	requireEqual(t, "the volumes with old data", true, s.oldDatabases(t) >= 1)
}

// No member starts, so save has to salvage the writes from the volumes.
func (s *setScene) testCrashLoop(t *testing.T) {
	s.CrashLoop(t)
	s.repair(t)
	requireEqual(t, "the volumes with old data", etcdset.Members, s.oldDatabases(t))
}

// repair saves and restores a cluster without a quorum. It must lose no write.
func (s *setScene) repair(t *testing.T) {
	t.Helper()
	s.requireState(t, "down")
	requireText(t, s.must(t, "status").Stdout, "kubectl etcd-restore save", "--statefulset "+s.Target())
	s.must(t, "save", setSnapshot)
	s.must(t, "run", setSnapshot, "--yes")
	s.requireRestored(t, s.latest)
	s.requireAfterwards(t)
}

// A healthy cluster is restored by mistake, and returns to its old data. Then prune deletes what the runs have kept.
func (s *setScene) testOldData(t *testing.T) {
	s.requireState(t, "healthy")
	saved := s.save(t)
	old := s.latest
	s.must(t, "plan", setSnapshot)
	requireEqual(t, "the StatefulSet after plan", s.shape, s.Shape(t))
	s.must(t, "run", setSnapshot, "--yes")
	s.requireRestored(t, saved)
	s.must(t, "rollback", s.record(t)["run"], "--to-old-data", "--yes")
	s.requireRestored(t, old)

	s.must(t, "prune")
	requireEqual(t, "the volumes with old data", etcdset.Members, s.oldDatabases(t))
	runs, err := os.ReadDir(filepath.Join(s.Volume(t, 0), etcdset.OldData))
	kit.Must(t, err)
	prune := []string{"prune", "--yes"}
	for _, run := range runs {
		if runName.MatchString(run.Name()) {
			prune = append(prune, run.Name())
		}
	}
	s.must(t, prune...)
	requireEqual(t, "the volumes with old data", 0, s.oldDatabases(t))
	s.requireAfterwards(t)
}

// The cluster returns to a revision for which there is no snapshot. The archiver continues with the new history.
func (s *setScene) testArchive(t *testing.T) {
	store := etcdtest.StartS3At(t, s.Lab.Address(t, 1), nil)
	kit.Must(t, os.Mkdir(filepath.Join(store.Dir, "backups"), 0o700))
	s.variables = []string{
		"AWS_ACCESS_KEY_ID=" + etcdtest.S3AccessKey, "AWS_SECRET_ACCESS_KEY=" + etcdtest.S3SecretKey,
		"AWS_ENDPOINT_URL_S3=" + store.URL, "AWS_REGION=us-east-1",
	}
	s.must(t, "archive", "install", archiveURL)
	a := &archived{work: s.work, store: store}
	awaitArchived := func() {
		from := a.open(t)
		s.eventually(t, func(ctx context.Context) error {
			head, err := from.Head(ctx)
			if err == nil && (head == nil || head.At.Revision < s.latest.Revision) {
				err = fmt.Errorf("revision %d is not archived yet", s.latest.Revision)
			}
			return err
		})
	}
	awaitArchived()
	moment := s.write(t)
	s.write(t)
	awaitArchived()
	s.must(t, "run", fmt.Sprintf("%s@rev:%d", archiveURL, moment.Revision), "--archive-key", a.key(), "--yes")
	s.requireRestored(t, moment)
	s.requireAfterwards(t)
	awaitArchived()
	a.must(t, snapshotx, "verify", archiveURL)
}
