package etcdrestore_test

import (
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestInstallKeepsPolicies checks each setting of the CronJobs, and the field changed of the result.
func TestInstallKeepsPolicies(t *testing.T) {
	p, install := installing(t)
	setCredentials(t, "PRUNE_", "PRUNER")
	setCredentials(t, "TO_", "COPIER")
	const to = "s3://backups/copy"
	if got := install("--unencrypted", "--keep=14d", "--keep-monthly=1y", "--copy-to", to, "--copy-keep=7d"); got.code != 0 {
		t.Fatalf("%+v", got)
	}

	for _, step := range []struct {
		flags, prune, copy string
		changed            bool
	}{
		{"", "--keep=14d --keep-monthly=1y", "--keep=7d", false},
		{"--keep 14d --copy-to " + to, "--keep=14d --keep-monthly=1y", "--keep=7d", false},
		{"--keep 30d", "--keep=30d --keep-monthly=1y", "--keep=7d", true},
		{"--keep-daily 90d --copy-keep 9d", "--keep=30d --keep-daily=90d --keep-monthly=1y", "--keep=9d", true},
		{"--give-up monthly", "--keep=30d --keep-daily=90d", "--keep=9d", true},
		{"--keep 1y --copy-keep none", "--keep=1y", "", true},
		{"--interval 20s", "--keep=1y", "", true},
		{"--no-probe", "--keep=1y", "", false},
	} {
		got := run(t, strings.Fields("archive install -o yaml --server "+p.url+" "+step.flags)...)
		var result struct{ Changed bool }
		if got.code != 0 || yaml.Unmarshal([]byte(got.out), &result) != nil || result.Changed != step.changed {
			t.Fatalf("%s: %+v", step.flags, got)
		}

		prune, copied := p.command(t, pruneJob), p.command(t, copyJob)
		if !strings.HasSuffix(prune, "prod "+step.prune+" --yes") || !strings.HasSuffix(copied, strings.TrimSpace(to+" "+step.copy)) {
			t.Errorf("%s:\n%s\n%s", step.flags, prune, copied)
		}
		if spec := p.spec(); !strings.Contains(spec, "etcd-restore:test") || !strings.Contains(spec, "--unencrypted") {
			t.Errorf("%s: %s", step.flags, spec)
		}
	}
}

// TestReinstall checks that the command which a restore prints installs the same objects again.
func TestReinstall(t *testing.T) {
	p, install := installing(t)
	setCredentials(t, "PRUNE_", "PRUNER")
	setCredentials(t, "TO_", "COPIER")
	const flags = "--interval 30s --metrics :9379 --sse AES256 --limit-upload 2MiB --keep 14d --keep-daily 90d --prune-schedule @daily --copy-to s3://backups/copy --copy-keep 7d"
	if got := install(strings.Fields(flags)...); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	objects := func() string { return p.spec() + p.command(t, pruneJob) + p.command(t, copyJob) }
	before := objects()

	config := &rest.Config{Host: p.url}
	cluster, err := archivepods.Connect(config)
	kit.Must(t, err)
	crons, err := cli.ConnectJobs(config)
	kit.Must(t, err)
	installed, err := cluster.Installation(t.Context())
	kit.Must(t, err)
	jobs, err := crons.All(t.Context())
	kit.Must(t, err)

	clear(p.objects)
	_, command, _ := strings.Cut(strings.ReplaceAll(installed.Command(jobs).String(), "'", ""), "etcd-restore ")
	if got := run(t, strings.Fields(command+" --server "+p.url)...); got.code != 0 || objects() != before {
		t.Errorf("%s: %+v\n%s\nwant\n%s", command, got, objects(), before)
	}
}
