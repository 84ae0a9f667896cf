package nodefix

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// execute runs a program, and adds its output to its error.
func execute(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(out))
	}
	return nil
}

// executePrivileged is like execute, for a program that needs CAP_SYS_ADMIN. A helper pod lacks that, so it lets systemd run the
// program. For this type of unit, systemd-run returns the result of the program.
func executePrivileged(ctx context.Context, program string, args ...string) error {
	if !disk.InPod() {
		return execute(ctx, program, args...)
	}
	path, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	return execute(ctx, "systemd-run", slices.Concat([]string{"--quiet", "--collect", "--no-ask-password", "--service-type=oneshot", "--", path}, args)...)
}
