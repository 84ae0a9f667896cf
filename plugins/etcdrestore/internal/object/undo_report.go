package object

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// undoReport is the output of undo -o json.
type undoReport struct {
	cli.TypeMeta
	Snapshot string     `json:"snapshot"`
	Revision int64      `json:"revision"`
	Time     *time.Time `json:"time,omitempty"`   // time of the revision, if undo has chosen it
	Change   int64      `json:"change,omitempty"` // revision of the change, if only one is reverted
	Server   string     `json:"server"`
	DryRun   bool       `json:"dryRun"`
	Error    string     `json:"error,omitempty"` // why undo stopped early
	Objects  []undoFact `json:"objects"`
	Warnings []string   `json:"warnings"`

	Omitted        []string     `json:"omitted,omitempty"`        // objects that were deleted together with these, and are not restored, as RESOURCE/NAMESPACE/NAME
	OmittedCommand string       `json:"omittedCommand,omitempty"` // the command that restores them
	Changes        []changeFact `json:"changes,omitempty"`        // the last changes of the objects, if none is missing
	// EarlierChanges contains the last change of each object before the restored state, newest first. They are not reverted.
	EarlierChanges []changeFact `json:"earlierChanges,omitempty"`
	// EarlierCommand restores the state before these changes.
	EarlierCommand string `json:"earlierCommand,omitempty"`
	// RepairCommand reverts the last change. undo does not take that change for the mistake, because it restored an earlier state.
	RepairCommand string `json:"repairCommand,omitempty"`
	// ReplaceCommands replace the objects that exist and differ, if --yes is added.
	ReplaceCommands []string `json:"replaceCommands,omitempty"`
	// Commands have to run in this order before undo is repeated: they keep the data of volumes, or remove obstacles.
	Commands []string `json:"commands,omitempty"`
	// Afterwards contains the commands that revert the temporary changes of commands, after undo has succeeded.
	Afterwards []string `json:"afterwards,omitempty"`

	command       string // the same command, without --yes
	connection    string // flags for the connection to the same cluster
	force         bool
	moment        *undo.Moment
	options       *UndoOptions
	state         *kubeobject.Index               // the state to restore from
	differences   map[kubeobject.Path][]fieldFact // from the cluster to that state, for the first objects that differ
	olderChanges  int                             // number of changes before those in Changes
	oldestCommand string                          // restores the state before all of Changes; "" if another command does that
	advice        []string                        // how to deal with the causes of failures
	missedCommand string                          // prints an object that is left out
	editable      bool                            // advice explains how to edit an object
	forbidden     bool                            // advice explains how to check permissions
	lacksKeys     bool                            // advice explains how to get the encryption keys
	usesKMS       bool                            // advice explains what to do about a KMS
	mayLose       bool                            // advice has the command that accepts a loss
	doubt         error                           // see UndoOptions
	doomed        bool                            // Commands keep the data of volumes
}

// undoFact is the planned or completed action for an object.
type undoFact struct {
	Action    undo.Action `json:"action"`
	Done      bool        `json:"done"`
	Resource  string      `json:"resource"`
	Namespace string      `json:"namespace,omitempty"`
	Name      string      `json:"name"`
	Needed    bool        `json:"needed,omitempty"`    // not selected, but needed by selected objects
	Dependent bool        `json:"dependent,omitempty"` // not selected, but Kubernetes deletes it with a selected object
	Recreated bool        `json:"recreated,omitempty"` // it was deleted, and an object with another UID has its name now
	Reason    string      `json:"reason,omitempty"`
	Fields    []string    `json:"fields,omitempty"` // fields that differ
	Notes     []string    `json:"notes,omitempty"`
	Untried   string      `json:"untried,omitempty"` // why the dry run did not include it
	// Altered contains the fields that the API server or another client has changed in the restored object, or in the dry run.
	Altered []fieldFact `json:"altered,omitempty"`

	missed      bool        // it is left out, and nothing else brings it back
	generated   bool        // Kubernetes derives it from other objects
	denied      bool        // the user may not read it
	differences []fieldFact // the values of Fields; nil if they are not printed
}

// command returns this command line for the state at a revision, or for the latest state if revision is 0.
func (o *UndoOptions) command(revision int64) string { return o.commandIn(o.namespace(), revision) }

// commandIn is like command, with another value of -n.
func (o *UndoOptions) commandIn(namespace string, revision int64) string {
	c := hint.Plugin("undo", o.Snapshot).With(o.Chosen...).Flag("n", namespace).Flag("l", o.Selector).
		Flag(cli.ProviderConfigFlag, o.configFile()).Flag("etcd-prefix", o.Prefix).
		Flag("revision", revisionWord(revision)).Flag("change", revisionWord(o.Change)).
		When(o.Force, "force").When(o.Status, "restore-status").When(o.OtherCluster, "allow-other-cluster").When(o.AllowDataLoss, "allow-data-loss")
	if usesNodes := o.Snapshot == nodeapi.FromLive || o.configFile() == ""; usesNodes {
		c = c.Via(o.Nodes.Way(o.moreHosts...))
	}
	return c.For(o)
}

// revisionWord returns a revision as the value of a flag, or "" for 0.
func revisionWord(revision int64) string {
	if revision <= 0 {
		return ""
	}
	return strconv.FormatInt(revision, 10)
}

func newUndoReport(o *UndoOptions, server string, state *kubeobject.Index) (*undoReport, error) {
	r := &undoReport{
		TypeMeta: cli.Kind("Undo"), Snapshot: o.Snapshot, Revision: state.Revision, Change: o.Change, Server: server, DryRun: !o.Yes,
		Objects: []undoFact{}, Warnings: notation.ListField(o.warnings), command: o.command(o.Revision), force: o.Force, moment: o.moment, Changes: changeFacts(o.changes),
		connection: o.Connection(), options: o, state: state, RepairCommand: o.repairCommand, doubt: o.doubt,
	}

	for _, c := range o.earlier {
		r.EarlierChanges = append(r.EarlierChanges, newChangeFact(c))
	}
	if n := len(o.earlier); n > 0 {
		r.EarlierCommand = o.forcedCommand(o.earlier[n-1].Revision - 1)
	}
	if n := len(r.Changes); n > 0 {
		r.olderChanges = len(o.changes) - n
		before := r.Changes[n-1].Revision - 1
		if command := o.forcedCommand(before); before < r.Revision && command != r.EarlierCommand {
			r.oldestCommand = command
		}
	}

	if o.moment == nil {
		return r, nil
	}
	if m := o.moment; m.Earlier > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s had already been deleted before that; to restore from before these deletions: %s", output.Count(m.Earlier, "object"), o.command(m.Before)))
	}
	at, err := state.Time()
	r.Time = notation.TimeField(at)
	return r, err
}

// setPlan adds the objects and warnings of the plan.
func (r *undoReport) setPlan(p *undo.Plan) {
	for _, i := range p.Items {
		notMissed := i.Action == undo.Leave && !i.Missed
		identical := i.Action == undo.Same && len(i.Notes)+len(i.Altered) == 0
		if i.Dependent && (notMissed || identical) {
			continue
		}
		r.Objects = append(r.Objects, undoFact{
			Action: i.Action, Done: i.Done, Resource: i.Resource.String(), Namespace: i.Namespace, Name: i.Name, Needed: i.Needed, Dependent: i.Dependent,
			Reason: i.Reason, Fields: i.Fields, Notes: i.Notes, Untried: i.Untried, Altered: fieldFacts(i.Altered), missed: i.Missed,
			Recreated: i.Recreated, generated: isGenerated(r.state, i.Path), denied: isDenied(i), differences: r.differences[i.Path],
		})
		r.advise(i)
	}

	r.setOmitted(p)
	r.setReplace(p)
	r.Warnings = append(r.Warnings, p.Warnings...)
	r.setCommands(p)
	if len(p.Undecodable) > 0 && !r.lacksKeys && !r.usesKMS {
		if advice := r.options.keyWords(r.state, p.Undecodable[0].Cause); advice != "" {
			r.Warnings = append(r.Warnings, advice)
		}
	}
}

// advise adds the way around the cause of a failure, once for each kind of cause.
func (r *undoReport) advise(i *undo.Item) {
	if i.Missed && r.missedCommand == "" {
		r.missedCommand = r.options.getCommand(i.Path, r.Revision)
	}
	if i.Action != undo.Fail {
		return
	}

	forbidden := apierrors.IsForbidden(i.Cause) && !i.Explained
	if forbidden && !r.forbidden {
		r.forbidden = true
		command := "kubectl auth can-i --list"
		if i.Namespace != "" {
			command += " -n " + output.Quote(i.Namespace)
		}
		r.advice = append(r.advice, "to list your permissions: "+command+r.connection, r.options.lockedOutAdvice())
	}

	if errors.Is(i.Cause, undo.ErrMayLose) && !r.mayLose {
		r.mayLose = true
		anyway := *r.options
		anyway.AllowDataLoss = true
		r.advice = append(r.advice, "to accept the risk of data loss, preview that: "+anyway.command(anyway.Revision))
	}

	r.adviseOnKeys(i)
	refused := apierrors.IsInvalid(i.Cause) || apierrors.IsBadRequest(i.Cause) || forbidden
	creationRefused := refused && i.Fields == nil // only an existing object has fields that differ
	needsEdit := creationRefused || errors.Is(i.Cause, undo.ErrOldVersion)
	if !r.editable && needsEdit && !isDenied(i) {
		r.editable = true
		r.advice = append(r.advice, "to correct an object by hand, print it, edit it and pass it to kubectl create: "+r.options.getCommand(i.Path, r.Revision))
	}
}

// getCommand returns the command that prints an object for kubectl create.
func (o *UndoOptions) getCommand(p kubeobject.Path, revision int64) string {
	c := hint.Plugin("get", o.Snapshot, p.Resource.String()+"/"+p.Name).Switch("for-apply").Flag("n", p.Namespace).
		Shell(o.keysForGet()).Flag("etcd-prefix", o.Prefix)
	if o.Revision > 0 {
		c = c.Flag("revision", revisionWord(revision))
	}
	return c.When(p.Resource.String() == "secrets", "show-secrets").For(o)
}

// setOmitted adds the objects that were deleted together with the plan's objects, and the command that restores them.
func (r *undoReport) setOmitted(p *undo.Plan) {
	if len(p.Omitted) == 0 {
		return
	}
	for _, path := range p.Omitted {
		r.Omitted = append(r.Omitted, pathWords(path))
	}
	r.OmittedCommand = r.commandFor(p.Origins)
}

// commandFor returns the command that restores other objects from the same state.
func (r *undoReport) commandFor(paths []kubeobject.Path) string {
	all := *r.options
	if all.Change > 0 {
		all.Revision = all.Change - 1
		all.Change = 0
	}
	all.Chosen = nil
	all.Selector = ""
	all.Force = false
	for _, path := range paths {
		all.Chosen = append(all.Chosen, pathWords(path))
	}
	return all.commandIn("", all.Revision)
}

// setCommands adds the commands that remove the obstacles of a plan. While the data of a volume is in danger, they end
// no deletion, because the command that keeps the data can fail.
func (r *undoReport) setCommands(p *undo.Plan) {
	const retain = ` -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`
	for _, name := range p.Doomed {
		r.Commands = append(r.Commands, "kubectl patch persistentvolumes "+output.Quote(name)+retain+r.connection)
	}
	for _, command := range p.Rescue {
		r.Commands = append(r.Commands, command+r.connection)
	}
	r.doomed = len(r.Commands) > 0
	if r.doomed {
		return
	}

	for _, command := range p.Afterwards {
		r.Afterwards = append(r.Afterwards, command+r.connection)
	}
	for _, command := range p.Unblock {
		r.Commands = append(r.Commands, command+r.connection)
	}

	if !p.Stuck {
		r.Commands = append(r.Commands, waitCommands(p, r.connection)...)
	}
	if len(p.Volumes) > 0 {
		r.Commands = append(r.Commands, r.commandFor(p.Volumes)+" --yes")
	}
}

// waitCommands returns commands that wait until deletions are complete. If a namespace or a CRD is being deleted,
// it is enough to wait for that.
func waitCommands(p *undo.Plan, connection string) (commands []string) {
	const most = 5
	awaited := map[string]bool{} // names of namespaces and CRDs
	for _, i := range p.Items {  // CRDs and namespaces come first
		blocks := i.Ending && !i.Done && i.Action != undo.Leave
		crdAwaited := i.Resource.Group != "" && awaited[i.Resource.String()]
		covered := awaited[i.Namespace] || crdAwaited
		if !blocks || covered || len(commands) == most {
			continue
		}

		if isNamespace(i.Resource) || i.Resource.Resource == "customresourcedefinitions" {
			awaited[i.Name] = true
		}
		command := "kubectl wait --for=delete --timeout=5m " + output.Quote(i.Resource.String()+"/"+i.Name)
		if i.Namespace != "" {
			command += " -n " + output.Quote(i.Namespace)
		}
		commands = append(commands, command+connection)
	}
	return commands
}

// failure returns the error of an undo or dry run that has ended with err.
func (r *undoReport) failure(err error) error {
	if err != nil {
		return output.WithHint(err, "run it again to continue: %s --yes", r.command)
	}

	// Conflicts next to restored objects are not a failure, because they may be temporary changes that undo has advised.
	onlyConflicts := !r.DryRun && r.done() == 0 && len(r.ReplaceCommands) > 0
	n := r.count(undo.Fail)
	what := "failed"
	next := "fix the problems marked with x above, then run undo again. It continues with the remaining objects"
	switch {
	case n == 0 && onlyConflicts:
		n = r.count(undo.Conflict)
		what = "differed, and stayed unchanged"
		next = "check the differences, and then run the commands with --force above"
	case n == 0:
		return r.doubt
	case n == len(r.denied()):
		what = "could not be read"
		next = "repeat the command as a user with more permissions"
	case r.DryRun:
		what = "would fail"
		next = "fix the problems marked with x above, or select only the other objects"
	}

	if len(r.Commands) > 0 {
		next = "read the reasons and warnings above, then run the commands in order"
	}
	return output.WithHint(fmt.Errorf("%w: %s %s", ErrUndone, output.Count(n, "object"), what), "%s", strings.Join(append([]string{next}, r.advice...), "\n"))
}

func (r *undoReport) count(actions ...undo.Action) (n int) {
	for _, f := range r.Objects {
		for _, a := range actions {
			if f.Action == a {
				n++
			}
		}
	}
	return n
}

// done returns the number of restored objects.
func (r *undoReport) done() (n int) {
	for _, f := range r.Objects {
		if f.Done {
			n++
		}
	}
	return n
}
