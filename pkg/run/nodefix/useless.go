package nodefix

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// This file keeps a later recover from offering an action that has just failed to help. The record ends with anything that may
// have removed the cause: a reboot, a change of the node's settings, or time.

const (
	// uselessFile lists these actions. A reboot empties its directory.
	uselessFile = "/run/etcd-restore-useless.json"
	// uselessFor is how long the list counts.
	uselessFor = 15 * time.Minute
)

// attempt is an action for a thing in a certain state.
type attempt struct{ Does, State string }

// NoteUseless records tasks that were tried, and have not helped.
func (n *Node) NoteUseless(ctx context.Context, tasks []Task) error {
	useless, _ := n.useless()
	for _, t := range tasks {
		if p, err := n.plan(ctx, t); err == nil { // otherwise the node refuses it anyway
			useless = append(useless, attempt{p.Does, p.State})
		}
	}

	text, err := json.Marshal(useless)
	if err != nil {
		return err
	}
	return os.WriteFile(n.Host.Path(uselessFile), text, 0o600)
}

// checkUseless returns an error if a plan has just failed to help.
func (n *Node) checkUseless(p *Plan) error {
	useless, since := n.useless()
	if !slices.Contains(useless, attempt{p.Does, p.State}) {
		return nil
	}
	err := fmt.Errorf("%w: it has not helped at %s, and no setting has changed since then", ErrRefused, since.UTC().Format("15:04 MST"))
	return hint.New(err, "if you have removed the cause, delete %s on that node", uselessFile)
}

// useless returns the attempts that still count, and the time of the last one. It returns none if it cannot read them.
func (n *Node) useless() (all []attempt, since time.Time) {
	path := n.Host.Path(uselessFile)
	info, err := os.Stat(path)
	if err != nil {
		return nil, since
	}

	since = info.ModTime()
	if age := time.Since(since); age < 0 || age > uselessFor || n.mayHaveNewSettings(since) {
		return nil, since
	}
	text, err := bounded.ReadFile(path, bounded.File)
	if err != nil || json.Unmarshal(text, &all) != nil {
		return nil, since
	}
	return all, since
}

// mayHaveNewSettings reports whether a file in /etc or a setting of the kubelet has changed after a time, or cannot be inspected.
func (n *Node) mayHaveNewSettings(since time.Time) bool {
	kubelet := n.Setup.OrDefault().Kubelet
	changed := false
	for _, root := range append([]string{"/etc", n.Manifests.Path, kubelet.CertDir}, kubelet.Files...) {
		_ = filepath.WalkDir(n.Host.Path(root), func(path string, _ fs.DirEntry, walkErr error) error { // the function returns no error
			info, err := os.Lstat(path)
			if os.IsNotExist(err) {
				return nil
			}
			changed = changed || walkErr != nil || err != nil || disk.Changed(info).After(since)
			return nil
		})
	}
	return changed
}
