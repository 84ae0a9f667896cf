package topology

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// problem is a problem of a node whose etcd may still serve.
type problem struct {
	message   string
	remedy    string // sentence without its period; may be ""
	publish   bool   // kubeadm-config has to name etcd's data directory
	dated     bool   // a wrong clock can be the cause
	steps     []step // fix the problem, or show its cause
	sentence  bool   // the message is about etcd itself, or the problem is not urgent
	component bool   // the component cannot run without etcd
	link      bool   // it is a broken link of the chain, so the verdict begins with it
	alone     bool   // it is only for node status, because the diagnosis of all nodes has a better one
}

// fixedBy returns a problem that some steps on the node fix.
func fixedBy(message string, steps ...step) problem { return problem{message: message, steps: steps} }

// advice returns the problem as a sentence. The sentence starts with but if the problem is not one of
// etcd.
func (p problem) advice(but string) Advice {
	message := but + p.message + "."
	if p.sentence || but == "" {
		message = strings.ToUpper(p.message[:1]) + p.message[1:] + "."
	}
	if p.remedy != "" {
		message += " " + p.remedy + "."
	}
	if len(p.steps) == 0 {
		p.steps = []step{do(decision.Save{})}
	}
	return Advice{StateDegraded, message, p.steps}
}

// onNode returns a problem with commands for the node.
func onNode(message string, texts ...string) []problem {
	return []problem{{message: message, steps: commands(texts...)}}
}

func (r *Report) noQuotaLeft() []problem {
	if !r.full() {
		return nil
	}
	return []problem{{message: "the database is full, and etcd refuses all writes" + r.usage(), steps: byRecover(), sentence: true}}
}

// dataUnread returns a problem if the operating system denies access to the data of etcd.
func (r *Report) dataUnread() []problem {
	if !r.Data.Unread || !r.Root {
		return nil
	}
	return onNode("its data cannot be read: "+cmp.Or(r.Data.DatabaseError, r.Data.Error), "ls -la "+hint.Path(r.Data.Path))
}

// noNextStart returns a problem if etcd serves, but the kubelet may not start it again.
func (r *Report) noNextStart() []problem {
	switch {
	case !r.Health.Serves || r.Etcd.Error == "":
		return nil
	case r.doubled():
		return onNode("more than one file in " + r.Manifests.Path + " is an etcd manifest, and the kubelet may start either of them")
	}
	command := "ls -la " + hint.Path(r.Manifests.Path)
	if r.mistyped() {
		command, _ = r.seekManifest()
	}
	return onNode("its etcd runs without a manifest, and the kubelet will not start it again: "+r.Etcd.Error, command)
}

// noRestart returns a problem for each component that runs, although a file in its flags is gone.
func (r *Report) noRestart() (all []problem) {
	if len(r.badCertificates()) > 0 { // that problem has a repair
		return nil
	}
	for _, gone := range r.GoneFiles {
		all = append(all, fixedBy(gone.Words(), append(r.program(gone.Component).putBack(gone.Path), lookAgain())...))
	}
	return all
}

// otherNextTime returns a problem if a systemd unit will start etcd with another data directory than the
// running one uses. A kubelet restarts etcd as soon as its manifest changes.
func (r *Report) otherNextTime() []problem {
	by := r.Etcd.Runner()
	if by.ByKubelet() || !r.Health.Serves || r.Data.InUse {
		return nil
	}
	return onNode(fmt.Sprintf("its etcd does not use %s, where %s will look for its data when it is next started", r.Data.Path, by.Name()),
		by.Command(nodesetup.Show))
}

// filesGone returns a problem if etcd serves, and its files were deleted, moved or replaced after its start.
func (r *Report) filesGone() []problem {
	d := r.Data
	inspected := r.Root && d.Path != "" && !d.Assumed && !d.Unread
	replaced := !d.InUse && r.Etcd.Runner().ByKubelet() // for a unit, see otherNextTime
	gone := d.Missing || d.NoLog || replaced
	if !r.Health.Serves || !inspected || !gone {
		return nil
	}
	dir := d.Path
	if d.NoLog {
		dir = cmp.Or(d.WALPath, d.Path)
	}
	return onNode("its etcd runs on files that are not in " + dir + ", so a restart can cause data loss. " +
		"Save a snapshot now. If you have moved the files, move them back")
}

func (r *Report) alarmed() (all []problem) {
	for _, alarm := range r.Health.Alarms {
		switch {
		case strings.Contains(alarm, noSpace), strings.Contains(alarm, "no leader"): // the database is full: reported above; no leader: not an alarm
		case !strings.Contains(alarm, schema.AlarmCorrupt):
			all = append(all, problem{message: "etcd has raised an alarm: " + alarm, sentence: true})
		}
	}
	if slices.Contains(r.Health.accused(), r.Data.MemberID) {
		all = append(all, onNode("its data differs from the other members: etcd has raised the alarm CORRUPT")...)
	}
	return all
}

func (r *Report) crashing() []problem {
	why := r.lastError()
	if why == "" {
		return nil
	}
	return onNode("etcd has exited: "+why, r.logs("etcd"))
}

func (r *Report) kubeletDown() []problem {
	switch why := r.whyNoPods(); {
	case r.Bare(), why == runtimeStopped:
	case r.kubelet().IsUnknown():
		return onNode("it is not known whether the kubelet runs: "+r.kubelet().Why(), "systemctl status kubelet")
	case why == kubeletRetrying:
		return onNode(r.causeClause(why), kubeletLog)
	case why != 0:
		return []problem{brokenLink(r.causeClause(why), thenLookAgain(r.startKubelet())...)}
	case !r.Kubelet.Healthy:
		return []problem{fixedBy("the kubelet is failing: "+r.Kubelet.Error, try(decision.RestartKubelet{}, r.fixKubelet()...))}
	}
	return nil
}

func (r *Report) runtimeDown() []problem {
	if r.Runtime.Error == "" || r.Bare() {
		return nil
	}
	if r.whyNoPods() == runtimeStopped {
		return []problem{brokenLink(r.causeClause(runtimeStopped), r.startKubelet()...)}
	}

	status := "systemctl status " + r.runtimeUnit()
	all := onNode("the containers cannot be listed: "+r.Runtime.Error, status)
	all[0].alone = slices.Contains([]cause{runtimeMasked, runtimeCrashing, runtimeSilent}, r.whyNoPods())        // kubeletDown names the cause
	if unit := r.failure().Runtime; unit != nil && strings.HasPrefix(unit.State, "active") && !unit.Restarting { // it hangs
		all[0].steps = []step{try(decision.StartRuntime{}, all[0].steps...)}
	}
	return all
}

// findUnhealthy adds findings about problems of a node other than those of its member.
func (c *ControlPlane) findUnhealthy(n *Node) {
	r := n.Report
	lacksAllFiles := r.cleared() && !r.Health.Serves // one finding says that
	if r == nil || n.Excluded || lacksAllFiles {
		return
	}

	remoteEtcdServes := n.isClient() && r.Health.Serves
	serves := n.State == Serving || remoteEtcdServes
	if why := cmp.Or(r.Data.DatabaseError, r.Data.Error); n.State == Damaged && !r.Data.Unread && why != "" && r.crashes() == "" {
		c.add(Finding{Kind: NodeUnhealthy, Node: n.Name, Message: n.Name + ": its data cannot be read: " + why})
	}
	if r.RunsError != "" && r.Root {
		c.addProblem(n, onNode("its restore journals cannot be read: "+r.RunsError, lookAtRuns)[0])
	}

	problems := slices.Concat(r.problems(), c.brokenLinks(n), c.brokenEndpoint(r))
	if c.clockDiffers(r) {
		problems = append([]problem{c.clockProblem(r)}, slices.DeleteFunc(problems, func(p problem) bool { return p.dated })...)
	}

	for _, p := range problems {
		follows := p.component && (!serves || c.inRun(n)) // a restore keeps the component stopped
		if !p.alone && !follows {
			c.addProblem(n, c.withRepair(n, p))
		}
	}
}

// addProblem adds the finding for a problem of a node.
func (c *ControlPlane) addProblem(n *Node, p problem) {
	f := Finding{Kind: NodeUnhealthy, Node: n.Name, Message: n.Name + ": " + p.message, remedy: p.remedy}
	if p.link {
		f.link = p.message
	}
	if n.Member == nil && n.State == Foreign && !n.Report.Kubelet.Running { // only the verdict knows the order in which such nodes can start
		c.add(f)
		return
	}

	f.steps = forNode(n.Name, p.steps...).Steps
	f.Command = FirstCommand(p.steps)
	c.add(f)
}

// noSpace is etcd's name for the alarm of a full database.
const noSpace = "NOSPACE"

// full reports whether etcd refuses writes.
func (r *Report) full() bool {
	return r.Data.QuotaUse >= 1 || slices.ContainsFunc(r.Health.Alarms, func(a string) bool { return strings.Contains(a, noSpace) })
}

// usage returns a clause with the size that etcd compares with its quota. The file is larger, because bbolt reserves space.
func (r *Report) usage() string {
	size := uint64(math.Round(r.Data.QuotaUse * float64(r.Etcd.Quota)))
	if size == 0 {
		return ""
	}

	free := ""
	if used := uint64(r.Health.DBInUse); used > 0 && used < size {
		free = ", including " + humanize.Bytes(size-used) + " of free pages"
	}
	return fmt.Sprintf("; it has %s%s, and the quota is %s", humanize.Bytes(size), free, humanize.Bytes(uint64(r.Etcd.Quota)))
}

// nearlyFull returns a warning if the database may soon be full. etcd still serves, so no urgent step
// is suggested: API servers compact the database regularly, and undo needs the remaining history. A
// defragmentation only helps if there are free pages, and blocks each member for a while.
func (r *Report) nearlyFull() []problem {
	if r.Data.QuotaUse <= safety.NearlyFull || r.full() {
		return nil
	}
	text := fmt.Sprintf("the database has used %d%% of its quota: once that is full, etcd refuses all writes", int(100*r.Data.QuotaUse)) + r.usage()
	if used := float64(r.Health.DBInUse) / float64(max(1, r.Etcd.Quota)); used == 0 || used > safety.NearlyFull {
		return []problem{{message: text + ". Raise --quota-backend-bytes, or find the keys that use the space with ls", sentence: true}}
	}

	return []problem{{message: text + ". Defragment it at a quiet time, because each member pauses", steps: []step{do(defragment())}, sentence: true}}
}

// restart returns the steps that restart the programs of the control plane on the node.
func (r *Report) restart() (steps []step) {
	for _, name := range Components() {
		if restart := r.runner(name).Command(nodesetup.RestartNoWait); restart != "" {
			steps = append(steps, commands(restart)...) // etcd may wait for other members
		}
	}
	if r.Bare() {
		return steps
	}
	return append(steps, commands(r.restartContainers(Components()...), restartKubelet)...)
}

func (r *Report) component(name string) Component {
	for _, c := range r.Manifests.Components {
		if c.Name == name {
			return c
		}
	}
	if r.Events != nil && r.Events.Name == name {
		return r.Events.Component
	}
	return Component{}
}

// runner returns what runs a component.
func (r *Report) runner(component string) nodesetup.Runner {
	if component == "etcd" {
		return r.Etcd.Runner()
	}
	return r.component(component).Runner()
}

// Bare reports whether systemd units run all components, without a kubelet.
func (r *Report) Bare() bool {
	static := func(c Component) bool { return c.Runner().ByKubelet() }
	staticEtcd := r.Role.HasEtcd() && r.Etcd.Runner().ByKubelet()
	return r.Kubelet.ConfigError != "" && !staticEtcd && !slices.ContainsFunc(r.Manifests.Components, static)
}

// saying returns why a container has ended, as the end of a sentence, or "".
func (k *Container) saying() string {
	if k == nil || k.LastWords == "" {
		return ""
	}
	return ": " + k.LastWords
}

// crashes returns why etcd has ended although a kubelet restarts it, or "". Log lines from before the
// last change of its manifest are ignored.
func (r *Report) crashes() string {
	c := r.component("etcd")
	k := c.Container
	switch {
	case r.Etcd.Runner().ByController():
		return r.Etcd.Ended
	case k == nil, r.Health.Serves, !r.Kubelet.Running, r.Etcd.Error != "", c.outdated():
		return ""
	case k.LastWords == "" && k.State == "exited" && k.Restarts > 1:
		return fmt.Sprintf("exit code %d", k.ExitCode)
	default:
		return k.LastWords
	}
}

// outdated reports whether the container ended before its manifest was changed.
func (c Component) outdated() bool {
	return c.Container != nil && c.Container.Finished != nil && c.Changed != nil && c.Changed.After(*c.Container.Finished)
}
