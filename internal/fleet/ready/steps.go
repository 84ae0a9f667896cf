package ready

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/shellword"
)

// The commands of the steps also work on a machine that has no stored hosts and no environment variables. Values that are
// only known after the disaster are variables of the shell.

// onNodes returns a command with the flags for all nodes. words are not quoted.
func (f *Facts) onNodes(words string) string {
	return f.Commands.Program + " " + words + f.Commands.overSSH(f.withoutSSH())
}

// source returns the backup as an argument.
func (f *Facts) source() string {
	if f.Backup.Name == "" {
		return `"$SNAPSHOT"`
	}
	return shellword.Quote(f.Backup.Name)
}

// access returns the step that gives a machine access to a backup, or nothing for a snapshot file.
func (f *Facts) access(b Backup) []Step {
	if b.Name == "" {
		return []Step{{Text: "There is no backup. If you find one, set SNAPSHOT to its path or URL."}}
	}
	if bucketOf(b.Name) == "" {
		return nil
	}
	step := Step{Text: "Set the credentials for " + b.Name + ". They are not on this page."}
	for _, name := range slices.Sorted(maps.Keys(b.Settings)) {
		if value := b.Settings[name]; value != "" {
			step.Commands = append(step.Commands, "export "+name+"="+shellword.Quote(value))
		}
	}
	return []Step{step}
}

func (f *Facts) checkStep() Step {
	return Step{"Check the result.", []string{f.onNodes("check --wait 2m")}}
}

func (f *Facts) undoSteps() []Step {
	c, when := f.Commands, ""
	text := "Later, use the backup."
	if f.Backup.State != nil {
		when, text = `@"$TIME"`, "Later, also set TIME to a time before the deletion, such as 14:30, and use the archive."
	}
	if f.Encrypted > 0 {
		text += " For encrypted objects, add --encryption-provider-config with a copy of that file of the API server."
	}
	return slices.Concat([]Step{{
		"Set OBJECT, for example to namespaces/shop. For five minutes after the deletion, etcd still has it. Without --yes, undo only shows its plan.",
		[]string{c.Program + ` undo live "$OBJECT" --yes` + c.Connection},
	}}, f.access(f.Backup), []Step{{text, []string{c.Program + " undo " + f.source() + when + ` "$OBJECT" --yes` + c.Keys + c.Connection}}})
}

func (f *Facts) rejoinSteps() []Step {
	return []Step{
		{"Find the broken node.", []string{f.onNodes("status")}},
		{"Set NODE to its name, and let it join again.", []string{f.onNodes(`rejoin "$NODE"`)}},
		f.checkStep(),
	}
}

func (f *Facts) salvageSteps() []Step {
	return []Step{
		{"Start the stopped members if you can. status shows the flags for nodes that do not answer.", []string{f.onNodes("status")}},
		{
			"Otherwise restore from the members' disks, which are newer than any backup. If no disk is left, see \"all data lost\".",
			[]string{f.onNodes("save salvaged.db --tail include"), f.onNodes("run salvaged.db")},
		},
		f.checkStep(),
	}
}

func (f *Facts) restoreSteps() []Step {
	restore := Step{"Restore the backup. The command shows its plan, and asks.", []string{f.onNodes("run " + f.source() + f.Commands.Keys)}}
	return append(f.access(f.Backup), restore, f.checkStep())
}

func (f *Facts) downgradeSteps() []Step {
	if !f.isKubeadm() {
		return append([]Step{{Text: "Install the previous versions on all hosts. You need a backup from before the upgrade."}}, f.restoreSteps()...)
	}
	text, source := "Stop kubeadm, and restore the backup from before the upgrade.", f.source()
	if f.Backup.State != nil {
		text, source = "Stop kubeadm. Set TIME to a time before the upgrade began, such as 14:30.", source+`@"$TIME"`
	}
	text += " All later changes are lost. The nodes pull the old images if they no longer have them."
	return append(f.access(f.Backup), Step{text, []string{f.onNodes("run " + source + " --downgrade" + f.Commands.Keys)}}, f.checkStep())
}

func (f *Facts) rebuildSteps() []Step {
	if !f.isStacked() {
		install := Step{Text: "Install the same hosts again, with their old names, addresses and certificate authorities."}
		return append([]Step{install}, f.restoreSteps()...)
	}
	c, old, pki := f.Commands, f.Needs.Destroyed, ""
	if len(old) == 0 {
		for _, n := range f.Plane.Nodes {
			old = append(old, n.Name)
		}
	}
	if f.Request.PKI != "" {
		pki = " --pki " + shellword.Quote(f.Request.PKI)
	}
	endpoint := "If the address of the API server changes, rebuild prints a command for each worker."
	if f.Needs.Endpoint != "" {
		endpoint = "Direct " + f.Needs.Endpoint + " to the first machine."
	}
	onNew := ` --ssh "$NEW"` + strings.Replace(c.SSHFlags, " --local", "", 1)
	steps := append(f.access(f.Backup),
		Step{Text: fmt.Sprintf("Install a container runtime, kubeadm and the kubelet on new machines, for %s. %s", cmp.Or(f.Needs.Version, "the old version"), endpoint)},
		Step{
			"Make sure that the old machines never boot again, including any that have joined after this page was made. Set NEW to the new machines, as root@HOST,root@HOST.",
			[]string{
				c.Program + " rebuild " + f.source() + pki + c.Keys + " --assert-destroyed " + shellword.Quote(strings.Join(old, ",")) + onNew,
				c.Program + " status" + onNew,
			},
		})
	if f.isInstalled() {
		steps = append(steps, Step{"Archive the cluster again.", []string{c.Plain("archive install", f.Backup.Name) + onNew + c.Connection}})
	}
	return steps
}

func (f *Facts) storeSteps() (steps []Step) {
	c := f.Commands
	if f.Copy.Name != "" {
		steps = append(f.access(f.Copy), Step{"The copy has the history. Test it, and use its URL for the other disasters.", []string{c.Plain("archive drill", f.Copy.Name) + c.Keys}})
	}
	if f.Backup.State == nil || !f.isKubeadm() {
		return append(steps, Step{"Save a new snapshot.", []string{f.onNodes("save")}})
	}
	return append(steps, Step{
		"Set URL and the credentials for a new store, and archive the cluster there.",
		[]string{f.onNodes(`archive install "$URL"`) + c.Connection, f.onNodes(`archive keep-pki "$URL"`) + c.Connection},
	})
}
