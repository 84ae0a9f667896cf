package ready

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

const (
	nodeDirectory = "/var/backups/etcd"
	nodeArchive   = "cp1:" + nodeDirectory
	copyCommand   = "k archive copy " + nodeArchive + " etcd-backup --keep 14d"
)

// samePaths is a workstation that has an archive at each path.
type samePaths struct{ Sources }

func (samePaths) IsArchive(string) bool { return true }

// inDirectory returns the facts of a single node that archives into a directory, after change has modified the request.
func inDirectory(t *testing.T, dir inventory.Target, change func(*Facts)) *Facts {
	t.Helper()
	dir.By, dir.URL = inventory.ByArchiver, nodeDirectory
	f := prepared(t, 1, eachReport(func(r *topology.Report) {
		r.Archiver.URL = nodeDirectory
		r.BackupTargets = []inventory.Target{dir}
	}))
	f.Jobs = f.Jobs[:1]
	f.Jobs[0].URL, f.Jobs[0].Policy = nodeDirectory, []string{"--keep=14d"}
	change(f)

	f.chooseBackup(t.Context(), samePaths{})
	f.Backup.Attached = f.Backup.node() != ""
	f.Copy.Name = f.Request.Copy
	return f
}

// A directory of the only node is lost with it, even if this machine has one with the same path. Only a copy counts.
func TestDirectoryOfOnlyNode(t *testing.T) {
	t.Parallel()
	const lost = "elsewhere! copy! > machines! store!"
	found := inventory.Target{Found: true}
	for name, tc := range map[string]struct {
		dir        inventory.Target
		change     func(*Facts)
		want, next string
	}{
		"no copy":               {found, func(*Facts) {}, lost, copyCommand},
		"the path is given":     {found, func(f *Facts) { f.Request.Backup = nodeDirectory + "/" }, lost, copyCommand},
		"the node cannot check": {inventory.Target{}, func(*Facts) {}, lost, ""},
		"a network directory":   {inventory.Target{Found: true, Network: true}, func(*Facts) {}, "copy! > store!", ""},
		"a copy":                {found, func(f *Facts) { f.Request.Copy = "etcd-backup" }, ">", ""},
		"a copy in a bucket":    {found, func(f *Facts) { f.Request.Copy = copyURL }, ">", ""},
		"an old copy":           {found, func(f *Facts) { f.Request.Copy, f.Copy.Until = "mine", ago(2*day) }, lost, "k archive copy " + nodeArchive + " mine"},
		"a copy without CAs":    {found, func(f *Facts) { f.Request.Copy, f.Backup.LastPKI = "mine", "new" }, lost, "k archive copy " + nodeArchive + " mine"},
		"itself as the copy":    {found, func(f *Facts) { f.Request.Copy = nodeDirectory }, "elsewhere! copy? > machines! store?", copyCommand},
		"a copy with the same CAs in an earlier version": {
			found, func(f *Facts) { f.Request.Copy, f.Backup.LastPKI, f.Copy.LastPKI = "mine", "new", f.PKI.Digest }, ">", "",
		},
		"a copy on the node": {
			found, func(f *Facts) { f.Request.Copy, f.Hostname = "etcd-backup", "cp1" },
			"elsewhere! copy? > machines! store?", copyCommand + "  # on another machine",
		},
		"no restore test": {
			found, func(f *Facts) { f.Request.Copy, f.Backup.Drilled = "etcd-backup", time.Time{} }, "drill! >", "k archive drill " + nodeArchive,
		},
	} {
		r := Judge(inDirectory(t, tc.dir, tc.change))
		requireCommands(t, r)
		if got := summary(r); got != tc.want {
			t.Errorf("%s: got %q, want %q: %+v", name, got, tc.want, r.Preparations)
		}
		if tc.next != "" && !slices.Contains(r.NextCommands(), tc.next) {
			t.Errorf("%s: %q lacks %q", name, r.NextCommands(), tc.next)
		}
	}
}

// The runbook uses the directory while its node exists, and the copy afterwards.
func TestStepsWithDirectoryOfOnlyNode(t *testing.T) {
	t.Parallel()
	f := inDirectory(t, inventory.Target{Found: true}, func(*Facts) {})
	if again := Judge(f).Again(); again != "k ready --copy etcd-backup" {
		t.Errorf("the next check is %q", again)
	}
	text := stepsText(f, "")
	for _, want := range []string{"k undo " + nodeArchive + `@"$TIME"`, "k recover " + nodeArchive, "k restore " + nodeArchive, copyCommand, "k rebuild etcd-backup "} {
		if !strings.Contains(text, want) || strings.Contains(text, "Copy or mount") {
			t.Errorf("want %q:\n%s", want, text)
		}
	}

	f = inDirectory(t, inventory.Target{Found: true}, func(f *Facts) { f.Request.Copy = "mine" })
	if text := stepsText(f, "machines"); !strings.Contains(text, "k rebuild mine ") {
		t.Error(text)
	}
	for _, d := range Judge(f).Disasters {
		if d.Name == "machines" && *d.LossSeconds != time.Hour.Seconds() {
			t.Errorf("the loss is %v seconds, which is not the age of the copy", *d.LossSeconds)
		}
	}
}
