package controlplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// Where reports whether the manifest of a pod is in the kubelet's directory (enabled). It returns
// ErrManifest if the manifest is neither there nor in n.Parked, or in both.
func (n *Node) Where(p Pod) (in bool, err error) {
	in, err = exists(n.in(p))
	if err != nil {
		return false, err
	}

	out, err := exists(n.out(p))
	switch {
	case err != nil:
		return false, err
	case in && out:
		return false, hint.New(fmt.Errorf("%w: %s exists again, although it was moved to %s", ErrManifest, n.in(p), n.out(p)),
			"compare the two files, and move the wrong one to another directory: diff %s %s", hint.Path(n.in(p)), hint.Path(n.out(p)))
	case !in && !out:
		return false, fmt.Errorf("%w: neither %s nor %s exists", ErrManifest, n.in(p), n.out(p))
	}
	return in, nil
}

// TakeOut disables pods: it moves their manifests out of the kubelet's directory, in this order. It renames
// files within one mount, so that the kubelet never reads an incomplete file. Pods that are disabled
// already stay disabled. TakeOut does not stop the pods: Halt does.
func (n *Node) TakeOut(pods ...Pod) error {
	if err := n.makeParked(); err != nil {
		return err
	}

	for _, p := range pods {
		in, err := n.locate(p)
		if err != nil {
			return err
		}
		if in {
			if err := n.FS.Rename(n.in(p), n.out(p)); err != nil {
				return fmt.Errorf("move the manifest of %s out of the kubelet's directory: %w", p.Component, err)
			}
		}
	}

	return n.FS.SyncDir(n.Folder) // one sync at the end is enough: without the first manifest, no client is served
}

// TakeOutOf is like TakeOut, for a pod whose earlier manifest was disabled through old. Configuration
// management may have restored a copy of that earlier manifest in the kubelet's directory, while the
// current one is in n.Parked.
func (n *Node) TakeOutOf(old *Node, p Pod) error {
	if _, err := n.Where(p); errors.Is(err, ErrManifest) {
		if err := old.removeCopy(p); err != nil {
			return err
		}
	}
	return n.TakeOut(p)
}

// locate is like Where, but first removes an identical copy from the kubelet's directory.
func (n *Node) locate(p Pod) (in bool, err error) {
	if err := n.removeCopy(p); err != nil {
		return false, err
	}
	return n.Where(p)
}

// removeCopy removes the manifest of a pod from the kubelet's directory if the disabled manifest is
// identical, byte for byte. Configuration management restores such copies.
func (n *Node) removeCopy(p Pod) error {
	out, err := bounded.ReadFile(n.out(p), bounded.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	in, err := bounded.ReadFile(n.in(p), bounded.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if !bytes.Equal(in, out) {
		return nil
	}
	return errors.Join(n.FS.RemoveAll(n.in(p)), n.FS.SyncDir(n.Folder))
}

// PutIn enables a pod: it moves the manifest back into the kubelet's directory. A pod that is enabled
// already stays enabled.
func (n *Node) PutIn(p Pod) error {
	in, err := n.locate(p)
	if err != nil {
		return err
	}
	if in {
		return nil
	}

	err = n.FS.Rename(n.out(p), n.in(p))
	if err == nil {
		err = n.FS.SyncDir(n.Parked)
	}
	if err != nil {
		return fmt.Errorf("move the manifest of %s into the kubelet's directory: %w", p.Component, err)
	}
	return nil
}

// Write writes a new manifest, which PutIn will move into the kubelet's directory. The file gets the owner
// and the permissions of the pod's manifest in from, enabled or not.
func (n *Node) Write(p Pod, text []byte, from *Node) error {
	like := from.out(p)
	info, err := os.Stat(like)
	if errors.Is(err, fs.ErrNotExist) {
		like = from.in(p)
		info, err = os.Stat(like)
	}
	if err != nil {
		return err
	}

	files := n.FS
	if files.Owner, err = durable.OwnerOf(like); err != nil {
		return err
	}

	if err := n.FS.RemoveAll(n.out(p)); err != nil { // an interrupted run may have left a part of it
		return err
	}
	if err := n.FS.Mkdir(n.Parked); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	if err := files.WriteFile(n.out(p), text); err != nil {
		return err
	}
	if err := files.Chmod(n.out(p), info.Mode().Perm()); err != nil {
		return err
	}
	return errors.Join(files.SyncDir(n.Parked), files.SyncDir(filepath.Dir(n.Parked)))
}

func (n *Node) makeParked() error {
	var missing []string
	for dir := n.Parked; ; dir = filepath.Dir(dir) {
		there, err := exists(dir)
		if err != nil {
			return err
		}
		if there {
			break
		}
		missing = append([]string{dir}, missing...)
	}

	for _, dir := range missing {
		if err := n.FS.Mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("create a directory for the manifests: %w", err)
		}
		if err := n.FS.SyncDir(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// folders contains the names of the directories that the kubelet has created for static pods. Static pods
// are identified by a hash. It contains no dashes, unlike the UIDs that an API server assigns.
type folders map[string]bool

func (n *Node) folders() (folders, error) {
	entries, err := os.ReadDir(n.podDirs())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	static := folders{}
	for _, e := range entries {
		if !strings.Contains(e.Name(), "-") {
			static[e.Name()] = true
		}
	}
	return static, nil
}

// held returns the names of the directories of pods that the kubelet has not finished with.
func (n *Node) held(ctx context.Context, pods []Pod) ([]string, error) {
	static, err := n.folders()
	if err != nil {
		return nil, err
	}

	all, _ := n.Runtime.Pods(ctx, cri.Filter{Static: true}) // if the runtime does not answer, no directory is excluded
	for _, r := range all {
		if !slices.ContainsFunc(pods, func(p Pod) bool { return n.has(p, r) }) {
			delete(static, r.UID)
		}
	}

	var held []string
	for name := range static {
		for _, p := range pods {
			if there, _ := exists(filepath.Join(n.podDirs(), name, "containers", p.container())); there {
				held = append(held, name)
			}
		}
	}
	return held, nil
}

// atWork reports whether the kubelet is starting a static pod whose directory is not in before. The kubelet
// creates the pod's directory, then the sandbox, then the container's directory (kubelet.go, SyncPod). Only
// the container's directory shows which pod it is, so until it exists, any new pod counts.
func (n *Node) atWork(before folders) (bool, error) {
	static, err := n.folders()
	if err != nil {
		return false, err
	}

	for name := range static {
		if before[name] {
			continue
		}

		containers, err := os.ReadDir(filepath.Join(n.podDirs(), name, "containers"))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
		if len(containers) == 0 {
			return true, nil
		}
	}
	return false, nil
}
