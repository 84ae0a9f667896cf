//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	keys "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestReleasedReadsThinned lets released programs restore each moment that prune keeps, from a store with versions.
// They must not take the deleted changes for lost ones.
func TestReleasedReadsThinned(t *testing.T) {
	t.Parallel()
	const url = "s3://backups/prod"
	server := etcdtest.StartS3(t)
	client, err := minio.New(strings.TrimPrefix(server.URL, "http://"), &minio.Options{Creds: keys.NewStaticV4(etcdtest.S3AccessKey, etcdtest.S3SecretKey, ""), Region: "us-east-1"})
	kit.Must(t, err, client.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}), client.EnableVersioning(t.Context(), "backups"))
	key, err := archive.NewKey()
	keyFile := filepath.Join(t.TempDir(), "key")
	kit.Must(t, err, os.WriteFile(keyFile, []byte(key.ReadingText()), 0o600))
	env := map[string]string{
		"AWS_ACCESS_KEY_ID": etcdtest.S3AccessKey, "AWS_SECRET_ACCESS_KEY": etcdtest.S3SecretKey, "AWS_ENDPOINT_URL": server.URL, "AWS_REGION": "us-east-1",
		"AWS_EC2_METADATA_DISABLED": "true", "HOME": t.TempDir(), "ETCDCTL_ARCHIVE_KEY": keyFile,
	}
	run := func(t *testing.T, program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		for name, value := range env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), "warning: somebody") {
			t.Errorf("%s: %v\n%s", cmd, err, out)
		}
		return string(out)
	}

	c := archivetest.New(t, key, time.Now().Add(-20*24*time.Hour-time.Hour))
	c.Archive.Bucket, err = bucket.Open(t.Context(), url, bucket.S3Options{Getenv: func(name string) string { return env[name] }})
	kit.Must(t, err)
	var moments []int64
	for range 20 {
		c.Compact()
		c.Put("day", []byte(c.Now.String()))
		c.Base()
		c.Now = c.Now.Add(24 * time.Hour)
		moments = []int64{c.Put("hour", []byte(c.Now.String()))}
		c.Cut()
	}
	run(t, filepath.Join(os.Getenv(builtVariable), snapshotx), "archive", "prune", url, "--keep=2d", "--keep-daily=4d", "--keep-weekly=forever", "--yes")
	lines, err := c.Archive.Lines(t.Context())
	kit.Must(t, err)
	if n := len(lines[0].Thinned()); n < 3 || len(lines[0].Bases) > 10 {
		t.Fatalf("%d of %d snapshots are kept alone", n, len(lines[0].Bases))
	}
	for _, f := range lines[0].Bases {
		moments = append(moments, f.Revision)
	}
	for _, commit := range []string{"3a8b26a", "d347150e", "3f6362ad", "3958cf95", "ccf756a0"} {
		old := filepath.Join(t.TempDir(), snapshotx)
		kit.Must(t, os.WriteFile(old, buildReleased(t, commit, snapshotx), 0o755))
		for _, revision := range moments {
			out := run(t, old, "save", filepath.Join(t.TempDir(), "state.db"), "--from", fmt.Sprint(url, "@rev:", revision))
			if !strings.Contains(out, fmt.Sprint("revision ", revision)) {
				t.Errorf("%s, revision %d:\n%s", commit, revision, out)
			}
		}
		run(t, old, "verify", url)
	}
}
