package nodefix

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// namesPerLine keeps the names of certificates within 80 columns.
const namesPerLine = 3

// planRenewal renews the certificates that are not valid, or are about to expire, if the node has a valid CA with its
// key for them. The caller has checked the clock, and restarts the programs.
func planRenewal(ctx context.Context, n *Node, _ decision.RenewCertificates) (*Plan, error) {
	isDue := func(c *x509.Certificate) bool { return kubeadm.IsDue(c, n.Time) }
	var due []kubeadm.Leaf
	var names []string
	var unsigned error
	p := &Plan{Does: "renew the certificates with kubeadm"}
	for _, leaf := range n.Host.Leaves() {
		if !isDue(leaf.Certificate) {
			continue
		}
		if err := n.Host.CheckSigner(leaf.CA, leaf.Certificate, n.Time); err != nil {
			unsigned = fmt.Errorf("%w: %s: %w", ErrRefused, leaf.Name, err)
			continue
		}

		due = append(due, leaf)
		names = append(names, leaf.Name)
		p.Changes = append(p.Changes, leaf.Cert)
		if n.Time.After(leaf.NotAfter) && (p.Since.IsZero() || leaf.NotAfter.Before(p.Since)) {
			p.State, p.Since = "expired", leaf.NotAfter
		}
	}
	switch {
	case len(due) == 0 && unsigned != nil:
		return nil, unsigned
	case len(due) == 0:
		return nil, refuse("no certificate has expired")
	}

	tool, err := n.kubeadm(ctx)
	if err != nil {
		return nil, err
	}

	for line := range slices.Chunk(names, namesPerLine) {
		p.Lines = append(p.Lines, strings.Join(line, " "))
	}
	copies := n.adminCopies(isDue, due)
	for _, c := range copies {
		p.Lines = append(p.Lines, c.path()+" gets the certificate of admin.conf")
		p.Changes = append(p.Changes, c.path())
	}

	p.Do = func(ctx context.Context, keep string) error {
		// The copies of admin.conf follow it immediately, because the diagnosis does not find them.
		admin := slices.IndexFunc(due, func(l kubeadm.Leaf) bool { return l.Name == "admin.conf" }) + 1
		if err := n.renew(ctx, tool, keep, due[:admin]); err != nil {
			return err
		}
		for _, c := range copies {
			if err := c.update(keep); err != nil {
				return err
			}
		}
		return n.renew(ctx, tool, keep, due[admin:])
	}
	return p, nil
}

// renew renews certificates, and checks the result: kubeadm also succeeds if it has renewed nothing.
func (n *Node) renew(ctx context.Context, tool *kubeadm.Tool, keep string, due []kubeadm.Leaf) error {
	for _, leaf := range due {
		if err := keepFiles(keep, leaf.Cert, leaf.Key); err != nil {
			return err
		}

		var err error
		if leaf.Name == nodesetup.KubeletClientName {
			err = n.renewKubelet(ctx, tool, keep, leaf)
		} else if err = tool.Renew(ctx, leaf); err == nil {
			err = syncFiles(leaf.Cert, leaf.Key)
		}
		if err != nil {
			return err
		}

		renewed := func(now kubeadm.Leaf) bool {
			return now.Name == leaf.Name && now.IsValid(time.Now()) && !now.Equal(leaf.Certificate)
		}
		if !slices.ContainsFunc(n.Host.Leaves(), renewed) {
			return fmt.Errorf("%w: %s was not renewed by kubeadm", kubeadm.ErrCertificate, leaf.Cert)
		}
	}
	return nil
}

func (n *Node) renewKubelet(ctx context.Context, tool *kubeadm.Tool, keep string, old kubeadm.Leaf) error {
	pair, err := tool.KubeletClient(ctx, old.Certificate)
	if err != nil {
		return err
	}
	return n.storeKubelet(keep, old, pair)
}

// storeKubelet stores a certificate and its key as the kubelet would, and sets the link to that file in its kubeconfig. From then
// on, the kubelet renews the certificate by itself.
func (n *Node) storeKubelet(keep string, old kubeadm.Leaf, pair []byte) error {
	var files durable.FS
	link := n.Host.KubeletClient()
	dir := filepath.Dir(link)
	file := filepath.Join(dir, "kubelet-client-"+time.Now().Format("2006-01-02-15-04-05")+".pem")
	part := link + ".part"
	if err := errors.Join(keepFiles(keep, link), os.MkdirAll(dir, 0o755), files.RemoveAll(part)); err != nil {
		return err
	}
	if err := files.WriteFile(file, pair); err != nil {
		return err
	}
	if err := errors.Join(os.Symlink(file, part), os.Rename(part, link), files.SyncDir(dir)); err != nil {
		return err
	}
	if old.Cert == link && old.Key == link {
		return nil
	}

	kubeconfig := n.Host.KubeletConfig()
	text, err := n.Host.ReadFile(kubeconfig)
	if err != nil {
		return err
	}
	if err := keepText(keep, kubeconfig, text); err != nil {
		return err
	}
	if text, err = kubeadm.WithClientFile(text, n.Setup.Kubelet.Client()); err != nil {
		return fmt.Errorf("%s: %w", kubeconfig, err)
	}
	return replaceFile(kubeconfig, text)
}

// adminCopies returns the kubeconfigs of users with an old certificate of admin.conf, if admin.conf is valid or among the due
// certificates.
func (n *Node) adminCopies(isDue func(*x509.Certificate) bool, due []kubeadm.Leaf) (copies []userEdit) {
	isAdmin := func(l kubeadm.Leaf) bool { return l.Name == "admin.conf" }
	leaves := n.Host.Leaves()
	at := slices.IndexFunc(leaves, isAdmin)
	if at < 0 {
		return nil
	}
	admin := leaves[at]
	if isDue(admin.Certificate) && !slices.ContainsFunc(due, isAdmin) {
		return nil
	}

	isOld := func(c *x509.Certificate) bool {
		return isDue(c) && c.Subject.CommonName == admin.Subject.CommonName && n.Host.CheckSigner(admin.CA, c, n.Time) == nil
	}
	edit := func(text []byte) ([]byte, error) {
		source, err := n.Host.ReadFile(admin.Cert)
		if err != nil {
			return nil, err
		}
		return kubeadm.WithClientOf(text, source, isOld)
	}
	return n.userEdits(func(text []byte) bool { return kubeadm.HasClient(text, isOld) }, edit)
}
