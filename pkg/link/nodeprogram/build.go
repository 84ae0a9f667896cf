// Package nodeprogram finds the build of this program for the processor of a node, among the files of the workstation.
package nodeprogram

import (
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Name is the name of the program's file.
const Name = "kubectl-etcd_restore"

// ErrUnusable is returned if this program cannot be used on a node.
var ErrUnusable = errors.New("the program cannot be used on the node")

// Build is the file of a program for Linux.
type Build struct {
	File    string // local path
	Size    int64  // bytes
	SHA256  string // hex
	Machine string // as printed by uname -m
	Dynamic bool   // it needs shared libraries
	Package string // import path of its main package; "" if Go has not built it
	Version string // of its module

	mu      sync.Mutex
	streams map[Encoding][]byte
}

// Open reads a program.
func Open(file string) (*Build, error) {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() { // opening a pipe would wait
		return nil, wrongFile(fmt.Errorf("%s is not a regular file", file))
	}

	f, err := os.Open(file)
	if err != nil {
		return nil, wrongFile(err)
	}
	defer f.Close()

	program, err := elf.NewFile(f)
	if err != nil {
		return nil, wrongFile(fmt.Errorf("%s is not a program for Linux, or is incomplete", file))
	}

	b := &Build{File: file, Machine: machineOf(program), streams: map[Encoding][]byte{}}
	hash := sha256.New()
	if b.Size, err = io.Copy(hash, f); err != nil {
		return nil, wrongFile(err)
	}
	b.SHA256 = hex.EncodeToString(hash.Sum(nil))

	b.Dynamic = slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	b.Package, b.Version = originOf(program)
	return b, nil
}

func wrongFile(err error) error {
	return hint.New(fmt.Errorf("%w: %w", ErrUnusable, err), "give %s for Linux, from the release of the same version: --node-program FILE", Name)
}

// origin matches the first lines of "go version -m". Package debug/buildinfo would link readers for four more formats.
var origin = regexp.MustCompile(`path\t([!-~]+)\n(?:mod\t[!-~]+\t([!-~]+))?`)

func originOf(program *elf.File) (pkg, version string) {
	section := program.Section(".go.buildinfo")
	if section == nil {
		return "", ""
	}
	text, _ := io.ReadAll(io.LimitReader(section.Open(), 4<<10)) // a damaged section does not match
	if m := origin.FindSubmatch(text); m != nil {
		return string(m[1]), string(m[2])
	}
	return "", ""
}
