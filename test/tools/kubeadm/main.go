// Command kubeadm updates testdata: what kubeadm of each minor version generates from the configurations
// in config. It uses the versions of the lab.
//
// Most of the files are equal. So testdata has all files only for the plain configuration and the newest
// version. All others are stored as patches.
//
// A dry run of kubeadm needs neither a cluster nor root, and changes nothing on the machine. It cannot
// generate the manifest of a member that joins others, because it would ask them for their
// names. The program joined calls the same function of kubeadm with given names.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// timeout is for all versions. Building kubeadm takes most of the time.
const timeout = 2 * time.Hour

func main() {
	at := flag.String("root", ".", "directory of the module")
	flag.Parse()
	root, err := filepath.Abs(*at)
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubeadm:", err)
		os.Exit(1)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, m := range slices.Backward(minors()) { // the patches of the others depend on the files of the newest one
		if flag.NArg() > 0 && flag.Arg(0) != string(m) {
			continue
		}
		if err := m.write(ctx, root); err != nil {
			fmt.Fprintln(os.Stderr, "kubeadm", string(m)+":", err)
			os.Exit(1)
		}
	}
}

// minor is a minor version of Kubernetes. The lab's modules have the patch version.
type minor string

func minors() []minor { return []minor{"v1.34", "v1.35", "v1.36", "v1.37"} }

// write updates the files of a minor version in testdata.
func (m minor) write(ctx context.Context, root string) error {
	temp, err := os.MkdirTemp("", "kubeadm-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	r, err := build(ctx, root, "test/lab/kubernetes/"+string(m))
	if err != nil {
		return err
	}
	for _, shape := range m.shapes() {
		config, err := os.ReadFile(filepath.Join(root, "test", "tools", "kubeadm", "config", shape+".yaml"))
		if err != nil {
			return err
		}
		config = bytes.ReplaceAll(config, []byte("@PATCHES@"), []byte(filepath.Join(root, "test", "tools", "kubeadm", "config", "patches")))
		out := filepath.Join(temp, "written", shape)
		if err := r.writeShape(ctx, temp, out, config); err != nil {
			return fmt.Errorf("%s: %w", shape, err)
		}
		if err := m.keep(ctx, filepath.Join(root, "test", "tools", "kubeadm", "testdata"), shape, out); err != nil {
			return err
		}
	}
	return nil
}

// complete is the configuration for which testdata has all files of the newest version.
const complete = "plain"

// keep stores the files for a configuration, or a patch.
func (m minor) keep(ctx context.Context, testdata, shape, written string) error {
	base := filepath.Join(testdata, complete)
	if all := minors(); m == all[len(all)-1] && shape == complete {
		return errors.Join(os.RemoveAll(base), os.CopyFS(base, os.DirFS(written)))
	}
	sides, err := os.MkdirTemp("", "kubeadm-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(sides)
	if err := errors.Join(os.CopyFS(filepath.Join(sides, "a"), os.DirFS(base)), os.CopyFS(filepath.Join(sides, "b"), os.DirFS(written))); err != nil {
		return err
	}
	const differ = "git diff --no-index --no-prefix --no-color --no-ext-diff --unified=0 a b || [ $? = 1 ]"
	patch, err := run(ctx, sides, nil, "sh", "-c", differ)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(testdata, string(m)+"-"+shape+".patch"), patch, 0o644)
}

// shapes returns the configurations for a minor version. Only the newest version has those in which patches or flags
// determine etcd's data directory: all versions treat them in the same way.
func (m minor) shapes() []string {
	shapes := []string{complete, "custom", "ipv6"}
	if all := minors(); m == all[len(all)-1] {
		shapes = append(shapes, pinned()...)
	}
	return shapes
}

// pinned returns the configurations in which patches or flags determine etcd's data directory.
func pinned() []string { return []string{"patched", "flags"} }
