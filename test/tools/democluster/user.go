package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/terminal"
)

// user types commands on a workstation.
type user struct {
	t    etcdtest.T
	work *lab.Workstation
}

func newUser(t etcdtest.T, cluster *lab.Lab) user {
	kubectl := cluster.Host(t, time.Minute, `eval "$("$0" env)"; command -v kubectl`)
	work := cluster.Workstation(t, map[string]string{
		"kubectl":              strings.TrimSpace(kubectl),
		"kubectl-etcd_restore": "bin/kubectl-etcd_restore",
	})
	// ssh ignores $HOME, so a wrapper gives it the configuration that a user has in ~/.ssh/config.
	ssh, err := exec.LookPath("ssh")
	must(t, err)
	wrapper := fmt.Sprintf("#!/bin/sh\nexec '%s' -F \"$HOME/ssh_config\" \"$@\"\n", ssh)
	must(t, os.WriteFile(work.Path("bin/ssh"), []byte(wrapper), 0o755))
	return user{t, work}
}

// run runs a command line, which must succeed, and answers its questions with yes. It prints and returns the line and
// its output.
func (u user) run(line string) string {
	typed := terminal.Prompt + line + "\n"
	fmt.Print(typed)
	live := term.IsTerminal(int(os.Stdout.Fd()))
	command := u.work.StartOnTerminal(u.t, line)
	var printed, answered int
	for ended := false; !ended; time.Sleep(50 * time.Millisecond) {
		ended = command.Ended()
		output := command.Said()
		if live {
			fmt.Print(output[printed:])
			printed = len(output)
		}
		if strings.Count(output, "[y/N]") > answered {
			command.Enter(u.t, "y")
			answered++
		}
	}
	result := command.Wait(u.t)
	if !live {
		fmt.Print(terminal.Render(result.Stdout))
	}
	if result.Code != 0 {
		u.t.Fatalf("%s ended with %d\n%s", line, result.Code, result.Stderr)
	}
	return typed + result.Stdout
}
