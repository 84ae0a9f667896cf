package topology

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
)

// KnownBackups returns the backups that the nodes know: first the archive of the archivers, even if they no longer run,
// and then those of cron jobs, the newest first.
func (c *ControlPlane) KnownBackups() []inventory.KnownBackup {
	var all []inventory.KnownBackup
	for _, n := range c.withClients() {
		if job, has := n.BackupTarget(inventory.ByCron); has {
			all = inventory.AddTarget(all, n.Name, job)
		}
	}
	slices.SortStableFunc(all, func(a, b inventory.KnownBackup) int { return b.Newest.Compare(a.Newest) })

	if archived, has := c.archiversBackup(); has {
		all = slices.Insert(all, 0, archived)
	}
	for i := range all {
		all[i].Emptied = c.emptiedAt()
	}
	return all
}

// archiversBackup returns the archive of the archivers. If it is in a directory, its location is on a node that has that
// directory: the chosen one if the nodes have separate archives, and otherwise preferably that of the active archiver.
func (c *ControlPlane) archiversBackup() (k inventory.KnownBackup, has bool) {
	url := c.archiversURL()
	k = inventory.KnownBackup{Target: inventory.Target{By: inventory.ByArchiver, URL: url}, Location: url}
	var archives []inventory.NodeArchive
	for _, n := range c.withClients() {
		dir, _ := n.BackupTarget(inventory.ByArchiver)
		exists := dir.Found || dir.Unmounted
		if !exists || dir.URL != url {
			continue
		}

		here := inventory.AddTarget(nil, n.Name, dir)[0]
		if dir.Content != nil {
			archives = append(archives, inventory.NodeArchive{Node: n.Name, Location: here.Location, Outline: *dir.Content})
		}
		active := n.Report.Archiver != nil && n.Report.Archiver.Writing
		switch hasContent := dir.Content != nil; {
		case !k.Found, k.Unmounted, hasContent && k.Content == nil:
			k = here
		case active && hasContent == (k.Content != nil):
			k = here
		}
	}

	if len(archives) == 0 {
		return k, url != ""
	}

	chosen := inventory.Choose(url, archives, c.history())
	separate := slices.ContainsFunc(archives, func(a inventory.NodeArchive) bool { return a.Line != archives[0].Line })
	onlyOldOneIsLeft := len(archives) == 1 && len(c.withClients()) > 1 && !chosen.Usable()
	if separate || onlyOldOneIsLeft {
		return chosen, true
	}
	return k, true
}

// history returns what the members know about the cluster's current history.
func (c *ControlPlane) history() inventory.History {
	h := inventory.History{Cluster: c.ClusterID, Serves: c.withServer() != nil, Emptied: !c.emptiedAt().IsZero(), Now: c.Time}
	if len(c.Clusters) > 1 {
		h.Cluster = ""
	}
	return h
}

// emptiedAt returns when etcd started without its data, or zero if it has not.
func (c *ControlPlane) emptiedAt() time.Time {
	if emptied := c.emptied(); len(emptied) > 0 && emptied[0].Report.anew() {
		return *emptied[0].Report.Health.Began
	}
	return time.Time{}
}

// archiversURL returns the URL that a running archiver reports, or else the last one that was written, or "".
func (c *ControlPlane) archiversURL() (url string) {
	for _, n := range c.withClients() {
		switch {
		case n.Report == nil:
		case n.Report.Archiver != nil && n.Report.Archiver.URL != "":
			url = n.Report.Archiver.URL
		default:
			url = cmp.Or(url, n.Report.Archive)
		}
	}
	return url
}

// BackupTarget returns the place to which a writer on the node stores its backups.
func (n *Node) BackupTarget(by inventory.Writer) (t inventory.Target, has bool) {
	if n.Report == nil {
		return t, false
	}
	for _, t := range n.Report.BackupTargets {
		if t.By == by {
			return t, true
		}
	}
	return t, false
}

// archive returns the argument for the first known backup that may be readable, with the point in time before the data was
// lost if that is known. It returns "" if there is none.
func (c *ControlPlane) archive() string {
	for _, k := range c.KnownBackups() {
		if k.Usable() {
			return k.Source()
		}
	}
	return ""
}
