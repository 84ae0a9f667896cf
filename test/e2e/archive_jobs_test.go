//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The CronJobs of archive install prune and copy an archive in a bucket. Then the archive moves to the disk of
// etcd, and is pruned there.
func (s *scene) testArchiveJobs(t *testing.T) {
	a := install(t, s)
	if text := a.must(t, plugin, "archive", "status"); !strings.Contains(text, "Growth:") {
		t.Error("archive status does not estimate the growth")
	}
	const copied = "s3://backups/copy"
	environment := []string{"env", "AWS_ENDPOINT_URL_S3=" + a.store.URL, "AWS_REGION=us-east-1"}
	for _, prefix := range []string{"", "PRUNE_", "TO_"} { // the store has only one user
		environment = append(environment, prefix+"AWS_ACCESS_KEY_ID="+etcdtest.S3AccessKey, prefix+"AWS_SECRET_ACCESS_KEY="+etcdtest.S3SecretKey)
	}
	a.work.Must(t, append(environment, plugin, "archive", "install", archiveURL, "--keep", "14d", "--copy-to", copied, "--copy-keep", "7d")...)
	a.runJob(t, "prune", "prune-bucket")
	a.runJob(t, "copy", "copy-bucket")
	a.must(t, snapshotx, "verify", copied)

	const directory = "/var/lib/backups"
	a.node.Must(t, "mkdir", directory)
	r := a.try(t, plugin, "archive", "install", directory, "--keep", "14d", "--no-copy")
	if requireCode(t, done, r); !strings.Contains(r.Stderr, "on the disk that etcd uses") {
		t.Error("archive install does not warn about the disk")
	}
	a.runJob(t, "prune", "prune-directory")
	status := a.must(t, plugin, "archive", "status")
	_, arguments, suggests := strings.Cut(status, " archive keep-pki ")
	if !suggests || !strings.Contains(status, "on the disk that etcd uses") {
		t.Fatal("archive status does not warn about the disk, or does not suggest keep-pki")
	}
	arguments, _, _ = strings.Cut(arguments, "\n")
	a.must(t, plugin, append([]string{"archive", "keep-pki", "--yes"}, strings.Fields(arguments)...)...)

	a.removeArchivers(t)
	a.node.Must(t, "rm", "-r", directory)
	if left := a.kubectl(t, "-n", "kube-system", "get", "cronjobs,secrets", "-o", "name"); strings.Contains(left, "etcd-archive") {
		t.Errorf("archive remove has left\n%s", left)
	}
}

// runJob starts a run of a CronJob, and checks that it succeeds and that archive status reports this.
func (a *archived) runJob(t *testing.T, kind, name string) {
	t.Helper()
	kubectl := func(args ...string) string {
		return a.kubectl(t, append([]string{"-n", "kube-system"}, args...)...)
	}
	kubectl("create", "job", name, "--from=cronjob/"+kind+"-etcd-archive")
	a.eventually(t, func(context.Context) error {
		if ended := kubectl("get", "job", name, "-o", "jsonpath={.status.completionTime}{.status.failed}"); ended == "" {
			return fmt.Errorf("%s has not ended:\n%s", name, kubectl("describe", "pod", "-l", "job-name="+name))
		}
		return nil
	})
	t.Log(kubectl("logs", "job/"+name))
	var status struct {
		Jobs []struct {
			Kind, Succeeded, Trouble string
			Failed, Late             bool
		}
	}
	kit.Must(t, json.Unmarshal([]byte(a.must(t, plugin, "archive", "status", "-o", "json")), &status))
	for _, j := range status.Jobs {
		if j.Kind == kind && j.Succeeded != "" && !j.Failed && !j.Late && j.Trouble == "" {
			return
		}
	}
	t.Fatalf("%s has not succeeded: %+v", name, status.Jobs)
}
