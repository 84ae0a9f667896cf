package disk

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
)

const (
	// PrivateMode has all permissions of the owner, and no others.
	PrivateMode fs.FileMode = 0o700
	// OpenMode has the most permissions that a copied file or directory gets.
	OpenMode fs.FileMode = 0o755
)

// ReportsModes reports whether the modes of an operating system show who can access a file. On Windows, each writable file
// has 0666.
func ReportsModes(goos string) bool { return goos != "windows" }

// Modes are the permissions of a file and of the directories above it.
type Modes struct {
	File fs.FileMode
	Dirs []fs.FileMode // the innermost one first
}

// ModesOf returns the modes of the file with a name below root. They exclude root, which only contains the files.
func ModesOf(root, name string) (Modes, error) {
	return modesOf(root, name, func(_, path string) (string, error) { return filepath.EvalSymlinks(path) })
}

// ModesOnHost is ModesOf for a host whose root directory is root. The targets of absolute symbolic links are paths of that host.
func ModesOnHost(root, name string) (Modes, error) {
	return modesOf(root, name, func(root, path string) (string, error) {
		below, err := filepath.Rel(root, path)
		return Locate(root, "/"+filepath.ToSlash(below)), err
	})
}

// resolver returns a path below root without its symbolic links.
type resolver func(root, path string) (string, error)

func (r resolver) stat(root, path string) (fs.FileInfo, error) {
	target, err := r(root, path)
	if err != nil {
		return nil, err
	}
	return os.Stat(target)
}

func modesOf(root, name string, resolve resolver) (Modes, error) {
	root, err := filepath.Abs(root)
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil {
		return Modes{}, err
	}

	path := filepath.Join(root, name)
	info, err := resolve.stat(root, path)
	if err != nil {
		return Modes{}, err
	}

	m := Modes{File: info.Mode().Perm()}
	if m.Dirs, err = parents(root, path, resolve); err != nil {
		return Modes{}, err
	}

	target, err := resolve(root, path)
	if err != nil {
		return m, err
	}
	if target == path {
		return m, nil
	}

	linked, err := parents(root, target, resolve) // the copy replaces the link, and leaves these directories behind
	m.File &= EffectiveMode(linked) | ^EffectiveMode(m.Dirs)
	return m, err
}

// parents returns the modes of the directories above path that do not contain root. A directory counts as private if its
// mode is unknown. A file system without modes reports that all users can write.
func parents(root, path string, resolve resolver) (modes []fs.FileMode, _ error) {
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if Inside(root, dir) {
			break
		}

		info, err := resolve.stat(root, dir)
		if err != nil {
			return nil, err
		}
		mode := info.Mode().Perm()
		if !ReportsModes(runtime.GOOS) || mode&0o002 != 0 {
			mode = PrivateMode
		}
		modes = append(modes, ModeForDir(mode))
	}
	return modes, nil
}

// EffectiveMode returns the permissions of a file that have an effect below directories with these modes.
func EffectiveMode(dirs []fs.FileMode) fs.FileMode {
	reach := fs.ModePerm
	for _, mode := range dirs {
		if mode&0o010 == 0 {
			reach &^= 0o070
		}
		if mode&0o001 == 0 {
			reach &^= 0o007
		}
	}
	return reach
}

// ModeForDir returns the mode for the copy of a directory.
func ModeForDir(mode fs.FileMode) fs.FileMode { return mode&OpenMode | PrivateMode }

// keys matches private keys, also in a kubeconfig, and the API server's encryption configuration.
var keys = regexp.MustCompile(`PRIVATE KEY|client-key-data|EncryptionConfig`)

// ModeForFile returns the mode for the copy of a file. Only its owner can change it, or read keys in it. The mode has no
// permissions beyond limit, unless the file only contains certificates and public keys.
func ModeForFile(mode, limit fs.FileMode, text []byte) fs.FileMode {
	switch {
	case keys.Match(text):
		return 0o600
	case isPublic(text):
		return mode & OpenMode
	}
	return mode & OpenMode & limit
}

func isPublic(text []byte) bool {
	for bytes.HasPrefix(text, []byte("-----BEGIN ")) {
		block, rest := pem.Decode(text)
		if block == nil || !slices.Contains([]string{"CERTIFICATE", "PUBLIC KEY"}, block.Type) {
			return false
		}
		text = bytes.TrimSpace(rest)
	}
	return len(text) == 0
}

// dirsRecord is the PAX record with Modes.Dirs as JSON. Released programs cannot read a tar with entries for directories.
const dirsRecord = "ETCDRESTORE.directories"

// Header returns the tar header of a file with these modes.
func (m Modes) Header(name string, size int) *tar.Header {
	h := &tar.Header{
		Name: name, Mode: int64(m.File), Size: int64(size),
		Typeflag: tar.TypeReg, Format: tar.FormatPAX, PAXRecords: map[string]string{},
	}
	if EffectiveMode(m.Dirs) != fs.ModePerm {
		text, _ := json.Marshal(m.Dirs) // numbers cause no error
		h.PAXRecords[dirsRecord] = string(text)
	}
	return h
}

// ModesInHeader returns the modes in a tar header. Dirs is empty if no directory is known to have protected the file.
func ModesInHeader(h *tar.Header) (Modes, error) {
	m := Modes{File: h.FileInfo().Mode().Perm()}
	if text, found := h.PAXRecords[dirsRecord]; found {
		if err := json.Unmarshal([]byte(text), &m.Dirs); err != nil {
			return Modes{}, fmt.Errorf("read the modes of the directories above %s: %w", h.Name, err)
		}
	}
	return m, nil
}
