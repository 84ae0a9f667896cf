// Package nodeserver answers the requests of package nodeapi on a node. The commands below "node" use it for the same work.
package nodeserver

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ErrRole is returned if a command needs a part of the control plane that runs on other hosts.
var ErrRole = errors.New("not possible on this host")

// Server is the node on which this program runs.
type Server struct {
	RootFS   string          // where the node's root file system is mounted; "": at /
	StateDir string          // directory for runs, uploads and logs
	Member   *node.PodMember // nil outside a work pod

	Seen func(*node.Facts) // is called with each result of Look and Diagnose; may be nil

	parsed *staticpod.Cache // the manifests that the current request has parsed; nil outside a request
}

// Node returns the files of the node.
func (s Server) Node() kubeadm.Node { return kubeadm.Node{Root: s.RootFS, Parsed: s.parsed} }

func (s Server) config() node.Config {
	return node.Config{Root: s.Node(), Runs: s.StateDir, Member: s.Member}
}

// Uploads returns the directory for files from workstations.
func (s Server) Uploads() string {
	return filepath.Join(s.StateDir, filepath.Base(transport.Uploads))
}

// Logs returns the directory with the logs of jobs.
func (s Server) Logs() string {
	return filepath.Join(s.StateDir, filepath.Base(transport.Logs))
}

// Agents returns the directories for static pods of jobs on this node.
func (s Server) Agents() agent.PodDirs {
	return agent.PodDirs{Manifests: s.Node().ManifestFolder(), Logs: s.Logs()}
}

// Locate returns where this program finds a path that a workstation has named. A confined helper pod has mounted the uploads, and
// reaches all other files below --rootfs.
func (s Server) Locate(path string) string {
	if s.RootFS == "" || slices.Contains(s.lendingDirs(), filepath.Dir(path)) {
		return path
	}
	return disk.Locate(s.RootFS, path)
}

// withoutRoot returns a text with paths as they are on the node.
func (s Server) withoutRoot(text string) string {
	if root := filepath.Clean(s.RootFS); len(root) > 1 {
		return strings.NewReplacer(root+"/", "/", root, "/").Replace(text)
	}
	return text
}

// AsOnNode returns an error whose text and hint have the paths as they are on the node.
func (s Server) AsOnNode(err error) error {
	if err == nil || s.RootFS == "" {
		return err
	}
	renamed := fmt.Errorf("%s%.0w", s.withoutRoot(fmt.Sprint(err)), err)
	if s.withoutRoot(hint.Of(err)) != hint.Of(err) {
		return hint.New(renamed, "%s", hint.Func(func(t hint.Target) string { return s.withoutRoot(t.Hint(err)) }))
	}
	return renamed
}
