package noderebuild

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

func pkiHint() hint.Advice {
	return hint.Advise("without any copy of the old CAs, begin with kubeadm init, as in `%s`; "+
		"otherwise name the directory with the files of the old certificatesDir, by default %s: --pki DIR", hint.Help("control-plane-lost"), nodesetup.DefaultCertificates)
}

func externalHint() hint.Advice {
	return hint.Advise("rebuild cannot create certificates without that: extract the backup with archive get-pki, add what is missing, and give that directory: --pki DIR; "+
		"if the CA keeps its key, see \"With an external CA\": %s", hint.Help("control-plane-lost"))
}

// CheckPKI returns an error if a directory lacks files of the certificate authorities (CAs), or if they do not match.
func CheckPKI(dir string) error {
	files, err := filesIn(dir, "")
	if errors.Is(err, fs.ErrNotExist) {
		return hint.New(err, "%s", pkiHint())
	} else if err != nil {
		return err
	}
	p := &Plan{PKI: dir, Files: files}
	if err := p.placeAuthorities(dir, nil); err != nil {
		return err
	}
	return p.hasAuthority(emptyMachine(), "")
}

// hasAuthority checks that the files of all CAs are on the machine or come with the plan, that they match, and that
// they belong to the cluster: nodes, pods and users trust no other CA. root has the CA certificates that the pods of
// the cluster trust, "" if they are not known.
func (p *Plan) hasAuthority(host kubeadm.Node, root string) error {
	wrong := func(why string, args ...any) error {
		return hint.New(fmt.Errorf("%w: nodes and users only trust the old CA: "+why, append([]any{ErrMachine}, args...)...), "%s", pkiHint())
	}

	var missing []string
	for _, name := range kubeadm.AuthorityFiles() {
		if !noderun.IsThere(p.pathOf(host, name)) {
			missing = append(missing, name)
		}
	}

	isOther := func(name string) bool { return !strings.HasSuffix(name, "ca.key") }
	if len(missing) > 0 && !slices.ContainsFunc(missing, isOther) {
		return hint.New(fmt.Errorf("%w: %s lacks %s, as with an external CA", ErrMachine, p.PKI, strings.Join(missing, ", ")), "%s", externalHint())
	}
	if len(missing) > 0 {
		return wrong("%s lacks %s", p.PKI, strings.Join(missing, ", "))
	}

	for _, name := range []string{"ca", "front-proxy-ca", "etcd/ca"} {
		if _, err := bounded.KeyPair(p.pathOf(host, name+".crt"), p.pathOf(host, name+".key")); err != nil {
			return wrong("%s.crt and %s.key in %s: %w", name, name, p.PKI, err)
		}
	}
	if err := isPair(p.pathOf(host, "sa.key"), p.pathOf(host, "sa.pub")); err != nil {
		return wrong("sa.key and sa.pub in %s: %w", p.PKI, err)
	}

	ours, err := p.certificate(host, "ca.crt")
	if err != nil {
		return err
	}
	if trusted, err := cert.ParseCertsPEM([]byte(root)); err == nil && !slices.ContainsFunc(trusted, ours.Equal) {
		return wrong("ca.crt in %s belongs to another cluster than the snapshot", p.PKI)
	}
	return nil
}

// pathOf returns the current path of a CA's file: on the machine, or where the plan copies it from.
func (p *Plan) pathOf(host kubeadm.Node, name string) string {
	if i := p.indexOf(p.pki(name)); i >= 0 {
		return p.Files[i].From
	}
	return host.Path(p.pki(name))
}

func (p *Plan) certificate(host kubeadm.Node, name string) (*x509.Certificate, error) {
	path := p.pathOf(host, name)
	text, err := bounded.ReadFile(path, bounded.File)
	if err != nil {
		return nil, err
	}
	all, err := cert.ParseCertsPEM(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrMachine, path, err)
	}
	return all[0], nil
}

// isPair returns an error if the private key of a file does not match the public key of another one.
func isPair(private, public string) error {
	text, err := bounded.ReadFile(private, bounded.File)
	if err != nil {
		return err
	}
	key, err := keyutil.ParsePrivateKeyPEM(text)
	if err != nil {
		return err
	}

	if text, err = bounded.ReadFile(public, bounded.File); err != nil {
		return err
	}
	known, err := keyutil.ParsePublicKeysPEM(text)
	if err != nil {
		return err
	}

	signer, is := key.(crypto.Signer)
	if !is {
		return errors.New("the key cannot sign")
	}
	for _, k := range known {
		if own, is := signer.Public().(interface{ Equal(x crypto.PublicKey) bool }); is && own.Equal(k) {
			return nil
		}
	}
	return errors.New("the keys do not match")
}
