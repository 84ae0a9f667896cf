package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// prepareDirectory checks the directory of the archive on the nodes, and creates it if the user agrees. If the archivers
// already use it, a problem is only a warning, so that they can still be updated.
func (o *ArchiveInstallOptions) prepareDirectory(ctx context.Context, in *installation, nodes *fleet.Fleet) error {
	dir, err := archivers.InspectDirectory(ctx, nodes, in.Config.Directory)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		o.Say("warning: %s was not checked on the nodes: %v", in.Config.Directory, err)
		return nil
	}

	directory, at := openOnNode(dir.Nodes[0], o.URL)
	o.directory = directory
	if len(dir.Nodes) == 1 && dir.Unreached == 0 && !dir.Network {
		o.onlyOn = at
	}
	if o.noProbe {
		return nil
	}

	installed, err := in.Cluster.URL(ctx)
	if err != nil {
		return err
	}
	inUse := archivepods.NormalURL(installed) == archivepods.NormalURL(o.URL)

	err = o.checkDirectory(ctx, dir, inUse)
	if inUse && errors.Is(err, archivers.ErrDirectory) {
		o.Say("warning: %v. To fix this: %s", err, output.HintOf(err))
		return nil
	}
	return err
}

// checkDirectory returns an error unless the directory is safe, and all nodes that were reached have it in common.
func (o *ArchiveInstallOptions) checkDirectory(ctx context.Context, dir *archivers.Directory, inUse bool) error {
	if err := dir.Check(); err != nil {
		return err
	}
	if err := o.checkUnreached(dir, inUse); err != nil {
		return err
	}

	if dir.Missing == "" {
		return dir.Prove(ctx)
	}

	if err := o.confirmCreation(ctx, dir); err != nil {
		return err
	}
	if err := dir.Create(ctx); err != nil {
		return err
	}
	o.Say("created %s on %s", dir.Path, placeOf(dir))
	return nil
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

// confirmCreation asks whether to create the missing directory. --yes does not answer if there are signs of a mistake: more
// than the last part of the path is missing, or the user may mean a directory of this machine.
func (o *ArchiveInstallOptions) confirmCreation(ctx context.Context, dir *archivers.Directory) error {
	node := dir.Nodes[0].Name()
	missing := fmt.Sprintf("%s does not exist on %s", dir.Path, node)
	doubt := ""
	if dir.Missing != path.Clean(dir.Path) {
		doubt = ", and neither does " + dir.Missing
	}
	if _, err := os.Stat(dir.Path); err == nil {
		doubt = ", only on this machine, where no archiver runs"
	}

	if o.yes && doubt == "" {
		return nil
	}

	if !o.yes {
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
		"or run as root on %s: mkdir -p -m 700 %s", node, hint.Path(dir.Path)))
}

// placeOf returns where a missing directory is created, for a message.
func placeOf(dir *archivers.Directory) string {
	if dir.OnRoot {
		return "the root disk of " + dir.Nodes[0].Name()
	}
	return dir.Nodes[0].Name()
}

// retyped returns the command line of the user.
func retyped() hint.Command {
	return hint.Func(func(t hint.Target) string { return t.Program + t.Line })
}
