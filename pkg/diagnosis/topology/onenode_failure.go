package topology

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// settingsUnknown returns the advice for a stopped etcd whose flags cannot be read. Its data directory is a guess then, so
// missing files prove nothing.
func (j nodeJudge) settingsUnknown() (Advice, bool) {
	message := fmt.Sprintf("etcd is down, and its settings cannot be read: %s. Without them, it is not known where its data and its WAL are.", j.Etcd.FlagsError)
	if d := j.Data; d.ConsistentIndex > 0 {
		message += fmt.Sprintf(" The database in %s can be read, at revision %d.", d.Path, d.Revision)
	}

	return advise(StateDown, message, append(fixThen(j.etcdProgram().show(), "correct the settings if they are wrong"), byRecover()...)...)
}

// stopped returns the advice for an etcd that does not run, although its data can be read.
func (j nodeJudge) stopped() (Advice, bool) {
	why := j.whyStopped()
	message := "etcd is down: " + j.causeClause(why)
	switch why {
	case notRunning:
		message = "etcd is down" + j.component("etcd").Container.saying()
	case crashing:
		message = "etcd is crash-looping" + j.component("etcd").Container.saying()
	}

	steps := thenLookAgain(j.start())
	if j.mayEndForData() || j.rejected() && why != memberRemoved || j.Data.Unchecked != "" {
		steps = append(steps, onlyIf("if that does not help", do(decision.SalvageHere{})))
	}
	return advise(StateDown, fmt.Sprintf("%s. Its data can be read, at revision %d.", message, j.Data.Revision), steps...)
}
