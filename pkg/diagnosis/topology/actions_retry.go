package topology

import (
	"regexp"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// This file has the single attempts that precede the steps for a person. recover does not repeat them.

// shortage matches the errors whose causes have their own checks. If those find nothing, the cause is gone.
var shortage = regexp.MustCompile(`no space left on device|address already in use`)

// hasGivenUp reports whether systemd no longer starts a unit that has failed. u may be nil.
func hasGivenUp(u *symptom.FailedUnit) bool { return u != nil && strings.HasPrefix(u.State, "failed") }

// retryEtcd returns the attempt for an etcd that has failed, if no program would start it soon, and a start may succeed.
func (r *Report) retryEtcd(why cause) []step {
	switch {
	case r.HasLeftover():
		return []step{do(decision.EndLeftover{})}
	case why == programDamaged && r.Etcd.Runner().ByKubelet():
		return []step{do(decision.PullImage{Component: nodesetup.EtcdComponent})}
	case why != crashing && why != outOfMemory:
	case r.failure().DataDenied: // as after a restore by root
		return []step{do(decision.GiveData{})}
	case r.mayEndForData():
	case hasGivenUp(r.etcdProgram().facts().Unit):
		return []step{do(decision.StartEtcd{})}
	case r.Etcd.Runner().ByKubelet() && shortage.MatchString(r.lastError()): // the kubelet waits for up to five minutes
		return []step{do(decision.RestartKubelet{})}
	}
	return nil
}

// retryKubelet returns the attempts for a kubelet or a runtime that fails, if recover can remove the cause, or if systemd has given up.
func (r *Report) retryKubelet(why cause) []step {
	if found, known := r.etcdProgram().knownError(why); known && found.action != nil {
		return []step{do(found.action)}
	}

	switch f := r.failure(); {
	case why == swapIsOn:
		return []step{do(decision.DisableSwap{})}
	case why == runtimeCrashing && hasGivenUp(f.Runtime), why == runtimeSilent:
		return []step{do(decision.StartRuntime{}), do(decision.StartKubelet{})}
	case why == kubeletCrashing && hasGivenUp(f.Kubelet):
		return []step{do(decision.StartKubelet{})}
	}
	return nil
}

// loadTime is how long after its start it is normal that etcd does not answer.
const loadTime = time.Minute

// restartHanging returns the attempt for members that do not answer, while the others have a quorum.
func (c *ControlPlane) restartHanging(hanging []*Node) (a advice) {
	if c.Verdict.Serving < c.Verdict.Quorum || c.inPods() {
		return a
	}
	for _, n := range hanging {
		r := n.Report
		k, known := r.container(nodesetup.EtcdComponent).Get()
		loading := known && r.startedWithin(k.Started, loadTime)
		if !loading && r.Etcd.Error == "" && !r.distrusted() && !r.whyStopped().explainsHanging() && !r.IsCutOff() {
			a.On(decision.Restart{Component: nodesetup.EtcdComponent}, n.Name)
		}
	}
	return a
}
