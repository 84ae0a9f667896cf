package topology

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// Advice is the verdict on one node, based on the report of this node alone.
type Advice struct {
	State   string // of a Verdict
	Message string
	Steps   []decision.Step // on the node
}

func advise(state, message string, steps ...step) (Advice, bool) {
	return Advice{state, message, steps}, true
}

// thenLookAgain adds a new diagnosis to steps for a person. If recover takes the first one, it also prints what remains.
func thenLookAgain(steps []step) []step {
	if len(steps) > 0 && steps[0].IsFix() {
		return steps
	}
	return append(steps, lookAgain())
}

// Judge returns the advice for the first condition that applies. If the node is the whole control plane, it
// also has the problems that status finds.
func (r *Report) Judge(runs []Run) Advice {
	a := r.judgeAlone(runs)
	isWhole := r.Role.HasEtcd() && r.Role.HasAPIServer() && len(r.Data.Members) == 1
	if !isWhole || !r.Root || a.State == StateUnknown {
		return a
	}

	whole, err := New(Input{Time: r.Time, Answers: []Answer{{Host: r.Hostname, Report: r, Runs: runs}}}, Choice{})
	if err != nil {
		return a
	}
	isBroken := whole.Verdict.State == StateDown || whole.Verdict.State == StateDegraded // the other states can depend on a kubeconfig
	if !isBroken || whole.Verdict.State == a.State {
		return a
	}
	if a.State == StateHealthy {
		a.Steps = byRecover()
	}
	return Advice{whole.Verdict.State, whole.Verdict.Message, a.Steps}
}

// judgeAlone returns the advice from the facts that need no other node.
func (r *Report) judgeAlone(runs []Run) Advice {
	a := r.firstAdvice(runs)
	if a.State == StateHealthy && r.Health.hasSlowDisk() {
		a.State = StateDegraded
	}
	if slow := slowAdvice(a.State, r.Health.slowness("this node")); slow != "" {
		a.Message = strings.TrimSuffix(a.Message, ".") + "." + slow
	}
	return a
}

func (r *Report) firstAdvice(runs []Run) Advice {
	for _, k := range catalogue() {
		if k.alone == nil || !k.appliesTo(r) {
			continue
		}
		if a, holds := k.alone(nodeJudge{r, runs}); holds {
			return a
		}
	}

	if problems := r.problems(); len(problems) > 0 {
		return problems[0].advice("etcd is serving, but ")
	}

	serves := "etcd is serving"
	if !r.Role.HasEtcd() {
		serves = "etcd is serving on other hosts"
	}
	return Advice{StateHealthy, serves + ", and all components of this node are running.", []step{do(decision.Save{})}}
}

// nodeJudge evaluates the conditions for one node.
type nodeJudge struct {
	*Report
	runs []Run // unfinished
}

func (j nodeJudge) unfinished() (Advice, bool) {
	if len(j.runs) == 0 {
		return Advice{}, false
	}

	r := j.runs[0]
	title := r.noun() + " " + r.Name
	at := "before its first step"
	if r.Step != "" {
		at = fmt.Sprintf("at step %q", r.Step)
	}
	stopped := fmt.Sprintf("%s stopped %s. ", title, at)

	switch {
	case r.Error != "":
		return advise(StateUnfinished, fmt.Sprintf("%s cannot be read: %s", title, r.Error), do(decision.ShowRun{Run: r.Name}))
	case r.Busy:
		return advise(StateUnfinished, fmt.Sprintf("%s is in progress, %s. Let it finish.", title, at), do(decision.ShowRun{Run: r.Name}))
	case r.State == runGoingBack:
		return advise(StateUnfinished, stopped+"It was rolling back: finish the rollback.", do(decision.Rollback{Run: r.Name}))
	case r.Committed:
		return advise(StateUnfinished, stopped+"It can no longer be rolled back: finish it.", do(decision.Resume{Run: r.Name}))
	}
	return advise(StateUnfinished, stopped+"Finish it, or roll it back.", do(decision.Resume{Run: r.Name}))
}

// unseen applies to users who are not root and can read almost nothing.
func (j nodeJudge) unseen() (Advice, bool) {
	seesAll := j.Health.Serves && j.Data.DatabaseError == "" && j.Data.Error == ""
	if j.Root || seesAll {
		return Advice{}, false
	}
	return advise(StateUnknown, "The diagnosis needs root privileges.", do(decision.Status{AsRoot: true}))
}

// state returns the state of a node that has a problem. It depends on whether its etcd serves.
func (j nodeJudge) state() string {
	switch {
	case j.Health.Serves:
		return StateDegraded
	case j.Data.InUse && !j.etcd().IsKnown():
		return StateUnknown
	}
	return StateDown
}

// noManifest applies to an etcd without a valid manifest.
func (j nodeJudge) noManifest() (Advice, bool) {
	why := j.Etcd.Error
	if why == "" {
		return Advice{}, false
	}

	steps := thenLookAgain(j.restoreManifest())
	switch {
	case j.Data.InUse || j.etcd().IsKnown():
		return advise(j.state(), fmt.Sprintf("etcd is running with the data in %s, but there is a problem with its manifest: %s", j.Data.Path, why), steps...)
	case j.Data.Unread:
		return advise(StateUnknown, fmt.Sprintf("etcd has no manifest: %s. It is not known whether it runs, because its data cannot be read: %s", why, cmp.Or(j.Data.Error, j.Data.DatabaseError)), steps...)
	case j.Data.ConsistentIndex > 0:
		return advise(StateDown, fmt.Sprintf("etcd is down and has no manifest: %s. Its data can be read, at revision %d, in %s.%s", why, j.Data.Revision, j.Data.Path, j.directorySentences()),
			append(steps, onlyIf("only if there is no manifest", do(decision.SalvageHere{})))...)
	}
	return advise(StateDown, fmt.Sprintf("etcd is down and has no manifest: %s", why), steps...)
}

// lost applies to an etcd that serves without the cluster's data. Only the reports of all nodes show
// whether another member still has the data.
func (j nodeJudge) lost() (Advice, bool) {
	if !j.emptied() {
		return Advice{}, false
	}
	how := "The data of this cluster was deleted from etcd while etcd was running"
	if j.anew() {
		how = "etcd found no data, and started an empty cluster at " + j.Health.Began.UTC().Format("2006-01-02 15:04 MST")
		if !j.hasOtherData() {
			how = dataIsGone + how
		}
	}
	return advise(StateLost, how+"."+j.directorySentences()+j.searchResult()+" Check whether the other members still have the data.", commands(hint.Plugin("status").String())...)
}

func (j nodeJudge) etcdDown() (Advice, bool) {
	down := func(message string, steps ...step) (Advice, bool) { return advise(StateDown, message, steps...) }
	d := j.Data
	switch {
	case j.Health.Serves:
		return Advice{}, false
	case j.blank():
		return down(fmt.Sprintf("etcd has started without its data: %s contains no keys. Check whether the other members still have the data.", d.Path), commands(hint.Plugin("status").String())...)
	case j.Health.OtherCA:
		return advise(StateUnknown, "etcd is running, but refuses the valid certificates on the disk. "+otherCAAdvice, onlyIf(otherCANote, j.restart()...))
	case j.etcd().IsKnown():
		return down("etcd is running without a leader: too few members are up. Check node status on the others: "+strings.Join(j.peers(), ", "), do(decision.Save{}))
	case d.InUse && j.whyStopped().explainsHanging():
		return j.stopped()
	case d.InUse && j.etcd().IsUnknown():
		return advise(StateUnknown, fmt.Sprintf("etcd is running with the data in %s, but could not be asked: %s", d.Path, j.Health.Error), commands(j.logs("etcd"))...)
	case d.InUse:
		return down(fmt.Sprintf("etcd is running with the data in %s, but does not answer: %s", d.Path, j.Health.Error), commands(j.logs("etcd"))...)
	case d.Assumed && j.Etcd.FlagsError != "":
		return j.settingsUnknown()
	case d.Missing:
		return j.needsRestore(fmt.Sprintf("etcd is down, and there is no data in %s.", d.Path))
	case d.Error != "", d.Unread:
		return down("etcd is down, and its data cannot be inspected: "+cmp.Or(d.Error, d.DatabaseError), commands("ls -la "+hint.Path(d.Path), j.logs("etcd"))...)
	case d.Remains != nil:
		return j.damaged()
	case d.DatabaseError != "" && d.ConsistentIndex == 0:
		return j.needsRestore("etcd is down, and its data cannot be read: " + d.DatabaseError)
	case d.NoLog:
		return j.needsRestore(fmt.Sprintf("etcd is down, and its WAL is missing: %s. Its database can be read, at revision %d.", d.DatabaseError, d.Revision))
	case d.DatabaseError != "":
		return down("etcd is down, and its data is damaged: "+d.DatabaseError, do(decision.SalvageHere{Partial: true}))
	}
	return j.stopped()
}

// needsRestore returns the advice for a member whose own data is unusable. If the node has other data, the advice is
// recover, because that data may be newer than the user's snapshot.
func (j nodeJudge) needsRestore(message string) (Advice, bool) {
	var steps []step
	if len(j.Directories()) > 0 {
		message = strings.TrimSuffix(message, ".") + "." + j.directorySentences() + " That data may be newer than your backup."
		steps = append(byRecover(), task("or, if you do not need that data"))
	}
	if searched := j.searchResult(); searched != "" {
		message = strings.TrimSuffix(message, ".") + "." + searched
	}
	steps = append(steps, do(decision.Plan{}), do(decision.RestoreHere{}))
	if j.ran(layout.EtcdOnly) && !j.Etcd.Runner().LikeKubeadm() { // only kubeadm's static pod shows that Kubernetes uses this etcd
		steps = append(steps, task("or, for an etcd without Kubernetes"), do(decision.Elsewhere{Command: restoreByHand(j.Etcd.InitialCluster)}))
	}
	return advise(StateDown, message, steps...)
}

// elsewhere applies to a node without etcd, if the etcds of the other hosts do not serve it or have raised an alarm. If the
// certificates of this node are valid, only these hosts can show the cause.
func (j nodeJudge) elsewhere() (Advice, bool) {
	if j.Role.HasEtcd() {
		return Advice{}, false
	}

	see := []step{task("on the etcd hosts"), lookAgain()}
	uses := fmt.Sprintf("The API server uses etcd on other hosts: %s. ", strings.Join(j.APIServer.EtcdServers, ", "))
	bad := j.badCertificates()
	h := j.Health
	switch {
	case h.Serves && len(h.Alarms) > 0:
		return advise(StateDegraded, "etcd is serving on other hosts, and has raised an alarm: "+strings.Join(h.Alarms, ", "), see...)
	case h.Serves:
		return Advice{}, false
	case j.etcd().IsKnown():
		return advise(StateUnknown, uses+"No reachable member has a leader.", see...)
	case len(bad) > 0:
		return advise(StateUnknown, uses+"It is not known whether etcd is up: "+bad[0].message, append(bad[0].steps, lookAgain())...)
	}
	return advise(StateUnknown, uses+"It is not known whether etcd is up: "+j.Health.Error, see...)
}

// peers returns names and URLs of the other members.
func (j nodeJudge) peers() (all []string) {
	for i := range j.Data.Members {
		if m := &j.Data.Members[i]; m.ID != j.Data.MemberID {
			all = append(all, fmt.Sprintf("%s at %s", m.name(), strings.Join(m.PeerURLs, ",")))
		}
	}
	return all
}
