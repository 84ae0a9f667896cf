package ready

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// keepPKI returns p with the commands that store the current files for new machines.
func (f *Facts) keepPKI(p Preparation) Preparation {
	if f.byCron() && f.Request.PKI == "" {
		return f.runJob(p)
	}
	if f.Backup.Encrypted && f.Request.PKI == "" {
		return p.hint("").next(hint.Plugin("archive keep-pki", f.backupURL()).For(f.Commands))
	}
	return f.keepPKIInFile(p)
}

// storeAgain returns the remedy for stored files that a rebuild cannot use.
func (f *Facts) storeAgain() Preparation {
	p := f.keepPKI(Preparation{})
	return p.hint(cmp.Or(p.Hint, "back up the current PKI"))
}

// pkiIsAhead reports whether keep-pki has stored the current files after the last archived change. A rebuild uses them as
// soon as the archive has a later change.
func (f *Facts) pkiIsAhead() bool {
	if !f.archiversHavePKI() || f.Archive.Late {
		return false
	}
	stored := f.storedPKITime()
	return stored != nil && stored.After(f.PKI.Time)
}

// storedPKITime returns when the files were last stored in the checked archive, or nil. The archives of other nodes have
// their own versions, with other times.
func (f *Facts) storedPKITime() *time.Time {
	if !f.isPerNode() {
		return f.Archive.PKI.Time
	}
	for _, n := range f.Archive.Nodes {
		if slices.Contains(f.Known.Nodes, n.Node) {
			return n.PKI
		}
	}
	return nil
}

// archiversHavePKI reports whether the checked files come from the archive of the archivers, and that has the current ones.
func (f *Facts) archiversHavePKI() bool {
	return f.Request.PKI == "" && f.isInstalled() && f.Archive.PKI != nil && f.Archive.PKI.State == archivers.PKIKept
}

func pkiAhead() Preparation {
	return unknown("the PKI backup is newer than the last change in the archive").hint("run this command again in a minute")
}

func (f *Facts) authorities() Preparation {
	switch {
	case f.PKIErr != nil:
		return unreadable(f.PKIErr).orElse(f.storeAgain())
	case !f.isKubeadm():
		return unknown("only kubeadm's CAs can be backed up, and no kubeadm node has answered")
	case f.PKI.Dir == "":
		return f.keepPKI(no("the CA certificates and keys are not backed up"))
	case f.pkiIsAhead():
		return pkiAhead()
	}

	names, unread := f.pkiNodes()
	if unread != "" {
		return unknown("the PKI backup cannot be compared with the files on %s", unread).next(hint.Plugin("status").For(f.Commands))
	}

	storedByNodes := f.archiversHavePKI() && archivers.IsOfOneNode(f.PKI.Digest, f.Plane, names)
	if !storedByNodes && !archivers.IsCurrentPKI(f.PKI.Digest, f.Plane, names) {
		return f.keepPKI(no("certificates, keys or flags on the nodes have changed since the PKI backup %s ago", notation.Period(f.age(f.PKI.Time))))
	}
	return yes("the PKI backup from %s ago matches the files on the nodes", notation.Period(f.age(f.PKI.Time)))
}

// pkiNodes returns the nodes whose files belong into the PKI backup, or else the first one that has not reported its files.
func (f *Facts) pkiNodes() (names []string, unread string) {
	for _, n := range f.Plane.Nodes {
		if n.Report != nil && !archivers.MayRunOn(n) {
			continue
		}
		if n.Report == nil || n.Report.PKIDigest == "" {
			return nil, n.Name
		}
		names = append(names, n.Name)
	}
	return names, ""
}

// copyHasPKI reports whether the copy has the archive's newest PKI backup, or the current files of all nodes. After archive install
// has stored these, each archiver stores those of its own node again, with another digest.
func (f *Facts) copyHasPKI(source *Stored) bool {
	names, _ := f.pkiNodes()
	isCurrent := len(names) > 0 && f.Copy.LastPKI == archivers.PKIDigest(f.Plane, names)
	return isCurrent || f.Copy.LastPKI == source.LastPKI
}

func (f *Facts) secrets() Preparation {
	err := f.KeysErr
	switch {
	case f.PKIErr != nil:
		return unknown("the PKI backup cannot be read; see %q above", authorities)
	case err == nil && f.Encrypted == 0:
		return yes("the backup has no values that the API server has encrypted")
	case err == nil:
		return yes("the keys in the PKI backup decrypt all encrypted values (%d)", f.Encrypted)
	case f.pkiIsAhead():
		return pkiAhead()
	case f.PKI.Dir == "" && f.Encrypted > 0:
		return f.keepPKI(no("the backup has encrypted values (%d), but their keys are not backed up", f.Encrypted))
	case errors.Is(err, contents.ErrUnreadable), errors.Is(err, encryption.ErrConfig):
		return f.keepPKI(no("%v", err))
	default:
		return failed(err)
	}
}

func (f *Facts) rebuild() Preparation {
	switch {
	case f.InSet:
		return unknown("reinstalling the chart is not tested").hint("test it yourself, and add --accept machines")
	case !f.isStacked():
		return unknown("rebuild only supports kubeadm with stacked etcd, and a manual installation is not tested")
	case f.PKIErr != nil || f.PKI.Dir == "":
		return unknown("rebuild needs a PKI backup; see %q above", authorities)
	case f.RebuildErr != nil && f.pkiIsAhead():
		return pkiAhead()
	case errors.Is(f.RebuildErr, noderebuild.ErrMachine) && errors.Is(f.RebuildErr, fs.ErrNotExist):
		const limits = "keep-pki stores files of up to 1 MB, and needs --ssh for those that a confined helper pod cannot read"
		return f.keepPKI(no("%v; %s", f.RebuildErr, limits))
	case errors.Is(f.RebuildErr, kubeadm.ErrConfig): // the cause is in the cluster's data, so another PKI backup does not help
		return failed(f.RebuildErr, noderebuild.ErrMachine)
	case f.RebuildErr != nil:
		return failed(f.RebuildErr, noderebuild.ErrMachine).orElse(f.storeAgain())
	}
	return yes("the backup has kubeadm's configuration for %s and the files that the manifests reference, "+
		"and its pods trust the backed-up CA", f.Needs.Version)
}
