package kubeadm

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const program = "kubeadm"

// InitPhase runs one phase of "kubeadm init" with a configuration file.
func InitPhase(ctx context.Context, config string, phase ...string) error {
	_, err := Run(ctx, slices.Concat([]string{"init", "phase"}, phase, []string{"--config", config})...)
	return err
}

// Run runs kubeadm and returns its standard output. kubeadm only connects to the cluster, so it gets no proxy: the
// exceptions in NO_PROXY rarely contain a new machine. Commands that write pods keep the variables, because kubeadm copies
// them into these pods.
func Run(ctx context.Context, args ...string) (string, error) {
	writesPods := slices.ContainsFunc(args, func(word string) bool { return word == "join" || word == "control-plane" || word == "addon" })
	if writesPods {
		return runWith(ctx, program, nil, args...)
	}
	return runWith(ctx, program, []string{"NO_PROXY=*"}, args...)
}

// runWith is Run with the path of kubeadm, and additional environment variables.
func runWith(ctx context.Context, kubeadm string, variables []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, kubeadm, args...)
	cmd.Env = append(cmd.Environ(), variables...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second

	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	err := cmd.Run()
	switch {
	case err == nil:
		return stdout.String(), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case stderr.Len() == 0:
		return "", fmt.Errorf("kubeadm %s: %w", strings.Join(args, " "), err)
	}
	return "", fmt.Errorf("kubeadm %s: %w: %s", strings.Join(args, " "), err, FailureReason(stderr.String()))
}

// FailureReason returns kubeadm's error output in one line, without warnings.
func FailureReason(output string) string {
	var lines []string
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		klogWarning := strings.HasPrefix(line, "W") && strings.Contains(line, "]")
		warning := klogWarning || strings.Contains(line, "[WARNING")
		if line == "" || warning || strings.HasPrefix(line, "To see the stack trace") {
			continue
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, " ")
}
