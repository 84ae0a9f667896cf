package preflight

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// A check that can be ignored may find an error that would also make the rollback fail. That error cannot be ignored. Most
// such errors only count while the control plane serves: it runs with what it has read at its start, and could not start
// again. A control plane that is down has nothing to lose.

// rollbackError marks an error that cannot be ignored.
type rollbackError struct{ error }

func (e rollbackError) Unwrap() error { return e.error }

// vitalIf returns the findings. If vital is true, their errors cannot be ignored.
func vitalIf(vital bool, found []Finding) []Finding {
	for i, f := range found {
		if vital && f.Severity == Error {
			found[i].Err = rollbackError{f.Err}
		}
	}
	return found
}

// serves reports whether the node's etcd or API server is known to serve. With a bad certificate, etcd may only serve the
// connections that the API server already has.
func (s *subject) serves(ctx context.Context) bool {
	if EtcdServes(s.Facts) {
		return true
	}
	etcdMayRun := s.Facts.Data.Running || !s.role().Etcd
	return etcdMayRun && APIServes(ctx, s.Facts, s.Node)
}

// hasPeers reports whether the new cluster has several members.
func (s *subject) hasPeers() bool { return s.Cluster != nil && len(s.Cluster.Members) > 1 }

// blocksRollback reports whether a rollback needs a certificate, and could not use it.
func (s *subject) blocksRollback(ctx context.Context, name string) bool {
	c, known := s.find(name)
	if !known {
		return false
	}

	unreadable := c.Err != nil
	if c.Cert == s.runClient().CertFile {
		refused := c.Bad != nil && s.Facts.Live.Err != nil
		if unreadable || refused && s.serves(ctx) {
			return true
		}
	}

	if c.Cert != s.configuredCertificate(name) {
		return false
	}

	expired := !unreadable && s.Facts.Time.After(c.Certificate.Leaf.NotAfter)
	if name != "etcd-peer" {
		return (unreadable || expired) && s.serves(ctx)
	}
	if !s.hasPeers() { // etcd reads the file, but has no peer that checks it
		return unreadable && s.serves(ctx)
	}
	return unreadable || expired && s.serves(ctx) // the nodes use it to agree on a rollback
}

// runClient returns how a run connects to etcd. Unlike the facts, a run only knows the manifests, and not the flags of a
// running etcd.
func (s *subject) runClient() etcdclient.Config {
	stopped := node.Facts{Etcd: s.Facts.Etcd, Manifests: s.Facts.Manifests}
	cfg, _ := stopped.EtcdClient(s.Node) // without an endpoint, a run does not begin
	return cfg
}

// runCredentials checks that the files exist with which a run connects to etcd, unless the facts have that certificate.
func (s *subject) runCredentials() []Finding {
	cfg := s.runClient()
	if slices.ContainsFunc(s.Facts.Certificates, func(c node.Certificate) bool { return c.Cert == cfg.CertFile }) {
		return nil
	}

	for _, file := range []string{cfg.CAFile, cfg.CertFile, cfg.KeyFile} {
		if file == "" {
			continue
		}
		if err := readable(file); err != nil {
			return vitalIf(true, bad(hint.New(fmt.Errorf("%w: cannot connect to etcd: %w", ErrNode, err),
				"copy etcd's CA certificate to %s, a client certificate to %s, and its key to %s", hint.Path(cfg.CAFile), hint.Path(cfg.CertFile), hint.Path(cfg.KeyFile))))
		}
	}
	return nil
}

// configuredCertificate returns the path that a flag of etcd or of the API server sets for a certificate, or "" if it is
// unknown.
func (s *subject) configuredCertificate(name string) string {
	switch name {
	case "etcd-server":
		return s.etcdFile("cert-file")
	case "etcd-peer":
		return s.etcdFile("peer-cert-file")
	case "apiserver-etcd-client":
		return s.serverFile("etcd-certfile")
	}
	return ""
}

// etcdFile returns the path of the file in a flag of etcd, or "" if it is unknown.
func (s *subject) etcdFile(flag string) string {
	e := s.Facts.Etcd
	if !s.flagsKnown() {
		return ""
	}
	value, err := e.Flags.Get(flag)
	if err != nil {
		return ""
	}
	if value.Value == "" {
		return ""
	}
	path, err := e.File.Manifest.HostPath(e.Container, value.Value)
	if err != nil {
		return ""
	}
	return s.Node.Path(path)
}

// serverFile returns the path of the file in a flag of the current API server, or "" if it is unknown.
func (s *subject) serverFile(flag string) string {
	file, _, err := s.Facts.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	value, path, err := file.Manifest.FlagFile(nodesetup.APIServerComponent, flag)
	if err != nil {
		return ""
	}
	if value == "" {
		return ""
	}
	return s.Node.Path(path)
}

// isDeleted reports whether a file is missing from a directory that exists. A missing directory proves nothing, because
// a confined helper pod does not mount all directories.
func isDeleted(path string) bool {
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return false
	}
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
