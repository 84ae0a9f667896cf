package archivers

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// Collected contains the files that new machines need.
type Collected struct {
	archive.PKI          // when the files were read, and their digest
	Nodes       []string // whose files were read
	Files       []File
	Tar         []byte // the files, in a directory for each node
}

// CollectPKI reads the files of all nodes that answer.
func CollectPKI(ctx context.Context, f *fleet.Fleet, plane *topology.ControlPlane) (*Collected, error) {
	c := &Collected{PKI: archive.PKI{Time: time.Now().UTC().Truncate(time.Second)}, Files: []File{}}
	answers, errs := nodeapi.All(ctx, f.All, nodeapi.Client.PKI)

	for _, n := range f.Failed {
		f.Say("warning: %s cannot be reached, and its files are not stored: %v", n.Name, n.Err)
	}
	if err := fleet.Unasked(f.Nodes); err != nil {
		f.Say("warning: the files of other nodes are not stored: %v", err)
	}

	var all bytes.Buffer
	out := tar.NewWriter(&all)
	for i, n := range f.All {
		at := slices.IndexFunc(plane.Nodes, func(known topology.Node) bool { return known.Host == n.Name() })
		if errs[i] == nil && (at < 0 || plane.Nodes[at].Report == nil) {
			errs[i] = fleet.ErrSilent
		}
		if errs[i] != nil {
			f.Say("warning: the files of %s are not stored: %v", n.Name(), errs[i])
			continue
		}

		name := plane.Nodes[at].Name
		for _, left := range answers[i].Left {
			f.Say("warning: %s: %s", name, left)
		}
		if err := c.add(out, name, answers[i].Files); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}

	if len(c.Nodes) == 0 {
		return nil, errors.Join(errs...)
	}

	err := out.Close()
	c.Digest = PKIDigest(plane, c.Nodes)
	c.Tar = all.Bytes()
	return c, err
}

// File is a file that one or more nodes have.
type File struct {
	Path  string   `json:"path"`
	For   string   `json:"for"`
	Nodes []string `json:"nodes"` // that have the file
	Alike bool     `json:"alike"` // the file is the same on all of them

	hash [sha256.Size]byte
}

// add copies the files of a node.
func (c *Collected) add(out *tar.Writer, node string, files []byte) error {
	c.Nodes = append(c.Nodes, node)
	for in := tar.NewReader(bytes.NewReader(files)); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		text, err := bounded.Read(in, bounded.PKI)
		if err != nil {
			return err
		}

		c.note(node, "/"+header.Name, header.PAXRecords["comment"], sha256.Sum256(text))
		header.Name = path.Join(node, header.Name)
		header.ModTime = c.Time
		if err := out.WriteHeader(header); err != nil {
			return err
		}
		if _, err := out.Write(text); err != nil {
			return err
		}
	}
}

func (c *Collected) note(node, name, why string, hash [sha256.Size]byte) {
	i := slices.IndexFunc(c.Files, func(f File) bool { return f.Path == name })
	if i < 0 {
		c.Files = append(c.Files, File{Path: name, For: why, Nodes: []string{node}, Alike: true, hash: hash})
		return
	}
	f := &c.Files[i]
	f.Nodes = append(f.Nodes, node)
	f.Alike = f.Alike && f.hash == hash
}
