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
	case o.Timeout <= 0:
		return errors.New("--keep-pki and --install-timeout 0 contradict each other: the CAs are stored after the first snapshot")
	case o.StatefulSet.Target != "":
		return errors.New("--keep-pki is for the CAs of a control plane, not for --statefulset")
	}
	return nil
}

// hasCurrentPKI reports whether keep-pki need not run again: the archive has the current files, and the installation has not
// changed the key, which could have a new holder. status and the keys are nil if they are not known.
func hasCurrentPKI(status *archiveStatus, keyBefore, key []byte) bool {
	filesCurrent := status != nil && status.PKI != nil && status.PKI.State == archivers.PKIKept
	sameKey := key != nil && bytes.Equal(key, keyBefore)
	return filesCurrent && sameKey
}

// offerPKI asks at a terminal whether to back up the CAs, and reports whether the user agrees. --yes does not agree.
func (o *ArchiveInstallOptions) offerPKI(ctx context.Context, in *installation) bool {
	canStore := !o.Unencrypted && in.set == "" && (o.reached || o.directory != nil)
	if o.yes || !canStore {
		return false
	}

	var p output.Page
	p.Line("New machines also need the cluster's CAs and encryption keys. If the backup has them, %s gives administrator access to the cluster.", archivecmd.ReadKeyFile)
	return output.Confirm(ctx, o.Streams, p.String()+"Back them up, too?") == nil
}

// storePKI does what archive keep-pki does. This machine encrypts the files, so the archivers never see them.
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

	place := &archive.Archive{Bucket: o.directory}
	if o.directory == nil {
		if place, err = o.Archives.Place(ctx, o.URL); err != nil {
			return nil, err
		}
	}
	place.Key = key
	if err := putPKI(ctx, place, collected.PKI, collected.Tar); err != nil {
		return nil, err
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
	switch {
	case !a.encrypted || a.set != "":
	case a.PKI != nil:
		p.Fact("CAs:", "backed up, in %s of %s", output.Count(len(a.PKI.Files), "file"), notation.List(a.PKI.Nodes))
	case a.pkiStored:
		p.Fact("CAs:", "backed up, and unchanged since")
	default: // keys are not uploaded without a request
		p.Fact("CAs:", "new machines need a current backup of them:")
		p.Command(hint.Plugin("archive keep-pki", a.URL).For(a.target))
	}
}
