package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// prepareDirectory checks the directory of the archive on the nodes, and creates it if the user agrees. If archivers
// already work in it on all nodes, a problem is only a warning, so that they can still be updated.
func (o *ArchiveInstallOptions) prepareDirectory(ctx context.Context, in *installation, nodes *fleet.Fleet) error {
	hasKey := o.Secret != "" || o.Archives.HasKey() || in.Before.Data[archivepods.KeyName] != nil
	if !hasKey && !o.Unencrypted { // before the directory is created
		if err := archivecmd.CheckNewKeys(ctx, in.Config.Directory); err != nil {
			return err
		}
	}

	dir, err := archivers.InspectDirectory(ctx, nodes, in.Config.Directory)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		o.Say("warning: %s was not checked on the nodes: %v", in.Config.Directory, err)
		return nil
	}

	inUse := o.continues(in.Before)
	if !o.noProbe {
		err = o.checkDirectory(ctx, in, dir, inUse)
	}
	worksEverywhere := inUse && in.Before.Ready >= len(dir.Nodes)
	if worksEverywhere && errors.Is(err, archivers.ErrDirectory) {
		o.Say("warning: %v. To fix this: %s", err, output.HintOf(err))
	} else if err != nil {
		return err
	}

	o.openDirectories(dir, in.Config.PerNode)
	if inUse {
		return nil
	}
	for _, directory := range o.directories {
		if err := (&archive.Archive{Bucket: directory}).CheckKeyApart(ctx); err != nil {
			return err
		}
	}
	return nil
}

// openDirectories opens each separate archive through its node.
func (o *ArchiveInstallOptions) openDirectories(dir *archivers.Directory, perNode bool) {
	for i, node := range dir.Nodes {
		if i > 0 && !perNode {
			break
		}
		directory, at := openOnNode(node, o.URL)
		o.directories = append(o.directories, directory)
		if len(dir.Nodes) == 1 && dir.Unreached == 0 && !dir.Network {
			o.onlyOn = at
		}
	}
	o.directory = o.directories[0]
}

// checkDirectory returns an error unless the directory is safe, and the nodes that were reached either share it or have
// one each. It sets which of the two applies.
func (o *ArchiveInstallOptions) checkDirectory(ctx context.Context, in *installation, dir *archivers.Directory, inUse bool) error {
	if err := dir.Check(); err != nil {
		return err
	}
	if err := o.checkUnreached(dir, inUse); err != nil {
		return err
	}
	if err := dir.Probe(ctx); err != nil {
		return err
	}

	becomesPerNode := dir.Separate && !in.Config.PerNode
	if len(dir.Nodes) > 1 { // one node shows nothing
		in.Config.PerNode = dir.Separate
	}
	if becomesPerNode {
		fmt.Fprint(o.Streams.ErrOut, o.describePerNode(dir))
	}

	lacking, _ := dir.Lacking()
	switch {
	case len(lacking) > 0:
		return o.createDirectory(ctx, dir)
	case becomesPerNode && o.DryRun == dryRunNone:
		return cli.Confirm(ctx, o.Streams, o.yes, "Keep an archive on each node?")
	}
	return nil
}

// describePerNode returns the explanation of separate archives that precedes the question.
func (o *ArchiveInstallOptions) describePerNode(dir *archivers.Directory) string {
	var names []string
	for _, n := range dir.Nodes {
		names = append(names, n.Name())
	}

	var p output.Page
	p.Line("%s do not share %s, so each keeps a complete archive on its own disk, with the same key and retention.", notation.List(names), dir.Path)
	p.Fact("Survives:", "a mistake, damaged etcd data, a lost quorum, and the loss of all but one of these nodes with their disks")
	p.Fact("Not covered:", "the loss of all these nodes, and an attacker with root on them. For that, copy one archive to another place")
	return p.String()
}

// checkUnreached returns an error if too few nodes were reached for any proof that they share a new directory.
func (o *ArchiveInstallOptions) checkUnreached(dir *archivers.Directory, inUse bool) error {
	if dir.Unreached == 0 || inUse {
		return nil
	}

	unknown := fmt.Sprintf("it is not known whether all %d control-plane nodes share it, because only %d can be reached", len(dir.Nodes)+dir.Unreached, len(dir.Nodes))
	if len(dir.Nodes) > 1 {
		o.Say("warning: %s: %s", dir.Path, unknown)
		return nil
	}
	return output.WithHint(fmt.Errorf("%w %s: %s", archivers.ErrDirectory, dir.Path, unknown),
		"start the other nodes, and give all of them if you use --ssh; or skip this test: %s", retyped().Switch("no-probe"))
}

// createDirectory creates the directory where it is missing, if the user agrees.
func (o *ArchiveInstallOptions) createDirectory(ctx context.Context, dir *archivers.Directory) error {
	if err := o.confirmCreation(ctx, dir); err != nil {
		return err
	}
	if o.DryRun != dryRunNone {
		o.Say("%s would be created on %s (dry run)", dir.Path, placeOf(dir))
		return nil
	}
	if err := dir.Create(ctx); err != nil {
		return err
	}
	o.created = true
	o.Say("created %s on %s", dir.Path, placeOf(dir))
	return nil
}

// confirmCreation asks whether to create the missing directory. --yes does not answer if there are signs of a mistake: more
// than the last part of the path is missing, or no node has it and the user may mean a directory of this machine.
func (o *ArchiveInstallOptions) confirmCreation(ctx context.Context, dir *archivers.Directory) error {
	lacking, outermost := dir.Lacking()
	nodes := notation.List(lacking)
	missing := fmt.Sprintf("%s does not exist on %s", dir.Path, nodes)
	doubt := ""
	if outermost != path.Clean(dir.Path) {
		doubt = ", and neither does " + outermost
	}
	if _, err := os.Stat(dir.Path); err == nil && len(lacking) == len(dir.Nodes) {
		doubt = ", only on this machine, where no archiver runs"
	}

	asks := !o.yes && o.DryRun == dryRunNone
	if !asks && doubt == "" {
		return nil
	}

	if asks {
		err := output.Confirm(ctx, o.Streams, output.Clean(missing+doubt+".")+"\n"+output.Clean("Create it on "+placeOf(dir)+"?"))
		if !errors.Is(err, output.ErrNoTerminal) {
			return err
		}
	}

	err := fmt.Errorf("nothing was installed: %s%s", missing, doubt)
	if doubt == "" {
		return exitcode.Usage(output.WithHint(err, "check the path; to create it on %s: %s", placeOf(dir), retyped().Switch("yes")))
	}
	return exitcode.Usage(output.WithHint(err, "check the path, and whether its disk is mounted. To create it, run this command at a terminal without --yes, "+
		"or run as root on %s: mkdir -p -m 700 %s", nodes, hint.Path(dir.Path)))
}

// placeOf returns where a missing directory is created, for a message.
func placeOf(dir *archivers.Directory) string {
	lacking, _ := dir.Lacking()
	if dir.OnRoot && len(dir.Nodes) == len(lacking) {
		return "the root disk of " + notation.List(lacking)
	}
	return notation.List(lacking)
}

// retyped returns the command line of the user.
func retyped() hint.Command {
	return hint.Func(func(t hint.Target) string { return t.Program + t.Line })
}
