package ready

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/pkg/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/encryptioncheck"
	"github.com/etcd-restore/etcd-restore/pkg/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/archivers"
)

// keepPKI returns p with the commands that store the current files for new machines.
func (f *Facts) keepPKI(p Preparation) Preparation {
	if f.Backup.Encrypted && f.Request.PKI == "" {
		return p.hint("").next(f.Commands.Here("archive keep-pki", f.Backup.Name))
	}
	file := "pki-" + f.Plane.Time.Format("20060102-150405") + ".age"
	return p.hint("create a key with archive keygen if you have none, store the files, and add --pki " + file + " to this command").
		next(f.Commands.Here("archive keep-pki", "--to", file))
}

// storeAgain returns the remedy for stored files that a rebuild cannot use.
func (f *Facts) storeAgain() Preparation {
	p := f.keepPKI(Preparation{})
	return p.hint(cmp.Or(p.Hint, "store the current files"))
}

// pkiIsAhead reports whether keep-pki has stored the current files after the last archived change. A rebuild uses them as
// soon as the archive has a later change.
func (f *Facts) pkiIsAhead() bool {
	if f.Request.PKI != "" || !f.isInstalled() || f.Archive.Late || f.Archive.PKI == nil {
		return false
	}
	return f.Archive.PKI.State == archivers.PKIKept && f.Archive.PKI.Time.After(f.PKI.Time)
}

func pkiAhead() Preparation {
	return unknown("the stored files are newer than the last change in the archive").hint("run this command again in a minute")
}

func (f *Facts) authorities() Preparation {
	switch {
	case f.PKIErr != nil:
		return unreadable(f.PKIErr).orElse(f.storeAgain())
	case !f.isKubeadm():
		return unknown("only the certificate authorities of kubeadm can be stored, and no such node has answered")
	case f.PKI.Dir == "":
		return f.keepPKI(no("the certificate authorities are not stored"))
	case f.pkiIsAhead():
		return pkiAhead()
	}
	var names []string
	for _, n := range f.Plane.Nodes {
		if n.Report != nil && !archivers.MayRunOn(n) {
			continue
		}
		if n.Report == nil || n.Report.PKIDigest == "" {
			return unknown("the stored files cannot be compared with those of %s", n.Name).next(f.Commands.Here("status"))
		}
		names = append(names, n.Name)
	}
	if !archivers.IsCurrentPKI(f.PKI.Digest, f.Plane, names) {
		return f.keepPKI(no("certificates, keys or flags on the nodes have changed since they were stored %s ago", english.Period(f.age(f.PKI.Time))))
	}
	return yes("the nodes still have the files that were stored %s ago", english.Period(f.age(f.PKI.Time)))
}

func (f *Facts) secrets() Preparation {
	switch err := f.KeysErr; {
	case f.PKIErr != nil:
		return unknown("the stored keys cannot be read, see the preparation %q", authorities)
	case err == nil && f.Encrypted == 0:
		return yes("the API server has encrypted no value in the backup")
	case err == nil:
		return yes("the stored keys decrypt all %d encrypted values", f.Encrypted)
	case f.pkiIsAhead():
		return pkiAhead()
	case f.PKI.Dir == "" && f.Encrypted > 0:
		return f.keepPKI(no("the backup has %d encrypted values, and their keys are not stored", f.Encrypted))
	case errors.Is(err, encryptioncheck.ErrUnreadable), errors.Is(err, encryption.ErrConfig):
		return f.keepPKI(no("%v", err))
	default:
		return failed(err)
	}
}

func (f *Facts) rebuild() Preparation {
	switch {
	case f.InSet:
		return unknown("a new installation of the chart is not tried").hint("try it yourself, and add --accept machines")
	case !f.isStacked():
		return unknown("rebuild only installs kubeadm with etcd on its nodes, and an installation by hand is not tried")
	case f.PKIErr != nil || f.PKI.Dir == "":
		return unknown("it needs the stored files, see the preparation %q", authorities)
	case f.RebuildErr != nil && f.pkiIsAhead():
		return pkiAhead()
	case errors.Is(f.RebuildErr, noderebuild.ErrMachine) && errors.Is(f.RebuildErr, fs.ErrNotExist):
		const limits = "keep-pki stores files of up to 1 MB, and needs --ssh for those that helper pods cannot read"
		return f.keepPKI(no("%v; %s", f.RebuildErr, limits))
	case f.RebuildErr != nil:
		return failed(f.RebuildErr, noderebuild.ErrMachine).orElse(f.storeAgain())
	}
	return yes("the backup has kubeadm's configuration for %s and the files that the manifests name, "+
		"and its pods trust the stored authority", f.Needs.Version)
}
