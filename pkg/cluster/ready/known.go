package ready

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

// chooseBackup sets the name of the backup, and what the nodes know about it. Without an argument, it takes the archive of
// running archivers, or else the newest backup of a cron job, or else any known one.
func (f *Facts) chooseBackup(ctx context.Context, sources Sources) {
	known := f.Plane.KnownBackups()
	if f.Request.Backup != "" {
		f.Backup.Name = f.Request.Backup
		if i := slices.IndexFunc(known, f.isRequested); i >= 0 {
			f.Known = known[i]
			if at := slices.IndexFunc(f.Known.Archives, f.isRequestedArchive); at >= 0 {
				f.Known = f.Known.On(f.Known.Archives[at])
			}
			f.Backup.Name = f.Known.Location
		}
		return
	}
	if len(known) == 0 {
		return
	}

	f.Known = known[0]
	works := slices.IndexFunc(known, func(k inventory.KnownBackup) bool { return k.By == inventory.ByCron && k.Usable() })
	if f.installedURL() == "" && works >= 0 {
		f.Known = known[works]
	}

	mayBeMounted := f.Known.By == inventory.ByArchiver && !f.isOnOnlyNode(f.Known) // then this machine needs no node
	switch {
	case f.isPerNode():
		f.Backup.Name = cmp.Or(f.Known.Location, f.Known.URL)
		f.Backup.Err = sources.CheckChoice(ctx, f.Plane)
	case mayBeMounted && sources.IsArchive(f.Known.URL):
		f.Backup.Name = f.Known.URL
	case f.Known.Usable():
		f.Backup.Name = f.Known.Location
	}
}

// isRequested reports whether the user has named a known backup.
func (f *Facts) isRequested(k inventory.KnownBackup) bool {
	samePath := archivepods.NormalURL(k.URL) == archivepods.NormalURL(f.Request.Backup)
	onOnlyNode := samePath && f.isOnOnlyNode(k)
	return k.Location == f.Request.Backup || onOnlyNode || slices.ContainsFunc(k.Archives, f.isRequestedArchive)
}

func (f *Facts) isRequestedArchive(a inventory.NodeArchive) bool {
	return a.Location == f.Request.Backup
}

// isPerNode reports whether the backup is one of several archives, each on the disk of a node.
func (f *Facts) isPerNode() bool { return len(f.Known.Archives) > 0 }

// storedRevision returns the revision that the backup should have, according to its archivers.
func (f *Facts) storedRevision() int64 {
	if !f.isPerNode() {
		return f.Archive.Revision
	}
	for _, n := range f.Archive.Nodes {
		if slices.Contains(f.Known.Nodes, n.Node) {
			return n.Revision
		}
	}
	return 0
}

// copySource returns the archive from which the copy is made. Each node's archive has its own timelines, so a copy has one
// fixed source.
func (f *Facts) copySource() string {
	name := f.Backup.Name
	if f.isPerNode() && f.Request.Backup == "" {
		name = f.Known.CopySource()
	}

	job := f.job(archivepods.CopyJob)
	for _, a := range f.Known.Current() {
		if f.Copy.State != nil && f.Copy.State.Line == a.Line {
			return a.Location
		}
		if job != nil && job.To == f.Copy.Name && job.Node == a.Node {
			name = a.Location
		}
	}
	return name
}

// copyCommand returns the command that copies the archive to this machine.
func (f *Facts) copyCommand() hint.Command { return archivepods.CopyHere(f.copySource(), f.Jobs) }

// isOnOnlyNode reports whether a backup is on a disk of the only control-plane node. If this machine has a directory with
// the same path, that may be the same disk.
func (f *Facts) isOnOnlyNode(k inventory.KnownBackup) bool {
	isEtcdHost := func(n topology.Node) bool { return n.Report != nil && !archivers.MayRunOn(n) }
	nodes := slices.DeleteFunc(slices.Clone(f.Plane.Nodes), isEtcdHost)
	isDirectory := k.URL != "" && bucketOf(k.URL) == ""
	return isDirectory && !k.Network && len(nodes) == 1
}

// byCron reports whether a cron job on the nodes writes the backup.
func (f *Facts) byCron() bool { return f.Known.By == inventory.ByCron }

// runJob returns p with the hint to run the cron job.
func (f *Facts) runJob(p Preparation) Preparation {
	return p.hint("run the cron job on " + notation.List(f.Known.Nodes) + ", and read its errors: sh " + inventory.CronScript)
}

// unknownCron returns the answer for a cron job whose backup was not found.
func (f *Facts) unknownCron() Preparation {
	if f.Known.Unsure {
		return unknown("it is not known whether cron makes a backup on %s: %s", notation.List(f.Known.Nodes), f.Known.Error).
			hint("pass a snapshot or an archive to this command")
	}
	return f.runJob(unknown("the backup of %s cannot be read: %s", f.Known.Writers(), f.Known.Error))
}

// backupURL returns the backup as its writers on the nodes name it.
func (f *Facts) backupURL() string {
	if f.Backup.node() != "" && f.Known.URL != "" {
		return f.Known.URL
	}
	return f.Backup.Name
}

// isArchiveOnNode reports whether the backup is an archive that this machine reads through a node.
func (f *Facts) isArchiveOnNode() bool { return f.Backup.Attached }

// needsCopy reports whether the backup is an archive of which only a copy can be read after the loss of all nodes.
func (f *Facts) needsCopy() bool { return f.isArchiveOnNode() || f.isOnOnlyNode(f.Known) }

// runsOnNode reports whether this machine is one of the nodes.
func (f *Facts) runsOnNode() bool {
	return f.anyNode(func(r *topology.Report) bool { return strings.EqualFold(r.Hostname, f.Hostname) })
}

// hasOutsideCopy reports whether the copy is in a bucket, or in a directory that is not on a node. A CronJob can only
// copy to a directory of a node.
func (f *Facts) hasOutsideCopy() bool {
	if bucketOf(f.Copy.Name) != "" {
		return true
	}
	isArchive := archivepods.NormalURL(f.Request.Copy) == archivepods.NormalURL(f.backupURL())
	return f.Request.Copy != "" && !isArchive && !f.runsOnNode()
}

// copyHere returns p with the command that copies an archive from its node.
func (f *Facts) copyHere(p Preparation) Preparation {
	if f.runsOnNode() {
		return p.hint("copy it regularly on another machine, and run this command there with --copy " + inventory.CopyDir).
			next(f.Commands.onPage(f.copyCommand(), "") + "  # on another machine")
	}

	p.creates.copy = inventory.CopyDir
	return p.hint("copy it to this machine regularly, and add --copy " + inventory.CopyDir + " to this command").
		next(f.copyCommand().Via(f.Commands.Flags).For(f.Commands))
}

// copyTo returns the command that copies the archive. It only has the flags for the nodes if it needs them.
func (f *Facts) copyTo(url string) string {
	command := hint.Plugin("archive copy", f.copySource(), url)
	if f.isArchiveOnNode() {
		command = command.Via(f.Commands.Flags)
	}
	return command.For(f.Commands)
}
