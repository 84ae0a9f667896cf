package clusterrestore_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// world simulates three nodes with journals in memory, to test the workstation with failures in any step.
type world struct {
	nodes []*node
	mu    sync.Mutex
	bell  chan struct{} // closed and replaced at every change
}

// node simulates one node.
type node struct {
	w    *world
	name string

	run     string // name of the run; "" before it begins
	records []journal.Record
	working bool
	words   map[string]bool
	outcome string
	back    bool
	commit  bool
	jobs    []transport.Job
	files   int                  // number of files that the node has received
	down    bool                 // the node cannot be reached
	deaf    map[string]bool      // signals that do not reach the node
	fail    map[string]string    // errors of steps
	kill    string               // the step in which the process is killed, once
	refuse  *transport.ExitError // error of the preflight checks with the snapshot
	pinned  string               // why the data directory must keep its path
	lacks   []string             // phases that this node does not have
	busy    string               // why a job ends without creating a run
	late    time.Duration        // time until that
	dead    error                // why no job can be started
	slow    bool                 // a job does not start
	refused error                // why the API server rejects the helper pod
	cut     chan struct{}        // closed when the connections break

	checks    int           // number of commands node plan FILE
	tellDelay time.Duration // from a signal until the answer

	// receive replaces the answer to node receive for the snapshot; nil: the node has it already.
	receive func() (transport.Arrived, error)

	lowPriority bool // it has received a file that was not urgent
}

func newWorld(names ...string) *world {
	w := &world{bell: make(chan struct{})}
	for _, name := range names {
		w.nodes = append(w.nodes, &node{w: w, name: name, words: map[string]bool{}, deaf: map[string]bool{}, fail: map[string]string{}, cut: make(chan struct{})})
	}
	return w
}

func (w *world) byName() clusterrestore.Nodes {
	nodes := clusterrestore.Nodes{}
	for _, n := range w.nodes {
		nodes[n.name] = n
	}
	return nodes
}

func (w *world) node(name string) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == name })]
}

// change changes the world, and wakes all goroutines that wait for a change.
func (w *world) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
	close(w.bell)
	w.bell = make(chan struct{})
}

// await waits until a condition is true.
func (w *world) await(ctx context.Context, so func() bool) error {
	for {
		w.mu.Lock()
		met, bell := so(), w.bell
		w.mu.Unlock()
		if met {
			return nil
		}
		select {
		case <-bell:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (n *node) write(r journal.Record) {
	n.w.change(func() {
		r.Seq, r.Time = len(n.records)+1, time.Now()
		n.records = append(n.records, r)
		switch r.Event {
		case journal.Committed:
			n.commit = true
		case journal.Undoing:
			n.back = true
		case journal.Finished:
			n.outcome, n.working = string(r.Outcome), false
		}
	})
}

// steps returns the steps of a node, in order.
var steps = []string{"stage/data", "stage/go", "stop/manifests", "stop/others", "cutover/manifest", "start/etcd", "start/commit", "verify/ready", "post-restore/tidy"}

var errKilled = errors.New("killed")

// work runs the steps of a node, after the last one in its journal.
func (n *node) work(ctx context.Context, back bool) {
	if n.back {
		back = true
	}
	for _, step := range steps {
		if back {
			break
		}
		if n.has(step, journal.Done) || n.isWithout(step) {
			continue
		}
		if step == "stage/data" && n.stopsFirst() {
			n.write(journal.Record{Event: journal.Intent, Step: noderestore.StepHalt})
		}
		n.write(journal.Record{Event: journal.Intent, Step: step})
		err := n.do(ctx, step)
		switch {
		case errors.Is(err, errKilled):
			n.w.change(func() { n.working = false })
			return
		case err != nil:
			n.write(journal.Record{Event: journal.Failed, Step: step, Error: err.Error(), Reason: reason.Of(err)})
			if n.commit {
				n.w.change(func() { n.working = false })
				return
			}
			back = true
		default:
			n.write(journal.Record{Event: journal.Done, Step: step})
			if step == "start/commit" {
				n.write(journal.Record{Event: journal.Committed})
			}
		}
	}
	if !back {
		n.write(journal.Record{Event: journal.Finished, Outcome: journal.Complete})
		return
	}
	for _, step := range slices.Backward(steps) {
		if n.has(step, journal.Intent) && !n.has(step, journal.Undone) {
			n.write(journal.Record{Event: journal.Undoing, Step: step})
			n.write(journal.Record{Event: journal.Undone, Step: step})
		}
	}
	n.write(journal.Record{Event: journal.Finished, Outcome: journal.RolledBack})
}

// stopsFirst reports whether the node's first job has the setting StopFirst.
func (n *node) stopsFirst() bool {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return len(n.jobs) > 0 && strings.Contains(strings.Join(n.jobs[0].Args, " "), `"StopFirst":true`)
}

// isWithout reports whether the node has no etcd or no API server for which it would need the step.
func (n *node) isWithout(step string) bool {
	phase, _, _ := strings.Cut(step, "/")
	return slices.Contains(n.lacks, phase)
}

func (n *node) has(step string, e journal.Event) bool {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return slices.ContainsFunc(n.records, func(r journal.Record) bool { return r.Step == step && r.Event == e })
}

// meeting limits how long a stopped node waits for the others.
const meeting = 2 * time.Minute

// took is the duration of a step.
const took = time.Second

// hold limits how long a staged node waits for the signal to continue.
const hold = 15 * time.Minute

func (n *node) do(ctx context.Context, step string) error {
	<-time.After(took) // of the test's fake clock
	if why := n.fail[step]; why != "" {
		return errors.New(why)
	}
	killed := false
	n.w.change(func() {
		if killed = n.kill == step; killed {
			n.kill = ""
		}
	})
	if killed {
		return errKilled
	}
	told := func(word string) bool { return n.words[word] }
	switch step {
	case "stage/go":
		ctx, cancel := context.WithTimeout(ctx, hold)
		defer cancel()
		err := n.w.await(ctx, func() bool { return told("go") || told("abort") })
		if err != nil {
			return errors.New("this node was not told to continue")
		}
	case "stop/others":
		ctx, cancel := context.WithTimeout(ctx, meeting)
		defer cancel()
		all := func() bool {
			return !slices.ContainsFunc(n.w.nodes, func(o *node) bool {
				return !slices.ContainsFunc(o.records, func(r journal.Record) bool { return r.Step == "stop/others" })
			})
		}
		err := n.w.await(ctx, func() bool { return told("abort") || n.w.oneIsBack() || all() })
		if err != nil {
			return errors.New("the nodes have not met")
		}
		if n.w.givenUp() && !n.mustGiveUp() {
			return fmt.Errorf("%w: cp1", noderestore.ErrAborted)
		}
	case "start/commit": // waits until all nodes serve
		served := func() bool {
			return !slices.ContainsFunc(n.w.nodes, func(o *node) bool {
				return !o.isWithout("start/etcd") && !slices.ContainsFunc(o.records, func(r journal.Record) bool { return r.Step == "start/etcd" && r.Event == journal.Done })
			})
		}
		_ = n.w.await(ctx, func() bool { return n.w.oneIsBack() || served() || told("abort") })
		if n.w.givenUp() {
			return fmt.Errorf("%w: cp1", noderestore.ErrAborted)
		}
	}
	if step != "post-restore/tidy" && n.mustGiveUp() {
		return noderestore.ErrToldBack
	}
	return nil
}

// mustGiveUp reports whether the node got the signal to roll back, and still can.
func (n *node) mustGiveUp() bool {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return !n.commit && n.words["abort"]
}

// givenUp is oneIsBack for callers that do not hold the lock.
func (w *world) givenUp() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.oneIsBack()
}

// oneIsBack reports whether a node has rolled back. The caller holds the lock.
func (w *world) oneIsBack() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.back })
}

func (n *node) Name() string { return "host-" + n.name }
func (n *node) Close() error { return nil }

// Leave implements transport.Node.
func (n *node) Leave(ctx context.Context, j transport.Job) error {
	if err := n.reach(); err != nil {
		return err
	}
	if n.dead != nil {
		return n.dead
	}
	if n.slow {
		<-ctx.Done()
		return ctx.Err()
	}
	if n.refuse != nil {
		n.busy = "its checks have failed"
	}
	if n.busy != "" {
		n.w.change(func() { n.jobs = append(n.jobs, j) })
		return nil
	}
	busy := false
	n.w.change(func() {
		n.jobs = append(n.jobs, j)
		busy = n.working || n.outcome != ""
		n.working = n.outcome == ""
		if n.run == "" {
			n.run = "20260102T030405Z-aaaaaa"
		}
	})
	if busy {
		return nil
	}
	if len(n.records) == 0 {
		n.write(journal.Record{Event: journal.Created})
	}
	go n.work(context.WithoutCancel(ctx), slices.Contains(j.Args, "rollback"))
	return nil
}

func (n *node) reach() error {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.down {
		return fmt.Errorf("%s: %w", n.Name(), transport.ErrConnection)
	}
	return n.refused
}

// Cut breaks all connections and refuses new ones.
func (n *node) Cut() {
	n.w.change(func() {
		n.down = true
		close(n.cut)
		n.cut = make(chan struct{})
	})
}

func (n *node) Mend() { n.w.change(func() { n.down = false }) }

// Run implements transport.Node.
func (n *node) Run(ctx context.Context, c transport.Command) error {
	if err := n.reach(); err != nil {
		return err
	}
	switch args := fleettest.Words(c.Args); strings.Join(args[:2], " ") {
	case "node receive":
		n.w.change(func() {
			n.files++
			n.lowPriority = n.lowPriority || !slices.Contains(args, "--urgent")
		})
		if isSnapshot := snapshot.HasTrailer(number(args[3])); isSnapshot && n.receive != nil {
			arrived, err := n.receive()
			return errors.Join(err, n.say(c, arrived))
		}
		return n.say(c, transport.Arrived{Path: "/uploads/" + args[5], Have: number(args[3]), Complete: true})
	case "node plan":
		if args[2] == "-" {
			return n.plan(c)
		}
		n.w.change(func() { n.checks++ })
		if n.refuse != nil {
			return n.refuse
		}
		return n.say(c, struct{}{})
	case "node tell":
		var r nodeapi.TellRequest
		if err := json.Unmarshal([]byte(args[2]), &r); err != nil {
			return err
		}
		return n.tell(c, string(r.Signal), r.Run)
	case "node follow":
		return n.follow(ctx, c)
	case "node runs":
		return n.say(c, map[string]any{"items": n.runs()})
	}
	return &transport.ExitError{Node: n.name, Code: 2, Message: fmt.Sprintf("unknown %q", c.Args)}
}

func number(s string) (n int64) {
	_, _ = fmt.Sscan(s, &n)
	return n
}

func (n *node) say(c transport.Command, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		_, err = c.Stdout.Write(append(text, '\n'))
	}
	return err
}

func (n *node) plan(c transport.Command) error {
	text, err := io.ReadAll(c.Stdin)
	if err != nil {
		return err
	}
	plan, err := noderestore.Decode(text)
	if err != nil {
		return &transport.ExitError{Node: n.name, Code: 2, Message: err.Error()}
	}
	plan.Node = part(n.name)
	if n.pinned != "" || slices.Contains(c.Args, "--data-dir-mode=swap") {
		plan.Node.Mode, plan.Node.Why = noderun.ModeSwap, n.pinned
	}
	return n.say(c, plan)
}

func part(name string) noderun.Part {
	return noderun.Part{Member: name, Mode: noderun.ModeManifest, OldData: "/var/lib/etcd", NewData: "/var/lib/etcd-new", Folder: "/etc/kubernetes/manifests"}
}

func (n *node) tell(c transport.Command, word, _ string) error {
	deaf, none, late := false, false, false
	n.w.change(func() {
		deaf, none = n.deaf[word], n.run == ""
		late = word == "abort" && n.commit || word == "go" && n.back
		if !deaf && !none && !late {
			n.words[word] = true
		}
	})
	time.Sleep(n.tellDelay)
	switch {
	case deaf:
		return fmt.Errorf("%s: %w", n.name, transport.ErrConnection)
	case none:
		return &transport.ExitError{Node: n.name, Code: 2, Message: "no such run"}
	case late:
		return &transport.ExitError{Node: n.name, Code: 6, Message: "it is too late"}
	}
	return n.say(c, struct{}{})
}

func (n *node) status() map[string]any {
	state := n.outcome
	switch {
	case state != "":
	case n.back:
		state = "going back"
	default:
		state = "unfinished"
	}
	step, changed := "", time.Time{}
	for _, r := range n.records {
		if changed = r.Time; r.Step != "" {
			step = r.Step
		}
	}
	return map[string]any{
		"name": n.run, "state": state, "committed": n.commit, "goingBack": n.back, "working": n.working, "step": step, "changed": changed.Truncate(time.Second),
		"decisionID": testID, "member": n.name, "members": []string{"cp1", "cp2", "cp3"},
	}
}

func (n *node) runs() []any {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.run == "" {
		return []any{}
	}
	return []any{n.status()}
}

func (n *node) follow(ctx context.Context, c transport.Command) error {
	n.w.mu.Lock()
	cut := n.cut
	n.w.mu.Unlock()
	forJob := slices.ContainsFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, "--job=") })
	if n.busy != "" && forJob && slices.Contains(c.Args, "--job="+n.jobs[0].Name) {
		<-time.After(n.late)
		return n.say(c, map[string]string{"absent": "nothing was started: " + n.busy})
	}
	if forJob && len(n.runs()) == 0 {
		return n.say(c, map[string]string{"absent": "nothing was started"})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-cut:
			cancel()
		case <-ctx.Done():
		}
	}()
	for told := 0; ; {
		var fresh []journal.Record
		var end map[string]any
		err := n.w.await(ctx, func() bool {
			fresh = slices.Clone(n.records[told:])
			if n.run != "" && (n.outcome != "" || !n.working) {
				end = n.status()
			}
			return len(fresh) > 0 || end != nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w: it broke", n.name, transport.ErrConnection)
		}
		for _, r := range fresh {
			if err := n.say(c, map[string]any{"record": r}); err != nil {
				return err
			}
		}
		if told += len(fresh); end != nil {
			return n.say(c, map[string]any{"state": end})
		}
	}
}

// progress records its calls.
type progress struct {
	mu    sync.Mutex
	lines []string
	on    func(nodeapi.RunStatus) // called when the status of a node changes
}

func (p *progress) Sent(node string, done, size int64) {}
func (p *progress) Phase(name string)                  { p.note("phase " + name) }
func (p *progress) Warn(err error)                     { p.note("warning " + err.Error()) }

func (p *progress) Node(s nodeapi.RunStatus) {
	p.note(s.Node + " " + s.Phase + "/" + s.Step + " " + s.Event + " " + s.Outcome)
	if p.on != nil {
		p.on(s)
	}
}

func (p *progress) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line)
}

const testID = "20260102T030405Z-4f2a"

// testPlan returns a plan for three nodes.
func testPlan(t testing.TB) *clusterrestore.Plan {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 10, Bytes: 10_000}))
	d := noderestore.Decision{
		ID: testID, Token: "token-4f2a", Snapshot: noderestore.Snapshot{Path: file, Size: 8},
		InitialCluster: "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380",
	}
	cluster, err := d.Cluster()
	if err != nil {
		t.Fatal(err)
	}
	d.ClusterID = fmt.Sprintf("%x", cluster.ID)
	p := &clusterrestore.Plan{APIVersion: clusterrestore.APIVersion, Kind: clusterrestore.Kind, Decision: d, Nodes: map[string]noderun.Part{}}
	for _, name := range []string{"cp1", "cp2", "cp3"} {
		p.Nodes[name] = part(name)
	}
	p.Request.Source = openSource(t, file)
	return p
}

func runPlan(ctx context.Context, p *clusterrestore.Plan, nodes clusterrestore.Nodes, o clusterrestore.Options) (*clusterrestore.Result, error) {
	own := *p // parallel tests share a plan
	own.Members = nodes
	return own.Run(ctx, o)
}

func testOptions(p *progress) clusterrestore.Options {
	return clusterrestore.Options{
		Settings: settings.Settings{Hold: hold, Meet: meeting, Serve: time.Minute, Watch: 30 * time.Minute, Straggler: time.Minute}, Reach: time.Minute,
		Progress: p, Command: func(words string) string { return "etcd-restore " + words },
	}
}
