//go:build stores

package stores

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// packages pins the versions of the servers. Their programs are linked statically, and need no other package.
var packages = []string{"seaweedfs==4.18", "minio-server==2025.01.20.14.49.07", "rclone==1.73.3"}

// asCommand is an environment variable. If it is set, this test binary runs as etcdctl-snapshot-x.
const asCommand = "ETCD_RESTORE_TEST_AS_COMMAND"

// programs is the directory with the programs of the servers.
var programs string

func TestMain(m *testing.M) {
	ctx := context.Background()
	if os.Getenv(asCommand) != "" {
		os.Exit(snapshotx.Run(ctx, snapshotx.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
	}
	dir, err := install(ctx)
	if err == nil {
		_, err = etcdtest.Build(ctx, etcdtest.V37) // while there still is a network
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "install the servers:", err)
		os.Exit(1)
	}
	programs = filepath.Join(dir, "bin")
	kit.OwnNetwork() // so that no server can check for updates or send statistics
	os.Exit(m.Run())
}

// install installs the packages if they are not in the cache, and returns their directory.
func install(ctx context.Context) (string, error) {
	cache, err := etcdtest.CacheDir()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(strings.Join(packages, " ")))
	dir := filepath.Join(cache, fmt.Sprintf("stores-%x", sum[:8]))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	manager, err := packageManager()
	if err != nil {
		return "", err
	}
	partial := fmt.Sprintf("%s.%d", dir, os.Getpid())
	defer os.RemoveAll(partial)
	args := append([]string{"create", "--yes", "--quiet", "--prefix", partial, "--override-channels", "--channel", "conda-forge", "--no-deps"}, packages...)
	cmd := exec.CommandContext(ctx, manager, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	if err := os.Rename(partial, dir); err != nil && !errors.Is(err, os.ErrExist) { // another process may have been faster
		return "", err
	}
	return dir, nil
}

// packageManager returns the path of a program that installs packages from conda-forge.
func packageManager() (string, error) {
	for _, name := range []string{"micromamba", "mamba", "conda"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("they are packages of conda-forge: install micromamba, mamba or conda")
}
