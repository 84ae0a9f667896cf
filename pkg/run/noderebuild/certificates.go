package noderebuild

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// places returns the directories that kubeadm uses on the new machine.
func (p *Plan) places() kubeadm.Places {
	places := kubeadm.DefaultPlaces()
	places.Certificates = cmp.Or(p.Certificates, places.Certificates)
	return places
}

// pki returns the path of a file in the certificatesDir of the new machine.
func (p *Plan) pki(name string) string { return path.Join(p.places().Certificates, name) }

func (p *Plan) isAuthority(file string) bool {
	return slices.ContainsFunc(kubeadm.AuthorityFiles(), func(name string) bool { return p.pki(name) == file })
}

// indexOf returns the index in Files of the file with a path on the machine, or -1.
func (p *Plan) indexOf(name string) int {
	return slices.IndexFunc(p.Files, func(f File) bool { return f.Path == name })
}

// placeAuthorities sets Certificates, and lets Files put the CAs there. It takes the directory from the stored manifests in
// backup, whose flags name files in it, or else from cluster, kubeadm's ClusterConfiguration. It writes the result into
// cluster, because kubeadm would create new CAs in any other directory. cluster can be nil.
func (p *Plan) placeAuthorities(backup string, cluster map[string]any) error {
	root, err := rootIn(backup, p.Member)
	if err != nil {
		return err
	}

	dir, _ := cluster["certificatesDir"].(string)
	if root != "" {
		dir = cmp.Or(storedCertificates(root), dir)
	}
	dir = path.Clean(cmp.Or(dir, nodesetup.DefaultCertificates))
	if !path.IsAbs(dir) {
		return hint.New(fmt.Errorf("%w: certificatesDir %q is not an absolute path", ErrMachine, dir), "correct it in a copy of kubeadm's configuration: --kubeadm-config FILE")
	}

	p.Certificates = ""
	if dir != nodesetup.DefaultCertificates {
		p.Certificates = dir
	}
	if cluster != nil {
		cluster["certificatesDir"] = dir
	}

	// The CAs have the default paths in a copy of only their directory, and in backups that earlier versions read through a link.
	for _, name := range kubeadm.AuthorityFiles() {
		at := p.indexOf(path.Join(nodesetup.DefaultCertificates, name))
		if at >= 0 && p.indexOf(p.pki(name)) < 0 {
			p.Files[at].Path = p.pki(name)
		}
	}

	p.Files = slices.DeleteFunc(p.Files, func(f File) bool { return p.places().IsRemade(f.Path) })
	return nil
}

// issuedElsewhere returns the certificates and keys that kubeadm creates, but "kubeadm reset" does not remove. That command
// only gets the default directory, because it deletes all files, and another directory may be shared with other programs.
func (p *Plan) issuedElsewhere() []string {
	if p.Certificates == "" {
		return nil
	}
	return p.places().Issued()
}
