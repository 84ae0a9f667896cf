package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// withChoice returns the known backups. The first has an Error if it stands for separate archives that disagree.
func withChoice(ctx context.Context, archives *cli.NodeArchives, known []inventory.KnownBackup) []inventory.KnownBackup {
	if err := archives.CheckChoice(ctx); err != nil {
		known[0].Error = err.Error()
	}
	return known
}

// listPerNode lists the archive of each node, the chosen one first.
func listPerNode(ctx context.Context, archives *cli.NodeArchives, k inventory.KnownBackup) (all []listedBackup) {
	for i, a := range k.Archives {
		b := list(ctx, archives, a.Location)
		b.Writer = new(k.On(a))
		b.Writer.Error = k.Error
		b.spare = i > 0 || k.Error != ""
		all = append(all, b)
	}
	return all
}

// perNode returns the backup of the archivers if each node has its own archive, or nil.
func (a *archiveStatus) perNode() *inventory.KnownBackup {
	if len(a.Backups) == 0 || a.Backups[0].Writer == nil || len(a.Backups[0].Writer.Archives) == 0 {
		return nil
	}
	return a.Backups[0].Writer
}

// undecided returns an error if the user has to choose one of the nodes' archives.
func (a *archiveStatus) undecided() error {
	if k := a.perNode(); k != nil && k.Error != "" {
		return k.Err()
	}
	return nil
}

// describeChoice adds the archives of the nodes, and which of them commands use.
func (a *archiveStatus) describeChoice(p *output.Page) {
	k := a.perNode()
	if k == nil {
		return
	}

	rows := [][]string{{"ARCHIVE", "COVERS", "REVISION", "STATE"}}
	for i, archive := range k.Archives {
		state := "spare"
		switch {
		case !archive.Current:
			state = "earlier history"
		case a.Backups[i].Content == nil:
			state = "unreadable"
		case k.Error != "":
			state = "undecided"
		case i == 0:
			state = "used without a URL"
		}
		rows = append(rows, []string{archive.Location, notation.Period(archive.Last.Sub(archive.First)), fmt.Sprint(archive.Revision), state})
	}
	slices.SortFunc(rows[1:], slices.Compare)
	p.Raw("")
	p.Table(rows)
	if k.Error != "" && a.verdict() != nil { // otherwise it is the error of the command
		p.Line("%s", k.Error)
	}

	if unpruned := archivepods.Unpruned(a.Jobs, k.Archives); len(unpruned) > 0 {
		p.Line("No CronJob prunes the archive on %s. To give each node its own:", notation.List(slices.Sorted(slices.Values(unpruned))))
		p.Command(hint.Plugin("archive install", a.URL).For(a.hints))
	}
}

// describeBeyond adds the timelines that the archive keeps beyond its policy.
func (b listedBackup) describeBeyond(p *output.Page) {
	if b.Content != nil && b.Content.Beyond != nil {
		p.Raw("")
		b.Content.Beyond.Describe(p)
	}
}
