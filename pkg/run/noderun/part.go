package noderun

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Mode is the way in which etcd gets the new data directory.
type Mode string

// The modes.
const (
	ModeManifest Mode = "manifest" // etcd's manifest is changed to use the new directory
	ModeSwap     Mode = "swap"     // the old and the new directory exchange their names
)

// Part is the part of a plan for one node. All paths are paths on the node.
type Part struct {
	Member    string           `json:"member"` // or the name of the host, if it runs no etcd
	Mode      Mode             `json:"mode"`
	Why       string           `json:"why,omitempty"` // why this mode was chosen, if it is not the default and was not requested
	OldData   string           `json:"oldDataDir"`
	NewData   string           `json:"newDataDir"`
	OldWAL    string           `json:"oldWALDir,omitempty"` // if the log is not in the data directory
	NewWAL    string           `json:"newWALDir,omitempty"`
	Folder    string           `json:"manifestFolder"`
	Parked    string           `json:"parkedManifests"` // directory for disabled manifests
	Manifests []Manifest       `json:"manifests"`
	Edits     []staticpod.Edit `json:"edits"` // to etcd's manifest
	Served    Served           `json:"served"`
	Stopped   Stopped          `json:"stopped,omitzero"`

	Replacements []Replacement `json:"replacements,omitempty"` // of manifests, if the version of the control plane changes

	Foreign []barrier.Move `json:"foreignFiles,omitempty"` // files that are not etcd's, and move aside
}

// Empty reports whether the part is not filled in yet.
func (p *Part) Empty() bool {
	hasPaths := p.OldData != "" || p.NewData != "" || p.Folder != ""
	return p.Member == "" && !hasPaths && len(p.Manifests) == 0
}

// DataDir returns the data directory that etcd uses after the cutover.
func (p *Part) DataDir() string {
	if p.Mode == ModeSwap {
		return p.OldData
	}
	return p.NewData
}

// WALDir returns the directory of the WAL that etcd uses after the cutover, or "" if the WAL is in DataDir.
func (p *Part) WALDir() string {
	if p.Mode == ModeSwap {
		return p.OldWAL
	}
	return p.NewWAL
}

// Manifest describes a manifest of the control plane at the time of the plan.
type Manifest struct {
	Component string `json:"component"`
	File      string `json:"file"`
	Namespace string `json:"namespace"`
	Pod       string `json:"pod"`
	Container string `json:"container,omitempty"` // name of its container, if it differs from Component
	SHA256    string `json:"sha256"`
}

// Served records which servers were ready when the plan was made. A rollback does not wait for other
// servers.
type Served struct {
	Etcd bool `json:"etcd"`
	API  bool `json:"api"`
}

// Differences describes the changes on a node since the part was made. It ignores Served and Stopped, because a
// rollback starts the servers that were ready when the run began.
func (p *Part) Differences(now *Part) (changed []string) {
	for _, fact := range []struct{ name, was, is string }{
		{"the data directory", p.OldData, now.OldData},
		{"the WAL directory", p.OldWAL, now.OldWAL},
		{"the new data directory", p.NewData, now.NewData},
		{"the new WAL directory", p.NewWAL, now.NewWAL},
		{"the manifest directory", p.Folder, now.Folder},
		{"the directory for disabled manifests", p.Parked, now.Parked},
	} {
		if fact.was != fact.is {
			changed = append(changed, fmt.Sprintf("%s is now %q instead of %q", fact.name, fact.is, fact.was))
		}
	}

	for _, is := range now.Manifests {
		i := slices.IndexFunc(p.Manifests, func(was Manifest) bool { return was.Component == is.Component })
		switch {
		case i < 0:
			changed = append(changed, fmt.Sprintf("the plan contains no manifest of %s", is.Component))
		case p.Manifests[i] != is:
			changed = append(changed, fmt.Sprintf("the manifest %s has changed", is.File))
		}
	}

	// A backup job may add files at any time, so only the first ones are a change.
	if now.Mode == ModeManifest && len(p.Foreign) == 0 && len(now.Foreign) > 0 {
		m := now.Foreign[0]
		changed = append(changed, fmt.Sprintf("%s in %s would move aside", notation.Some(m.Names, 3), m.From))
	}
	if len(changed) == 0 && !slices.Equal(p.Edits, now.Edits) {
		changed = append(changed, "etcd's manifest would be edited differently")
	}
	return changed
}

// Digest returns the SHA-256 digest of a text in hexadecimal.
func Digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// IsThere reports whether a path exists. It returns true if that cannot be determined.
func IsThere(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// ClusterOfLog returns the cluster ID, in hexadecimal, from the beginning of the log in dir.
func ClusterOfLog(dir string) (string, error) {
	r, err := datadir.NewReader(dir)
	if err != nil {
		return "", err
	}
	defer r.Close()

	for {
		record, err := r.Next()
		if err != nil {
			return "", fmt.Errorf("find the cluster of the WAL in %s: %w", dir, err)
		}
		if record.Metadata != nil {
			return fmt.Sprintf("%x", record.Metadata.ClusterID), nil
		}
	}
}
