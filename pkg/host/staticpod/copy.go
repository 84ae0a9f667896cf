package staticpod

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// ReadCopy reads a manifest outside the kubelet's directory. The file must belong to a user, and no other user may write it,
// because a static pod has all rights on its node.
func ReadCopy(path string, uid int) File {
	f := File{Name: filepath.Base(path), Path: path}
	var info fs.FileInfo
	if f.Manifest, info, f.Err = new(Cache).readFile(path); f.Err != nil {
		return f
	}

	if f.Err = CheckOwner(info, uid); f.Err != nil {
		f.Manifest = nil
	}
	f.Changed = disk.Changed(info)
	return f
}

// CheckOwner returns an error unless a file belongs to a user, and no other user may write it.
func CheckOwner(info fs.FileInfo, uid int) error {
	if owner, _ := durable.IDs(info); owner != uid || info.Mode().Perm()&0o022 != 0 {
		return errors.New("another user can write it")
	}
	return nil
}

// IsPod reports whether the file contains kubeadm's pod of a component.
func (f File) IsPod(component string) bool {
	return f.Manifest != nil && f.Manifest.Pod.Name == component && f.Manifest.Pod.is(component)
}

// IsMovable reports whether it is known that the file can leave the directory: it is not meant as a manifest, it is an exact
// copy, or the other file with its pod is kubeadm's.
func (f Finding) IsMovable() bool {
	isKubeadms := func(component string) bool { return f.Other == component+".yaml" }
	switch f.Problem {
	case ProblemMalformed:
		return f.Idle
	case ProblemDuplicate:
		return f.Idle || slices.ContainsFunc(nodesetup.Components(), isKubeadms)
	}
	return false
}
