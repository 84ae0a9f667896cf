package proof

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
)

// Scope contains the user's settings.
type Scope struct {
	Excluded []string    // nodes that do not belong to the cluster
	Hints    hint.Target // for the commands in the results
	OwnPods  int         // number of helper pods that the checking command uses
	TriedPod bool        // the nodes were asked to create a pod as a dry run
	Quick    bool        // they were asked for neither that nor their hashes, and both checks are listed as not run

	Before *contents.NodeEvidence // workers that it shows as absent do not fail a check; nil: all workers have to report
}

// Evaluate judges the facts of all nodes. Checks that need a restore are omitted if there was none.
func Evaluate(facts []Facts, scope Scope) *Report {
	e := &evaluation{scope: scope}
	for _, f := range facts {
		switch {
		case slices.Contains(scope.Excluded, f.Node): // it belongs to another cluster
			e.excluded = append(e.excluded, f.Node)
			continue
		case f.Error == "":
			e.facts = append(e.facts, f)
		default:
			e.silent = append(e.silent, f)
		}
	}

	e.chooseRun(func(f Facts) bool { return f.serves(f.Run) }) // a machine may have records of restores of another cluster
	if e.run == nil {
		e.chooseRun(func(Facts) bool { return true })
	}
	e.assign()

	type check struct {
		name    string
		applies bool
		ask     func(*finding)
	}

	report := &Report{Results: []Result{}, StatusHint: e.next()}
	if e.run != nil {
		report.Run = e.run.Decision
	}
	for _, c := range []check{
		{"Reached", true, e.reached},
		{"Run", e.run != nil || len(e.open()) > 0, e.finished},
		{"Members", true, e.members},
		{"Leader", true, e.leader},
		{topology.HashCheck, true, e.hashes},
		{"Alarms", true, e.alarms},
		{"Revision", e.run != nil, e.revision},
		{"Compacted", e.run != nil, e.compacted},
		{"APIServers", e.hasServers, e.servers},
		{"Admission", e.hasServers && (scope.TriedPod || scope.Quick), e.admission},
		{"Controllers", e.hasServers, e.controllers},
		{"Nodes", e.hasServers, e.nodes},
		{"DataDir", e.hasServers && e.hasEtcds, e.dataDir},
		{"NextStart", slices.ContainsFunc(e.facts, func(f Facts) bool { return len(f.GoneFiles) > 0 }), e.nextStart},
		{"Leftovers", true, e.leftovers},
	} {
		if !c.applies {
			continue
		}
		var f finding
		c.ask(&f)
		report.Results = append(report.Results, f.result(c.name))
	}

	if n, ok := e.witness(new(finding), func(a API) string { return a.NodesError }); ok {
		for _, node := range n.API.Nodes {
			report.Nodes = append(report.Nodes, node.Name)
		}
	}
	report.NodeProblems = e.problems
	report.LeaseExcess = e.leaseExcess()
	return report
}

// chooseRun sets the restore to check: the newest restore of the nodes for which counts returns true.
func (e *evaluation) chooseRun(counts func(Facts) bool) {
	for _, f := range e.facts {
		if f.Run == nil || !counts(f) {
			continue
		}
		if e.run == nil || f.Run.Decision > e.run.Decision {
			e.run = f.Run
			e.served = moment{f.Run.Served, f.Node}
		}
	}
}

type evaluation struct {
	scope  Scope
	facts  []Facts // of nodes that sent their facts
	silent []Facts
	run    *Run // nil if there was no restore
	served moment

	excluded []string // excluded nodes that answered
	problems []NodeProblem

	// A node may only run a part of a control plane.
	etcds                []Facts // the part of facts with the answers of all members
	apis                 []Facts // the part of facts of nodes with an API server
	hasEtcds, hasServers bool    // some node has the part, or its role is not known
}

// assign sets the parts that the nodes run. If no node with an etcd was asked, the answers that the other nodes received from
// the members are used.
func (e *evaluation) assign() {
	for _, n := range e.facts {
		if n.Role.HasEtcd() {
			e.etcds = append(e.etcds, n)
		}
		if n.Role.HasAPIServer() {
			e.apis = append(e.apis, n)
		}
	}

	unknown := len(e.silent) > 0 || len(e.facts) == 0
	e.hasEtcds = unknown || len(e.etcds) > 0
	e.hasServers = unknown || len(e.apis) > 0
	if len(e.etcds) == 0 {
		e.etcds = e.facts
	}
}

func (e *evaluation) reached(f *finding) {
	var names []string
	for _, n := range e.facts {
		names = append(names, n.Node)
	}
	if len(names) > 0 {
		f.see("%s", strings.Join(names, ", "))
	}

	for _, name := range e.excluded {
		f.see("%s is excluded", name)
	}

	for _, n := range e.silent {
		f.doubt("%s: %s", n.Node, strings.TrimPrefix(n.Error, n.Node+": "))
		f.next = e.next()
		if !e.scope.Hints.Pods {
			f.next = "exclude a node that is meant to be down: --exclude-node NAME"
		}
	}
}

func (e *evaluation) open() []string {
	var open []string
	for _, n := range e.facts {
		for _, name := range n.Open {
			open = append(open, n.Node+": run "+name+" is not finished")
		}
	}
	return open
}

// rejoinedLast reports whether the node has rejoined, and was not restored after that.
func (f *Facts) rejoinedLast() bool {
	if f.Rejoin == nil {
		return false
	}
	return f.Run == nil || f.Rejoin.Name > f.Run.Name
}

// finished checks that every node has completed the same restore.
func (e *evaluation) finished(f *finding) {
	for _, text := range e.open() {
		f.fail("%s", text)
		f.next = e.next()
	}
	if e.run == nil {
		return
	}

	for _, n := range e.facts {
		switch {
		case n.rejoinedLast():
			f.see("%s rejoined", n.Node)
		case n.Run == nil:
			f.see("%s has none", n.Node)
		case n.Run.Decision != e.run.Decision && n.Etcd.ClusterID == e.run.ClusterID:
			f.see("%s joined since", n.Node)
		case n.Run.Decision != e.run.Decision:
			f.fail("%s was restored by %s, the other nodes by %s", n.Node, n.Run.Decision, e.run.Decision)
			f.next = cmp.Or(f.next, "bring the node into the cluster of the other nodes: "+hint.Plugin("rejoin", n.Node).For(e.scope.Hints))
		case n.Run.State == stateComplete:
			f.see("%s complete", n.Node)
		case !slices.Contains(n.Open, n.Run.Name):
			f.fail("%s: run %s is %s", n.Node, n.Run.Name, n.Run.State)
		}
	}
}

// stateComplete is the value of journal.Complete.
const stateComplete = "complete"

func (e *evaluation) alarms(f *finding) {
	for _, n := range e.answering(f) {
		if len(n.Etcd.Alarms) > 0 || n.Disk != "" { // etcd raises no alarm for a full disk
			f.fail("%s: %s", n.Node, cmp.Or(strings.Join(n.Etcd.Alarms, ", "), n.Disk))
			f.next = e.next()
			continue
		}
		f.see("%s none", n.Node)
	}
}

// nextStart fails for each component that only runs because it has read a file before that was removed.
func (e *evaluation) nextStart(f *finding) {
	for _, n := range e.facts {
		for _, gone := range n.GoneFiles {
			f.fail("%s: %s", n.Node, gone.Words())
		}
	}
	f.next = e.next()
}

// answering returns the nodes whose etcd answers. The check Leader reports the other nodes.
func (e *evaluation) answering(f *finding) []Facts {
	var some []Facts
	for _, n := range e.etcds {
		if n.Etcd.Error != "" {
			f.doubt("%s: etcd does not answer", n.Node)
			continue
		}
		some = append(some, n)
	}
	return some
}

// serving returns the nodes whose API server is ready.
func (e *evaluation) serving() []Facts {
	var some []Facts
	for _, n := range e.apis {
		if n.API.Error == "" {
			some = append(some, n)
		}
	}
	return some
}

// patience is the maximum age of a lease renewal or other sign of life. Leases are renewed every two to
// ten seconds. An older lease, or a clock that differs by more, fails the check.
const patience = time.Minute

// leftovers checks for files that a run should have removed. Files that only use disk space are not a
// fault.
func (e *evaluation) leftovers(f *finding) {
	for _, n := range e.facts {
		if n.Files.Error != "" {
			f.doubt("%s: %s", n.Node, n.Files.Error)
			continue
		}

		for _, path := range n.Files.Agents {
			f.fail("%s: %s is in the manifest directory", n.Node, path)
		}
		for _, path := range n.Files.Parked {
			f.fail("%s: %s is left over", n.Node, path)
		}

		switch {
		case len(n.Files.Agents)+len(n.Files.Parked) > 0:
			f.next = "compare them with the files in the manifest directory and remove them; or, if a restore is unfinished: " + hint.Plugin("resume").For(e.scope.Hints)
		case n.Files.Uploads == 1:
			f.see("%s none but 1 upload, which cleanup removes", n.Node)
		case n.Files.Uploads > 0:
			f.see("%s none but %d uploads, which cleanup removes", n.Node, n.Files.Uploads)
		default:
			f.see("%s none", n.Node)
		}
	}

	e.helpers(f)
}

const (
	// maxPodAge is the age after which a pod of this program counts as left over. A younger one may be in use.
	maxPodAge = time.Hour
	// maxDeletion is how long a kubelet may take to remove a deleted pod. After a restore, it pauses for up to two minutes.
	maxDeletion = 5 * time.Minute
)

// isLeftOver reports whether a pod of this program is neither in use nor about to be removed.
func isLeftOver(p apiserver.Pod, now time.Time) bool {
	if !p.Deleted.IsZero() {
		return now.Sub(p.Deleted) > maxDeletion
	}
	staysEnded := p.Ended() && !p.Mirror // a mirror pod only stays with its manifest, which leftovers reports
	return staysEnded || now.Sub(p.Created) > maxPodAge
}

// helpers checks for helper pods, and for the mirror pods of jobs.
func (e *evaluation) helpers(f *finding) {
	for _, n := range e.serving() {
		if n.API.HelpersError != "" {
			f.doubt("%s", n.API.HelpersError)
			continue
		}

		others := -e.scope.OwnPods
		for _, p := range n.API.Helpers {
			if !isLeftOver(p, n.Time) && !p.Mirror && p.Deleted.IsZero() {
				others++
			}
			if isLeftOver(p, n.Time) {
				f.fail("pod %s/%s (%s)", p.Namespace, p.Name, p.Phase)
				f.next = cmp.Or(f.next, hint.Kubectl("-n %s delete pods -l %s", hint.Path(p.Namespace), Selector).For(e.scope.Hints)) // cleanup over ssh does not delete pods
			}
		}

		if others > 0 {
			f.see("helper pods of other commands (%d), which cleanup removes unless they are in use", others)
		}
		return // all API servers return the same pods
	}

	if e.hasServers {
		f.doubt("helper pods: %s", noWitness)
	}
}

// State is the result of a check.
type State string

// The states.
const (
	OK      State = "ok"
	Failed  State = "failed"
	Unknown State = "unknown" // the check could not be made
	NotRun  State = "not run" // the check is optional, and could not be made
)

// IsOpen reports whether a check in this state keeps a report from being a success.
func (s State) IsOpen() bool { return s != OK && s != NotRun }

// Result is the result of a check with its evidence.
type Result struct {
	Check    string `json:"check"`
	State    State  `json:"state"`
	Evidence string `json:"evidence"`
	Next     string `json:"next,omitempty"`
}

// Report contains the results of all checks.
type Report struct {
	Run     string   `json:"run,omitempty"` // decision ID of the restore that was checked
	Results []Result `json:"results"`

	NodeProblems []NodeProblem `json:"nodeProblems,omitempty"` // all of them; the evidence of the check Nodes names only a few workers

	Nodes []string `json:"-"` // names of the Nodes in Kubernetes; empty if no API server has listed them

	LeaseExcess time.Duration `json:"-"` // by how much the longest lease of a controller outlasts the default

	StatusHint string `json:"-"` // the value of Result.Next that only refers to status
}

// Err returns ErrFailed if a check failed, ErrUnknown if a check could not be made, and otherwise nil.
func (r *Report) Err() error {
	failed := r.names(Failed)
	unknown := r.names(Unknown)

	next := ""
	for _, worst := range []State{Failed, Unknown} {
		for _, result := range r.Results {
			if next == "" && result.State == worst {
				next = result.Next
			}
		}
	}

	err := error(nil)
	switch {
	case len(failed) > 0:
		err = fmt.Errorf("%w: %s", ErrFailed, strings.Join(failed, ", "))
	case len(unknown) > 0:
		err = fmt.Errorf("%w: %s", ErrUnknown, strings.Join(unknown, ", "))
	}
	if err != nil && next != "" {
		err = hint.New(err, "%s", next)
	}
	return err
}

func (r *Report) names(s State) []string {
	var names []string
	for _, result := range r.Results {
		if result.State == s {
			names = append(names, result.Check)
		}
	}
	return names
}

// finding collects the evidence of one check.
type finding struct {
	failed, unknown, good []string
	notes                 []string // evidence that is shown in every state
	next                  string
	notRun                string // why an optional check was not made; only counts without other evidence
}

func (f *finding) fail(format string, args ...any) {
	f.failed = append(f.failed, fmt.Sprintf(format, args...))
}

func (f *finding) doubt(format string, args ...any) {
	f.unknown = append(f.unknown, fmt.Sprintf(format, args...))
}

func (f *finding) see(format string, args ...any) {
	f.good = append(f.good, fmt.Sprintf(format, args...))
}

func (f *finding) note(format string, args ...any) {
	f.notes = append(f.notes, fmt.Sprintf(format, args...))
}

// result returns the worst state, with its evidence only.
func (f *finding) result(check string) Result {
	r := Result{Check: check, State: OK, Evidence: strings.Join(f.good, "; "), Next: f.next}
	switch {
	case len(f.failed) > 0:
		r.State = Failed
		r.Evidence = strings.Join(append(f.failed, f.unknown...), "; ")
	case len(f.unknown) > 0:
		r.State = Unknown
		r.Evidence = strings.Join(f.unknown, "; ")
	case len(f.good) == 0 && f.notRun != "":
		r.State = NotRun
		r.Evidence = f.notRun
	case len(f.good)+len(f.notes) == 0:
		r.State = Unknown
		r.Evidence = "no node was queried"
	default:
		r.Next = ""
	}
	r.Evidence = strings.TrimPrefix(strings.Join(append([]string{r.Evidence}, f.notes...), "; "), "; ")
	return r
}
