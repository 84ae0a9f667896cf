package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Mount is a file system that is configured for a directory of the node.
type Mount struct {
	Path    string // the mount point on the node
	Source  string // device, network path or directory; "" if it is not configured
	From    string // where it is configured: /etc/fstab, a systemd unit, zfs, or a symbolic link to Path
	Command string // mounts it; "" for a link whose target is not in any configuration
	Manual  bool   // it is not mounted at boot
	Unknown string // the error if it cannot be determined whether it is mounted, or else ""

	bind bool // it is a bind mount: Source is a directory and shares its device
}

// String describes the problem.
func (m Mount) String() string {
	switch {
	case m.Unknown != "":
		return fmt.Sprintf("it is not known whether a disk is mounted at %s: %s: %s", m.Path, m.From, m.Unknown)
	case m.Command == "":
		return fmt.Sprintf("%s leads to %s, which does not exist", m.From, m.Path)
	}
	return fmt.Sprintf("%s is not mounted, although %s lists it", m.Path, m.From)
}

// ErrNotMounted is returned if the file system for a directory is not mounted.
var ErrNotMounted = errors.New("a disk is not mounted")

// CheckMounts returns ErrNotMounted if one of the paths needs a mount that is missing. Files that are written there
// would be hidden as soon as the file system is mounted.
func CheckMounts(ctx context.Context, root string, paths ...string) error {
	return errorOf(MissingMounts(ctx, root, paths...))
}

// CheckOwnMounts is CheckMounts for a path of this process, even in a container. Entries of any type in fstab count.
func CheckOwnMounts(ctx context.Context, root, dir string) error {
	h := host{root: root, anyType: true}
	paths := []string{dir}
	entries, _ := h.fstab() // an unknown state is not an error
	mounted, _ := ParseMountinfo(Mountinfo)
	target := last(h.resolve(dir))
	for _, m := range entries {
		// fstab may name a link to the mount point. Mounted paths are not resolved, because their server may hang.
		if !slices.Contains(mounted, m.Path) && notation.Inside(target, last(h.resolve(m.Path))) {
			paths = append(paths, m.Path)
		}
	}
	return errorOf(h.allMissing(ctx, paths))
}

// errorOf returns ErrNotMounted for the first mount that is known to be missing, or nil.
func errorOf(all []Mount) error {
	missing := slices.DeleteFunc(all, func(m Mount) bool { return m.Unknown != "" })
	if len(missing) == 0 {
		return nil
	}
	m := missing[0]
	err := fmt.Errorf("%w: %s", ErrNotMounted, m)
	if m.Command == "" {
		return hint.New(err, "mount the disk with that directory; if the disk is permanently lost, remove the link: %s", hint.Path(m.From))
	}
	return hint.New(err, "if that disk is permanently lost, remove it from %s; otherwise mount it: %s", m.From, m.Command)
}

// MissingMounts returns the missing mounts that these paths need, in the order in which they must be mounted. It
// also returns the mounts whose state is unknown.
func MissingMounts(ctx context.Context, root string, paths ...string) []Mount {
	return host{root: rootOf(root)}.allMissing(ctx, paths)
}

func (h host) allMissing(ctx context.Context, paths []string) (missing []Mount) {
	configured, unread := h.configured(ctx)
	for _, p := range paths {
		if !path.IsAbs(p) {
			continue
		}

		found := h.missing(configured, path.Clean(p), nil)
		if target := h.dangling(p); target != "" && len(found) == 0 {
			found = []Mount{{Path: target, From: p}}
		}
		for _, m := range unread {
			m.Path = p
			found = append(found, m)
		}

		for _, m := range found {
			listed := slices.ContainsFunc(missing, func(known Mount) bool {
				sameUnreadSource := m.Unknown != "" && known.From == m.From
				return known.Path == m.Path || sameUnreadSource
			})
			if !listed {
				missing = append(missing, m)
			}
		}
	}
	return missing
}

// initRoot is the root directory of process 1.
const initRoot = "/proc/1/root"

// host is the file system of the node.
type host struct {
	root    string
	anyType bool // entries in fstab also count if their files do not survive a reboot
}

// rootOf returns the root directory of the node. A container has other mounts than the node. If it can see
// the processes of its host, rootOf returns the root directory of process 1.
func rootOf(root string) string {
	if root != "" {
		return root
	}
	if _, err := os.Stat(initRoot + "/etc"); err == nil {
		return initRoot
	}
	return ""
}

func (h host) local(p string) string { return filepath.Join(h.root, "/", p) }

// missing returns the configured mounts that path p needs and that are not mounted. A bind mount also needs
// the mounts of its source. seen contains the paths that were already checked, because bind mounts can form
// a cycle.
func (h host) missing(configured []Mount, p string, seen []string) (all []Mount) {
	if slices.Contains(seen, p) {
		return nil
	}
	seen = append(seen, p)

	forms := h.resolve(p)
	for _, m := range configured {
		needed := func(form string) bool {
			return notation.Inside(form, m.Path) || notation.Inside(m.Path, path.Join(form, "member"))
		}
		if !slices.ContainsFunc(forms, needed) {
			continue
		}

		if path.IsAbs(m.Source) && !notation.Inside(m.Source, "/dev") { // the source of a bind mount, or an image file
			all = append(all, h.missing(configured, path.Clean(m.Source), seen)...)
		}

		mounted, err := isMounted(h.local(last(h.resolve(m.Path))), m.bind)
		if err != nil {
			m.Unknown = err.Error()
		}
		if !mounted {
			all = append(all, m)
		}
	}

	slices.SortStableFunc(all, func(a, b Mount) int { // an outer mount comes before the mounts inside it
		switch {
		case a.Path != b.Path && notation.Inside(b.Path, a.Path):
			return -1
		case a.Path != b.Path && notation.Inside(a.Path, b.Path):
			return 1
		}
		return 0
	})
	return all
}

func (h host) resolve(p string) []string { return LinkForms(h.root, p) }

// dangling returns the target of the last symbolic link in a path if it does not exist, or else "".
func (h host) dangling(p string) string {
	forms := h.resolve(p)
	if len(forms) == 1 {
		return ""
	}
	_, target := followLink(h.root, forms[len(forms)-2])
	if _, err := os.Lstat(h.local(target)); errors.Is(err, fs.ErrNotExist) && !h.hides(target) {
		return target
	}
	return ""
}

// hides reports whether the root directory belongs to a confined pod that cannot see a path.
func (h host) hides(p string) bool {
	root, rootErr := os.Stat(h.local("/"))
	own, ownErr := os.Stat("/")
	return rootErr == nil && ownErr == nil && os.SameFile(root, own) && IsHidden(p)
}

func last(all []string) string { return all[len(all)-1] }

// kept reports whether the files on a file system of this type survive a reboot.
func kept(kind string) bool {
	return !slices.Contains([]string{"swap", "tmpfs", "ramfs", "proc", "sysfs", "devpts", "cgroup2", "none"}, kind)
}

// mount returns the command that mounts a directory listed in /etc/fstab.
func mount(dir string) string { return "mount " + hint.Path(dir) }
