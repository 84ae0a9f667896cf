package ready

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// hostKeys explains how ssh learns the keys of new machines. The commands of this program refuse unknown and changed keys.
const hostKeys = "Log in to each machine once, and verify its host key. If a machine has an old name or address, ssh reports that its key has changed, " +
	"and names the file with the old key. Remove that key with ssh-keygen -f FILE -R HOST, and log in again."

// rebuildSteps returns the steps after all machines are lost.
func (f *Facts) rebuildSteps() []Step {
	if !f.isStacked() {
		return f.reinstallSteps()
	}

	c := f.Commands
	endpoint := "If the address of the API server changes, rebuild prints a command for each worker."
	if f.Needs.Endpoint != "" {
		endpoint = "Point " + f.Needs.Endpoint + " to the first machine."
	}

	steps := []Step{
		f.localAccess(),
		{Text: fmt.Sprintf("Install a container runtime, kubeadm and the kubelet on new machines, for %s. %s", cmp.Or(f.Needs.Version, "the old version"), endpoint)},
		{
			"Set NEW to the new machines, as root@HOST,root@HOST. " + hostKeys,
			[]string{`for host in $(echo "$NEW" | tr , ' '); do ` + c.Login + ` -n "$host" true; done`},
		},
		{
			"Make sure that the old machines never boot again, including any that have joined after this page was made. Then rebuild the control plane.",
			[]string{f.rebuildCommand(), f.onNew(hint.Plugin("status"))},
		},
		f.kubeconfigStep(),
	}

	if f.isInstalled() {
		steps = append(steps, f.archiveAgainStep())
	}
	return append(steps, Step{
		"Store the new hosts. Repeat this with each kubeconfig that you use for ready. " + prepareAgain,
		[]string{f.onNew(hint.Plugin("hosts"))},
	})
}

// onNew returns a command for the new machines.
func (f *Facts) onNew(command hint.Command) string {
	return f.Commands.onPage(command, ` --ssh "$NEW"`+strings.Replace(f.Commands.SSHFlags, " --local", "", 1))
}

func (f *Facts) rebuildCommand() string {
	old := f.Needs.Destroyed
	if len(old) == 0 {
		for _, n := range f.Plane.Nodes {
			old = append(old, n.Name)
		}
	}
	return f.onNew(hint.Plugin("rebuild").Shell(f.localSource()).Flag("pki", f.Request.PKI).Shell(f.Commands.Keys).List("assert-destroyed", old))
}

// kubeconfigStep returns the step that copies a kubeconfig from the first new machine. The commands after it must not have
// the flags in Commands.Connection, because those name the old kubeconfig or its context.
func (f *Facts) kubeconfigStep() Step {
	read := "cat " + nodesetup.AdminConfig
	if f.Commands.Sudo {
		read = "sudo " + read
	}
	return Step{
		"Copy an administrator's kubeconfig from the first machine, and keep it secret. Your old kubeconfig works, too, if the API server has its old address.",
		[]string{`(umask 077; ` + f.Commands.Login + ` -n "${NEW%%,*}" ` + read + ` > new-admin.conf)`, `export KUBECONFIG="$PWD/new-admin.conf"`},
	}
}

func (f *Facts) archiveAgainStep() Step {
	if f.byCron() {
		return Step{Text: "Set up the nightly cron job again, with a new directory."}
	}

	install := hint.Plugin("archive install", f.backupURL()).Shell(f.Commands.StoreKey).When(f.Backup.State != nil && !f.Backup.Encrypted, "unencrypted")
	return Step{
		"Archive the cluster again. The archivers get the credentials of this shell, which must allow writing. If you used flags such as --metrics or --secret before, add them again.",
		[]string{f.onNew(install)},
	}
}

// reinstallSteps returns the steps for a cluster that rebuild cannot install.
func (f *Facts) reinstallSteps() []Step {
	if f.InSet {
		return append([]Step{{Text: "Install the StatefulSet again, with its old Secrets."}}, f.restoreSteps()...)
	}
	access := f.access(f.Backup)
	source := f.Backup.Name
	restore := f.restoreStep(f.source())
	if f.needsCopy() {
		access = f.localAccess()
		source = f.copyName()
		restore = f.restoreStep(f.localSource())
	}

	install := Step{Text: "Install the same hosts again, with their old names, addresses and CAs."}
	if f.PKI.Dir != "" {
		install.Text += " This command extracts the PKI backup of the control-plane nodes into the directory pki."
		install.Commands = []string{f.Commands.onPage(hint.Plugin("archive get-pki", cmp.Or(f.Request.PKI, source), "pki").Shell(f.Commands.Keys), "")}
	}
	return []Step{access, install, {Text: hostKeys}, restore, f.checkStep(), {Text: prepareAgain}}
}
