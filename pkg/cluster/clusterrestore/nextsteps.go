package clusterrestore

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// left returns the error if the watching ends early. The nodes continue while the user reads its hint, so the commands
// must work in all later phases, too. A plain rollback does not: it fails after the commit point, and before that, helper
// pods have no API server.
func (d *driver) left() error {
	when := "from any machine"
	if slices.ContainsFunc(d.names, d.throughServer) {
		when = "when an API server answers"
	}

	resume := d.spell(hint.Plugin("resume", d.run))
	if d.aborted || d.oneIsBack() {
		return hint.New(ErrLeft, "they roll back; to watch that, %s: %s", when, resume)
	}
	undo := hint.Plugin("rollback", d.run).Switch("to-old-data").Flag("exclude-node", d.excluded...)
	return hint.New(ErrLeft, "watch the nodes again, %s: %s; or return to the old data: %s", when, resume, d.spell(undo))
}

// resumeSteps returns the ways to end an unfinished run. If no API server is left for the helper pods, they need ssh.
func (d *driver) resumeSteps(mayRollBack bool) []string {
	resume := hint.Plugin("resume", d.run)
	steps := []string{"resume it: " + d.spell(resume)}

	logins := d.loginsWithoutServer()
	if len(logins) > 0 {
		steps = []string{
			"when an API server answers, " + steps[0],
			"or else resume it over ssh: " + d.spell(resume.List("ssh", logins)),
		}
	}

	if mayRollBack {
		steps = append(steps, "or roll it back: "+d.spell(hint.Plugin("rollback", d.run).List("ssh", logins)))
	}
	return steps
}

// loginsWithoutServer returns the logins of root on the nodes with helper pods, unless an API server still answers.
func (d *driver) loginsWithoutServer() (logins []string) {
	for _, name := range d.names {
		if !d.throughServer(name) {
			continue
		}
		if s := d.Status[name]; s.Lost == "" || s.Refused {
			return nil
		}
		logins = append(logins, "root@"+d.nodes[name].Name())
	}
	return logins
}
