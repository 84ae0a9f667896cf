package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// release has the programs that were built for a version of Kubernetes.
type release struct {
	version string // v1.37.2
	kubeadm string
	joined  string // path of the program in the directory joined
}

// build builds the programs in the cache directory, if they have changed. The linker sets the version that kubeadm
// reports.
func build(ctx context.Context, root, module string) (*release, error) {
	module = filepath.Join(root, filepath.FromSlash(module))
	joined := filepath.Join(root, "test", "tools", "kubeadm", "joined", "joined.go")
	out, err := run(ctx, module, nil, "go", "list", "-m", "-f", "{{.Version}}", "k8s.io/kubernetes")
	if err != nil {
		return nil, err
	}
	version := strings.TrimSpace(string(out))
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(cmp.Or(os.Getenv("ETCD_RESTORE_CACHE"), filepath.Join(cache, "etcd-restore")), "kubeadm", version)
	minor, _, _ := strings.Cut(strings.TrimPrefix(version, "v1."), ".")
	const versionPackage = "k8s.io/component-base/version"
	flags := fmt.Sprintf("-s -w -X %[1]s.gitVersion=%[2]s -X %[1]s.gitMajor=1 -X %[1]s.gitMinor=%[3]s -X %[1]s.gitTreeState=clean", versionPackage, version, minor)
	for _, program := range []string{"k8s.io/kubernetes/cmd/kubeadm", joined} {
		if _, err := run(ctx, module, []string{"CGO_ENABLED=0", "GOWORK=off"}, "go", "build", "-trimpath", "-ldflags", flags, "-o", dir+"/", program); err != nil {
			return nil, err
		}
	}
	return &release{version, filepath.Join(dir, "kubeadm"), filepath.Join(dir, "joined")}, nil
}

// run runs a program in a directory and returns its standard output. The error has its error output.
func run(ctx context.Context, dir string, env []string, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	cmd.WaitDelay = time.Second
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, stderr.String())
	}
	return out, nil
}
