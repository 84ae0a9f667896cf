package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// validatePKI reports the flags with which --keep-pki cannot work.
func (o *ArchiveInstallOptions) validatePKI() error {
	switch {
	case !o.keepPKI:
		return nil
	case o.Unencrypted:
		return errors.New("--keep-pki and --unencrypted contradict each other: the CA keys are only stored encrypted")
	case o.StatefulSet.Target != "":
		return errors.New("--keep-pki is for the CAs of a control plane, not for --statefulset")
	}
	return nil
}

// hasCurrentPKI reports whether keep-pki need not run again: the archive has the current files, and the installation has not
// changed the key, which could have a new holder. status is nil if it is not known.
func hasCurrentPKI(status *archiveStatus, sameKey bool) bool {
	filesCurrent := status != nil && status.PKI != nil && status.PKI.State == archivers.PKIKept
	return filesCurrent && sameKey
}

// keepsKey reports whether the stored CAs are encrypted for the archivers' key after the installation, too. If that key is in
// the user's Secret, only the container keep-pki notices a change, and it then stores the files again.
func (in *installation) keepsKey() bool {
	if in.Config.Secret != "" {
		return in.Config.KeepPKI && in.Before.KeepPKI && in.Config.Secret == in.Before.Secret
	}
	key := in.Config.Data[archivepods.KeyName]
	return key != nil && bytes.Equal(key, in.Before.Data[archivepods.KeyName])
}

// decidePKI sets whether the pods back up the CAs. Without --keep-pki, it asks at a terminal. --yes does not agree.
func (o *ArchiveInstallOptions) decidePKI(ctx context.Context, in *installation) error {
	canStore := !o.Unencrypted && in.set == "" && (o.reached || o.directory != nil)
	if canStore && !o.keepPKI && !o.yes && o.DryRun == dryRunNone && !o.own.Changed("keep-pki") {
		var p output.Page
		p.Line("New machines also need the cluster's CAs and encryption keys. To back them up whenever they change, a container can read all files of its node. %s then gives administrator access to the cluster.", archivecmd.ReadKeyFile)
		o.keepPKI = output.Confirm(ctx, o.Streams, p.String()+"Back them up, too?") == nil
	}
	in.Config.KeepPKI = o.keepPKI
	return ctx.Err()
}

// storePKI stores the CAs and keys like archive keep-pki, so that the archive has the files of all nodes when the command ends.
func (o *ArchiveInstallOptions) storePKI(ctx context.Context, in *installation, nodes *fleet.Fleet, plane *topology.ControlPlane) (*archivePKIKept, error) {
	key, err := o.archiversKey(ctx, in)
	if err != nil {
		return nil, err
	}

	if plane == nil {
		if plane, err = o.survey(ctx, nodes); err != nil {
			return nil, err
		}
	}
	collected, err := archivers.CollectPKI(ctx, nodes, plane)
	if err != nil {
		return nil, err
	}

	var places []*archive.Archive
	for _, directory := range o.directories {
		places = append(places, &archive.Archive{Bucket: directory})
	}
	if len(places) == 0 {
		place, err := o.Archives.Place(ctx, o.URL)
		if err != nil {
			return nil, err
		}
		places = append(places, place)
	}
	for _, place := range places {
		place.Key = key
		if err := putPKI(ctx, place, collected.PKI, collected.Tar); err != nil {
			return nil, err
		}
	}

	kept := newPKIKept(collected, key)
	kept.Archive = o.URL
	return &kept, nil
}

// survey asks the nodes. With an image, it may have to connect to them first.
func (o *ArchiveInstallOptions) survey(ctx context.Context, nodes *fleet.Fleet) (*topology.ControlPlane, error) {
	if len(nodes.All) == 0 {
		if err := o.connect(ctx, nodes); err != nil {
			return nil, err
		}
	}
	if nodes.Why != nil {
		return nil, nodes.Why
	}
	return nodes.Survey(ctx, fleet.SurveyRequest{})
}

// pkiNotStored returns the error for an installation that has done everything except for the backup of the CAs.
func (o *ArchiveInstallOptions) pkiNotStored(err error) error {
	return output.WithHint(fmt.Errorf("the archivers are %w the CAs are not backed up: %w", archivers.ErrUnwell, err),
		"%s", output.Joined("; ", output.HintOf(err), "try again: "+hint.Plugin("archive keep-pki", o.URL).For(o)))
}

// describePKI adds whether the archive has the CAs, and else the command that stores them.
func (a archiveInstalled) describePKI(p *output.Page) {
	const again = "The pods store them again when they change"
	switch {
	case !a.encrypted || a.set != "":
	case a.PKI != nil:
		p.Fact("CAs:", "backed up, in %s of %s. "+again, output.Count(len(a.PKI.Files), "file"), notation.List(a.PKI.Nodes))
	case a.keepsPKI && a.pkiStored:
		p.Fact("CAs:", "backed up, and unchanged since. "+again)
	case a.keepsPKI:
		p.Fact("CAs:", "not backed up yet. The pods store them after the first snapshot")
	case a.pkiStored:
		p.Fact("CAs:", "backed up, and unchanged since")
	default: // keys are not uploaded without a request
		p.Fact("CAs:", "new machines need a current backup of them:")
		p.Command(hint.Plugin("archive keep-pki", a.URL).For(a.target))
	}
}
