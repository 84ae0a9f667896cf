package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// This file builds the steps of a decision. A report does not know the name of its node, so its steps get that from forNode.

// step is a part of an advice.
type step = decision.Step

// do returns the step for an action.
func do(action decision.Action) step { return step{Do: action} }

// try returns the step for a fix, with the work for a person if it is refused or does not help.
func try(fix decision.Action, otherwise ...step) step { return step{Do: fix, Otherwise: otherwise} }

// orElse returns fixes, the last of which has the work for a person if they do not help. Without fixes, it returns that work.
func orElse(fixes []step, otherwise ...step) []step {
	if len(fixes) == 0 {
		return otherwise
	}
	fixes[len(fixes)-1].Otherwise = otherwise
	return fixes
}

// task returns the step for work without a command.
func task(text string) step { return do(decision.Task{Text: text}) }

// onlyIf returns the step for a case that only the user can confirm.
func onlyIf(condition string, steps ...step) step {
	return do(decision.OnlyIf{Condition: condition, Steps: steps})
}

// lookAgain returns the step that repeats the diagnosis.
func lookAgain() step { return do(decision.Status{}) }

// watch returns the step that repeats the diagnosis until time has ended a problem.
func watch() step { return do(decision.Wait{Watch: true}) }

// byRecover returns the step for a problem that only the reports of all nodes can fix.
func byRecover() []step { return []step{do(decision.Recover{})} }

// commands returns steps that the user runs on the node.
func commands(texts ...string) (steps []step) {
	for _, text := range texts {
		steps = append(steps, do(decision.Shell{Command: text}))
	}
	return steps
}

// fixThen returns the step with a command that shows a cause, its fix, and the commands after the fix.
func fixThen(show, fix string, then ...string) []step {
	return []step{do(decision.Manual{Show: show, Fix: fix, Then: then})}
}

// taking returns the advice to take some steps.
func taking(steps ...step) advice { return advice{Steps: steps} }

// forNode returns the advice to take the steps of a report on its node.
func forNode(node string, steps ...step) advice {
	return taking(decision.Map(steps, func(s step) step {
		if traits := s.Do.Traits(); traits.By == decision.OwnNode || traits.Holds == decision.SameNode || decision.Is[decision.Etcdctl](s) {
			s.On = node
		}
		return s
	})...)
}

// showLog returns the step that shows why a component fails.
func (r *Report) showLog(component string) step {
	return do(decision.ShowLog{Command: r.logs(component)})
}

// showLogs returns the advice to read the logs of etcd on these nodes.
func showLogs(nodes ...*Node) (a advice) {
	for _, n := range nodes {
		a.Append(forNode(n.Name, n.Report.showLog("etcd")))
	}
	return a
}

// FirstCommand returns the shell command with which a person begins some steps, or "".
func FirstCommand(steps []decision.Step) string {
	list := decision.Reader{}.List(steps)
	if len(list) == 0 {
		return ""
	}

	shell, _ := list[0].Do.(decision.Shell)
	return shell.Command
}
