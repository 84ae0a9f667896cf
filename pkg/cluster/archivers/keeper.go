package archivers

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/backup/pkikeeper"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// keeperInterval is the time between two readings of a node's files.
const keeperInterval = 10 * time.Second

// NewKeeper returns the keeper for the node with a name, whose root directory is mounted at root. archiver is the address
// of the node's archiver.
func NewKeeper(a *archive.Archive, name, root, archiver string) *pkikeeper.Keeper {
	return &pkikeeper.Keeper{
		Archive: a, Node: name, Interval: keeperInterval,
		Read: func(ctx context.Context) (pkikeeper.Files, error) {
			tar, digest, err := node.ReadPKI(ctx, kubeadm.Node{Root: root})
			return pkikeeper.Files{Tar: tar, Digest: combineDigests(digest)}, err
		},
		Permit: func(ctx context.Context) error { return checkAccepted(ctx, archiver) },
	}
}

// checkAccepted returns an error unless the archiver at an address has found this cluster's history in the archive. The CAs
// of a clone must not replace the archived cluster's CAs.
func checkAccepted(ctx context.Context, address string) error {
	status, err := inventory.AskArchiver(ctx, address)
	if err != nil {
		return fmt.Errorf("waiting for the archiver: %w", err)
	}
	if status.Until == nil {
		return fmt.Errorf("waiting until %s has a snapshot of this cluster", status.URL)
	}
	return nil
}
