package nodeserver

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// pki returns the certificates and keys for new machines.
func (s Server) pki(ctx context.Context, _ noInput) (pki nodeapi.PKI, err error) {
	facts, err := s.lookAtControlPlane(ctx)
	if err != nil {
		return pki, err
	}
	pki.Files, pki.Left, err = facts.PKI(s.Node())
	return pki, err
}

// invite creates a token, and returns it with the files that another machine needs to join.
func (s Server) invite(ctx context.Context, _ noInput) (i nodeapi.Invitation, err error) {
	facts, err := s.lookAtControlPlane(ctx)
	if err != nil {
		return i, err
	}
	if i.Files, _, err = facts.PKI(s.Node()); err != nil {
		return i, err
	}
	if i.Join, err = noderebuild.Invite(ctx); err != nil {
		return i, err
	}

	for _, run := range facts.Runs.Runs { // the last rebuild counts
		if plan, err := noderebuild.Decode(run.Plan); err == nil {
			i.Tainted = plan.Tainted
		}
	}
	return i, nil
}

// lookAtControlPlane is like Look, but returns ErrRole on a host that only runs etcd.
func (s Server) lookAtControlPlane(ctx context.Context) (*node.Facts, error) {
	facts, err := s.Look(ctx)
	if err != nil {
		return nil, err
	}
	if !facts.Role().APIServer {
		return nil, hint.New(fmt.Errorf("%w: it only runs etcd", ErrRole), "use a control-plane node")
	}
	return facts, nil
}

// encryptionConfig returns the API server's encryption keys.
func (s Server) encryptionConfig(ctx context.Context, _ noInput) (nodeapi.EncryptionConfig, error) {
	config, err := readEncryptionConfig(s.Node().Read())
	if err != nil && !node.LookRole(ctx, s.config()).APIServer { // a host of etcd has no manifest
		return config, nil
	}
	return config, err
}

// readEncryptionConfig reads the file that the manifest of the API server names.
func readEncryptionConfig(n kubeadm.Node) (config nodeapi.EncryptionConfig, err error) {
	manifest, err := n.APIServerManifest()
	if err != nil {
		return config, err
	}

	path, err := kubeadm.EncryptionConfigPath(manifest)
	if err != nil {
		return config, err
	}
	if path == "" {
		return config, nil
	}

	if _, err := encryption.Load(n.Path(path)); err != nil { // no other file leaves the node
		return config, err
	}
	text, err := bounded.ReadFile(n.Path(path), bounded.EncryptionConfig)
	return nodeapi.EncryptionConfig{Path: path, Text: text}, err
}
