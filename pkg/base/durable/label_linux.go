package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// labelName is the extended attribute with the SELinux label. It is also copied if SELinux is off, because it
// may be on after the next boot.
const labelName = "security.selinux"

// maxLabel is larger than any label. The kernel's own limit is a page.
const maxLabel = 4096

// labelOf returns the SELinux label of path, or "" if it has none. It follows symbolic links.
func labelOf(path string) (string, error) {
	return readLabel(unix.Getxattr, path)
}

func readLabel(get func(path, name string, dest []byte) (int, error), path string) (string, error) {
	buf := make([]byte, maxLabel)
	n, err := get(path, labelName, buf)
	switch {
	case errors.Is(err, unix.ENODATA), errors.Is(err, unix.ENOTSUP):
		return "", nil
	case err != nil:
		return "", &os.PathError{Op: "read the SELinux label of", Path: path, Err: err}
	}
	return string(buf[:n]), nil
}

// setLabel sets the SELinux label of path, unless path already has it: a new file usually gets the label of
// its directory, and setting a label needs a special permission. It does nothing on a file system without
// labels.
func setLabel(path, label string) error {
	if label == "" {
		return nil
	}
	if now, err := readLabel(unix.Lgetxattr, path); err == nil && now == label {
		return nil
	}
	err := unix.Lsetxattr(path, labelName, []byte(label), 0)
	if err == nil || errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	return &os.PathError{Op: "set the SELinux label of", Path: path, Err: err}
}
