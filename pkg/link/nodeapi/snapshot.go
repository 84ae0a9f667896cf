package nodeapi

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// FromFile is the source of a snapshot that is the copy of a file on a node.
const FromFile = "file"

// askSnapshot sends a request about a snapshot on the node. All of them can be repeated.
func askSnapshot[T any](ctx context.Context, c Client, name string, input any) (T, error) {
	return ask[T](ctx, c, request{name: name, input: input, timeout: workTimeout, piped: true, rooted: true})
}

// DescribeRequest names a snapshot on the node.
type DescribeRequest struct {
	Snapshot  snapshot.Input
	Downgrade bool
}

// Description describes an intact snapshot on a node.
type Description struct {
	noderestore.Outline
	File     transport.File `json:"file"`
	SHA256   string         `json:"sha256"`            // of the database
	Revision int64          `json:"revision"`          // of its last change
	Index    uint64         `json:"index"`             // last raft entry that it contains
	Missing  bool           `json:"missing,omitempty"` // with an error: the file does not exist
}

// Describe verifies a snapshot on the node. The error is fs.ErrNotExist if there is no such file.
func (c Client) Describe(ctx context.Context, r DescribeRequest) (Description, error) {
	d, err := askSnapshot[Description](ctx, c, "describe", r)
	switch {
	case err != nil && d.Missing:
		err = fmt.Errorf("%w%.0w", err, fs.ErrNotExist)
	case err == nil && (d.Excerpt == nil || d.File.Check() != nil):
		err = fmt.Errorf("%s: invalid report about %s: %w", c.node.Name(), r.Snapshot.Path, transport.ErrProgram)
	}
	return d, err
}

// DecideRequest has a snapshot on the node, and the other facts for a decision.
type DecideRequest struct {
	Snapshot snapshot.Input
	Basis    noderestore.Basis
}

// Decided is the result of noderestore.Decide.
type Decided struct {
	noderestore.Decided
	NoDowngrade bool `json:"noDowngrade,omitempty"` // with an error: it is downgrade.ErrRefused
}

// Decide makes the decision for a snapshot on the node. It changes nothing.
func (c Client) Decide(ctx context.Context, r DecideRequest) (Decided, error) {
	d, err := askSnapshot[Decided](ctx, c, "decide", r)
	if err != nil && d.NoDowngrade {
		err = fmt.Errorf("%w%.0w", err, downgrade.ErrRefused)
	}
	return d, err
}

// Has reports whether the node's uploads have a file with this SHA-256. It does not read the file.
func (c Client) Has(ctx context.Context, sum string) (bool, error) {
	return askSnapshot[bool](ctx, c, "has", sum)
}

// ImportRequest names a file of the node.
type ImportRequest struct {
	transport.File
	Hashed bool // the node has just computed the SHA-256, so a file that only needs a hard link is not hashed again
}

// Import copies a file of the node into its store of uploads, and returns the copy.
func (c Client) Import(ctx context.Context, r ImportRequest) (transport.File, error) {
	return askSnapshot[transport.File](ctx, c, "import", r)
}

// ExportRequest names a snapshot that Save has made, and a new file on the same node.
type ExportRequest struct {
	File   LentFile
	To     string // compressed if it ends in .gz or .zst
	Force  bool   // replace an existing file
	Member uint64 // ID of the member that the snapshot comes from; 0: not known
}

// Exported describes the file that Export has written.
type Exported struct {
	Hash   uint32 // as in etcdutl snapshot status
	Size   int64  // of the file, in bytes
	SHA256 string // of the whole file
}

// Export copies the snapshot to the file.
func (c Client) Export(ctx context.Context, r ExportRequest) (Exported, error) {
	return askSnapshot[Exported](ctx, c, "export", r)
}

// CompareRequest has the checksums of an earlier download, and the name of a snapshot that Save has made.
type CompareRequest struct {
	Name string
	Sums transport.BlockSums
}

// Compare returns the blocks of the snapshot that differ from the download.
func (c Client) Compare(ctx context.Context, r CompareRequest) (transport.BlockChanges, error) {
	return askSnapshot[transport.BlockChanges](ctx, c, "compare", r)
}
