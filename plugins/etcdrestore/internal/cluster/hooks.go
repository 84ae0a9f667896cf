package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
)

// hookTimeout is the time limit for a hook.
const hookTimeout = 5 * time.Minute

// hook is a command of the user that runs before or after a phase.
type hook struct{ when, command string }

// hookTimes returns the times at which hooks can run: before and after each phase.
func hookTimes() (times []string) {
	for _, phase := range clusterrestore.Phases() {
		times = append(times, "before-"+phase, "after-"+phase)
	}
	return times
}

// parseHooks parses the values of --hook.
func parseHooks(values []string) (hooks []hook, err error) {
	for _, v := range values {
		when, command, found := strings.Cut(v, "=")
		if !found || command == "" {
			return nil, fmt.Errorf("--hook must be PHASE=CMD, not %q", v)
		}
		if !slices.Contains(hookTimes(), when) {
			return nil, fmt.Errorf("--hook has no phase %q: choose one of %s", when, strings.Join(hookTimes(), ", "))
		}
		hooks = append(hooks, hook{when, command})
	}
	return hooks, nil
}

// hookRunner runs hooks on this machine.
type hookRunner struct {
	hooks    []hook
	run      string
	nodes    []string
	out      io.Writer // for their output
	announce func(when string)
	warn     func(error) // for a failure that does not end the restore

	mu     sync.Mutex
	failed []error // the same failures
}

// result returns the error of a restore, or ErrLateHook if it has none and a hook has failed.
func (h *hookRunner) result(err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil || len(h.failed) == 0 {
		return err
	}
	return hint.New(fmt.Errorf("%w: %w", clusterrestore.ErrLateHook, errors.Join(h.failed...)),
		"do not restore again: run the failed hook by hand, and those that follow it for the same phase")
}

// Fire implements clusterrestore.Hooks.
func (h *hookRunner) Fire(ctx context.Context, when string) error {
	for _, hook := range h.hooks {
		if hook.when != when {
			continue
		}
		h.announce(when)
		if err := h.do(ctx, hook); err != nil && safety.HookEndsRun(when) {
			return err
		} else if err != nil {
			h.warn(err)
			h.mu.Lock()
			h.failed = append(h.failed, err)
			h.mu.Unlock()
			break
		}
	}
	return nil
}

func (h *hookRunner) do(ctx context.Context, k hook) error {
	limited, cancel := context.WithTimeout(ctx, hookTimeout)
	defer cancel()

	cmd := exec.CommandContext(limited, "sh", "-c", k.command)
	cmd.Env = append(os.Environ(),
		"ETCD_RESTORE_RUN="+h.run, "ETCD_RESTORE_PHASE="+k.when, "ETCD_RESTORE_NODES="+strings.Join(h.nodes, ","))
	cmd.Stdout = h.out
	cmd.Stderr = h.out
	cmd.WaitDelay = time.Second

	err := cmd.Run()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case limited.Err() != nil:
		err = errors.New("it timed out after " + hookTimeout.String())
	}
	return fmt.Errorf("%w: %s: %w", clusterrestore.ErrHook, k.when, err)
}
