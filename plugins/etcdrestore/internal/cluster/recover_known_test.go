//go:build integration

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// nightlyDir is the directory of the cron job on the second node.
const nightlyDir = "/srv/backups"

// runNightly installs the cron job on the second node, and stores a snapshot. It returns the file with the reading key.
func runNightly(t *testing.T, p *fleettest.Plane) (keyFile string) {
	t.Helper()
	root := p.Nodes[1].Root
	for path, text := range map[string]string{inventory.CronScript: "DIR=" + nightlyDir, inventory.Crontab: "17 3 * * * root sh " + inventory.CronScript} {
		kit.Must(t, os.MkdirAll(filepath.Dir(root+path), 0o700))
		kit.Must(t, os.WriteFile(root+path, []byte(text), 0o600))
	}

	key, err := archive.NewKey()
	kit.Must(t, err)
	keyFile = filepath.Join(t.TempDir(), "key")
	kit.Must(t, os.WriteFile(keyFile, []byte(key.ReadingText()), 0o600))

	pki := filepath.Join(root, "etc/kubernetes/pki/etcd")
	code := snapshotx.Run(t.Context(), snapshotx.Streams{Out: t.Output(), ErrOut: t.Output()}, []string{
		"archive", root + nightlyDir, "--once", "--archive-key", keyFile, "--spool", t.TempDir(), "--endpoints", p.Cluster.Members[1].ClientURL,
		"--cacert", pki + "/ca.crt", "--cert", pki + "/peer.crt", "--key", pki + "/peer.key",
	})
	if code != 0 {
		t.Fatalf("the job exits with %d", code)
	}
	return keyFile
}

// searchWith returns the source of recover with its risks, and the messages before the screen.
func searchWith(t *testing.T, p *fleettest.Plane, keyFile, argument string) (source, messages string, err error) {
	t.Helper()
	o, _ := saver(t, "")
	var printed bytes.Buffer
	o.Streams.ErrOut = &printed
	o.Archives.KeyFile = keyFile
	fetcher, _ := archivecmd.NewFetcher(o.Streams)
	defer fetcher.Close()
	fetcher.Serve(&cobra.Command{}, &o.Archives, func() archive.Progress { return nil })

	plane := p.Survey(t)
	nodes := cli.Fleet(&o.ClusterOptions, p.All())
	archives := &cli.NodeArchives{Access: &o.Archives, Fleet: nodes, Plane: plane}
	defer archives.Close()
	argument, err = archives.Resolve(t.Context(), argument)
	kit.Must(t, err)
	s := &remedy.Search{Remedy: &remedy.Remedy{Plane: plane}, Fleet: nodes, Archives: archives, Argument: argument}
	defer s.Close(t.Context())

	from, err := s.Best(t.Context())
	if err == nil {
		source = fmt.Sprint(o.Archives.Name(from.Name), s.Consents())
	}
	return source, strings.Join(strings.Fields(printed.String()), " "), err
}

// TestKnownBackup loses all data of a cluster in which one node has the cron job, and another one has older data.
func TestKnownBackup(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPlane(t)
	p.Put(t, 10)
	p.Cluster.CatchUp(t)
	first := p.Cluster.Members[0]
	first.Stop(t)
	older, _ := first.Copy(t)
	first.Start(t)
	p.Cluster.CatchUp(t)
	revision := p.Put(t, 10)
	p.Cluster.CatchUp(t)
	keyFile := runNightly(t, p)

	status := clusterStatus{ControlPlane: p.Survey(t)}
	status.Backups = status.KnownBackups()
	if text := status.Words(); !strings.Contains(text, "m2:"+nightlyDir) || strings.Contains(text, "NONE KNOWN") {
		t.Errorf("status:\n%s", text)
	}
	status.Time = status.Time.Add(48 * time.Hour)
	if text := status.Words(); !strings.Contains(text, "OVERDUE") {
		t.Errorf("status after two nights:\n%s", text)
	}

	p.Cluster.Stop(t)
	for i := range p.Nodes {
		p.Destroy(t, i)
	}
	if _, _, err := searchWith(t, p, "", ""); !errors.Is(err, archive.ErrKey) {
		t.Errorf("without the key, and without other data: %v", err)
	}

	kit.Must(t, os.CopyFS(first.DataDir+".bak", os.DirFS(older)))
	age(t, filepath.Join(first.DataDir+".bak", "member"), 2*time.Hour)
	age(t, datadir.DBPath(first.DataDir+".bak"), time.Hour)
	expect := func(keyFile, argument, wantSource string, wantMessages ...string) {
		t.Helper()
		source, messages, err := searchWith(t, p, keyFile, argument)
		if err != nil || !strings.HasSuffix(source, wantSource) {
			t.Errorf("got %s, %v; want %s", source, err, wantSource)
		}
		for _, want := range wantMessages {
			if !strings.Contains(messages, want) {
				t.Errorf("%q is not in: %s", want, messages)
			}
		}
	}
	exact := fmt.Sprintf("m2:%s@rev:%d", nightlyDir, revision)
	expect(keyFile, "", "m2:"+nightlyDir+"[backup]")
	expect(keyFile, exact, exact+"[backup]")
	expect(keyFile, datadir.DBPath(older), "/db[backup]", "m2:"+nightlyDir, "omit the argument")
	expect("", "", ".bak[backup loss]", "m2:"+nightlyDir, "archive-read.key is not in", "--archive-key", "ETCDCTL_ARCHIVE_KEY")

	kit.Must(t, os.RemoveAll(p.Nodes[1].Root+nightlyDir))
	expect(keyFile, "", ".bak[backup loss]", nightlyDir+" does not exist")
}
