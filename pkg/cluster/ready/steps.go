package ready

import (
	"fmt"
	"maps"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// The commands of the steps also work on a machine that has no stored hosts and no environment variables. Values that are
// only known after the disaster are variables of the shell.

// onNodes returns a command with the flags for all nodes. words are not quoted.
func (f *Facts) onNodes(command hint.Command) string {
	if f.InSet {
		return f.Commands.onPage(command, f.Commands.Flags)
	}
	return f.Commands.onPage(command, f.Commands.overSSH(f.withoutSSH()))
}

// source returns the backup as an argument.
func (f *Facts) source() string {
	if f.Backup.Name == "" {
		return `"$SNAPSHOT"`
	}
	return notation.ShellWord(f.Backup.Name)
}

// access returns the step that gives a machine access to a backup.
func (f *Facts) access(b Backup) Step {
	switch {
	case b.Name == "":
		return Step{Text: "There is no backup. If you find one, set SNAPSHOT to its path or URL."}
	case b.Attached:
		return Step{Text: "The backup is on " + b.node() + ". If that node or its disk is lost, give the copy " + f.copyName() + " instead of " + b.Name + "."}
	case b.node() != "":
		return Step{Text: "The backup is on " + b.node() + ", so that node must be reachable."}
	case bucketOf(b.Name) == "":
		return Step{Text: "Copy or mount the backup, so that this machine has it at " + b.Name + "."}
	}

	credentials := fmt.Sprintf(bucket.NamesFor(b.Name).Usual, "")
	step := Step{Text: "Set the credentials for " + b.Name + ", which are not on this page: export " + credentials + "."}
	for _, name := range slices.Sorted(maps.Keys(b.Settings)) {
		if value := b.Settings[name]; value != "" {
			step.Commands = append(step.Commands, "export "+name+"="+notation.ShellWord(value))
		}
	}
	return step
}

func (f *Facts) checkStep() Step {
	return Step{"Check the result.", []string{f.onNodes(hint.Plugin("check").Flag("wait", "2m"))}}
}

// exampleTime explains a value of the variable TIME.
const exampleTime = "such as 14:30 in the time zone of this machine, or 2026-01-31T14:30:00Z"

func (f *Facts) undoSteps() []Step {
	c := f.Commands
	when := ""
	text := "Use the backup."
	if f.Backup.State != nil {
		when = `@"$TIME"`
		text = "Set TIME to a time before the deletion, " + exampleTime + ", and use the archive."
	}
	if f.Encrypted > 0 {
		text += " For encrypted objects, undo reads the keys from the control-plane nodes. Without that access, add --encryption-provider-config with a copy."
	}

	access := f.access(f.Backup)
	source := f.source()
	if !f.needsCopy() { // undo reads an archive on a node, but not a snapshot file
		access = f.localAccess()
		source = f.localSource()
	}
	return []Step{
		{
			"You need a kubeconfig of the cluster. Set OBJECT, for example to namespaces/shop or deployments/shop/web. " +
				"Without --yes, undo only shows its plan. Within five minutes of the deletion, this works without a backup, and you can skip the other steps.",
			[]string{c.onPage(hint.Plugin("undo", "live").Shell(`"$OBJECT"`).Switch("yes"), c.Connection)},
		},
		access,
		{text, []string{c.onPage(hint.Plugin("undo").Shell(source+when).Shell(`"$OBJECT"`).Switch("yes").Shell(c.Keys), c.Connection)}},
	}
}

// recoverStep returns the first step in an outage. arguments are "", or begin with a space.
func (f *Facts) recoverStep(arguments string) Step {
	return Step{
		"Run recover. It finds the cause, shows the fix and any data loss, and asks for confirmation. If it repairs the cluster, skip the other steps.",
		[]string{f.onNodes(hint.Plugin("recover").Shell(arguments))},
	}
}

func (f *Facts) rejoinSteps() []Step {
	return []Step{
		f.recoverStep(""),
		{"Find the failed node. If status suggests a command other than rejoin, for example for a machine that is gone, run that instead.", []string{f.onNodes(hint.Plugin("status"))}},
		{"Set NODE to its name, and rejoin it to the cluster.", []string{f.onNodes(hint.Plugin("rejoin").Shell(`"$NODE"`))}},
		f.checkStep(),
	}
}

// silentNodes returns the advice for a restore without some of the nodes.
func (f *Facts) silentNodes() string {
	if f.InSet {
		return "If a pod is unreachable, follow the advice of status."
	}
	return "If a node does not answer, add --exclude-node NAME to the restore and check commands."
}

func (f *Facts) salvageSteps() []Step {
	return []Step{
		f.recoverStep(""),
		{"Find the cause, and start the stopped members if you can.", []string{f.onNodes(hint.Plugin("status"))}},
		{
			"Otherwise restore from the members' disks, which are newer than any backup. " + f.silentNodes() + " If no disk is left, see \"All data lost\".",
			[]string{f.onNodes(hint.Plugin("save", "salvaged.db").Flag("tail", "include")), f.onNodes(hint.Plugin("restore", "salvaged.db"))},
		},
		f.checkStep(),
	}
}

// dataLossSteps try recover before the restore of the backup, because a disk may have newer data.
func (f *Facts) dataLossSteps() []Step {
	return []Step{f.access(f.Backup), f.recoverStep(f.source() + f.Commands.Keys), f.restoreStep(f.source()), f.checkStep()}
}

func (f *Facts) restoreSteps() []Step {
	return []Step{f.access(f.Backup), f.restoreStep(f.source()), f.checkStep()}
}

// restoreStep returns the step that restores source, which is quoted.
func (f *Facts) restoreStep(source string) Step {
	text := "Restore the backup. The command shows its plan, and asks for confirmation."
	if len(f.Plane.Nodes) > 1 {
		text += " " + f.silentNodes()
	}
	return Step{text, []string{f.onNodes(hint.Plugin("restore").Shell(source + f.Commands.Keys))}}
}

func (f *Facts) downgradeSteps() []Step {
	if !f.isKubeadm() {
		return append([]Step{{Text: "Install the previous versions. You need a backup from before the upgrade."}}, f.restoreSteps()...)
	}
	text := "Stop kubeadm, and restore the backup from before the upgrade."
	source := f.source()
	if f.Backup.State != nil {
		text = "Stop kubeadm. Set TIME to a time before the upgrade began, " + exampleTime + "."
		source += `@"$TIME"`
	}
	text += " All later changes are lost. The nodes pull the old images if they no longer have them."
	check := f.checkStep()
	check.Text = "If the output lists upgraded kubelets, downgrade them with the printed commands. Then check the result."
	return []Step{f.access(f.Backup), {text, []string{f.onNodes(hint.Plugin("restore").Shell(source).Switch("downgrade").Shell(f.Commands.Keys))}}, check}
}

func (f *Facts) storeSteps() (steps []Step) {
	c := f.Commands
	if f.Copy.Name != "" {
		steps = []Step{f.access(f.Copy), {
			"The copy has the history, so use its URL and these variables for the other disasters. To test it, you need etcd in your PATH.",
			[]string{c.onPage(hint.Plugin("archive drill", f.Copy.Name).Shell(c.Keys), "")},
		}}
	}

	if f.Backup.State == nil || !f.isKubeadm() {
		return append(steps, Step{"Save a new snapshot.", []string{f.onNodes(hint.Plugin("save"))}})
	}
	// Without --no-prune and --no-copy, archive install refuses another URL while a CronJob uses the previous one.
	return append(steps, Step{
		"You need a kubeconfig of the cluster. Set URL to the new backup storage, and export its credentials and endpoint in place of the old ones. " +
			"Archive the cluster there. This removes the CronJobs for the lost storage.",
		[]string{
			f.onNodes(hint.Plugin("archive install").Shell(`"$URL"`).Switch("no-prune").Switch("no-copy")) + c.Connection,
			f.onNodes(hint.Plugin("archive keep-pki").Shell(`"$URL"`)) + c.Connection,
		},
	}, Step{Text: prepareAgain})
}

// prepareAgain is the last advice after a disaster that makes the page outdated.
const prepareAgain = "Run ready again, follow its advice, and replace this page."
