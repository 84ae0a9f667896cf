//go:build e2e

package undo

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

var (
	nextSteps    = regexp.MustCompile(`(?m)^(?:Run this now|To unblock the restore|Nothing was changed).*\n((?:.+\n)+)`)
	lastSteps    = regexp.MustCompile(`(?m)^When undo has succeeded.*\n((?:.+\n)+)`)
	helmRollback = regexp.MustCompile(`(?:HELM_DRIVER=\w+ )?helm rollback .*`)
)

// paste runs a printed command in a directory. A wait ends after a minute instead of five.
func (w *world) paste(t *testing.T, dir, command string) kubetest.Result {
	t.Helper()
	command = strings.NewReplacer("kubectl etcd-restore", w.plugin, "kubectl-etcd_restore", w.plugin, "--timeout=5m", "--timeout=1m").Replace(command)
	path := filepath.Dir(kubetest.Program(t, "kubectl")) + ":" + filepath.Dir(kubetest.Program(t, "helm"))
	return w.Run(t, "", "/bin/sh", "-uc", `cd "$0" && PATH=$1:$PATH && `+command, dir, path)
}

// commandsIn returns the commands in a section of the output. It imitates jq for those that are only in JSON.
func (w *world) commandsIn(t *testing.T, dir string, section *regexp.Regexp, output string) (commands []string) {
	t.Helper()
	for _, m := range section.FindAllStringSubmatch(output, 1) {
		for line := range strings.Lines(m[1]) {
			if save, is := strings.CutSuffix(line, " > undo-plan.json\n"); is {
				commands = append(commands, parse(t, w.paste(t, dir, save)).Commands...)
			} else if strings.HasPrefix(line, "  ") && !strings.HasPrefix(line, "  jq ") {
				commands = append(commands, strings.TrimSpace(line))
			}
		}
	}
	return commands
}

// followAdvice runs the commands in an output of undo, and those in the next outputs, until there are none. Each must
// succeed, no advice may come twice, and the last exit code must be 0. It returns all outputs.
func (w *world) followAdvice(t *testing.T, dir string, r kubetest.Result) (outputs string) {
	t.Helper()
	run := func(commands []string) {
		for _, command := range commands {
			if r := w.paste(t, dir, command); r.Code != 0 {
				t.Fatalf("%s: %s\nafter %s", command, r, outputs)
			}
		}
	}
	var afterwards []string
	for given := map[string]bool{}; ; {
		outputs += r.String()
		afterwards = append(afterwards, w.commandsIn(t, dir, lastSteps, r.Stdout)...)
		next := w.commandsIn(t, dir, nextSteps, r.Stdout)
		if len(next) == 0 {
			break
		}
		if given[fmt.Sprint(next)] {
			t.Fatalf("the advice has not helped: %s", outputs)
		}
		given[fmt.Sprint(next)] = true
		run(next[:len(next)-1])
		r = w.paste(t, dir, next[len(next)-1])
	}
	if r.Code != done {
		t.Fatalf("the advice ends with a failure: %s", outputs)
	}
	run(append(afterwards, helmRollback.FindAllString(r.Stdout, -1)...))
	t.Log(outputs)
	return outputs
}
