package snapshotx

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// errUndone is returned if undo has not restored all keys of its plan.
var errUndone = reason.With(errors.New("not all keys were restored"), reason.PartlyDone)

// mostKeys is how many keys of one kind the text names. JSON has all of them.
const mostKeys = 100

// undoReport is the output of undo -w json.
type undoReport struct {
	Source   string        `json:"source"`
	Revision int64         `json:"revision"` // of the state to restore from
	Endpoint string        `json:"endpoint"`
	DryRun   bool          `json:"dryRun"`
	Deletion *deletionJSON `json:"deletion,omitempty"` // absent if undo has not searched for one, or has found none
	Command  string        `json:"command"`            // carries out this plan

	Create   int `json:"create"`   // number of missing keys to create
	Replace  int `json:"replace"`  // number of keys whose value --force replaces
	Differs  int `json:"differs"`  // number of keys that keep another value
	Leased   int `json:"leased"`   // number of keys that are not written because of a lease
	Spared   int `json:"spared"`   // number of missing keys that are not written because another deletion has removed them
	Same     int `json:"same"`     // number of keys that have their value already
	Restored int `json:"restored"` // number of keys that were written and read back

	Keys []undoKeyJSON `json:"keys"` // sorted, without those that have their value already

	options *UndoOptions
	from    undoState
	plan    *keyundo.Plan
}

// deletionJSON is the deletion that undo has found. It does not count keys with a lease, unless one was selected alone.
type deletionJSON struct {
	LastRevision int64      `json:"lastRevision,omitempty"` // absent if the source lacks the deletion itself
	NotBefore    *time.Time `json:"notBefore,omitempty"`    // equal to notAfter if the time is known; absent without such a bound
	NotAfter     *time.Time `json:"notAfter,omitempty"`
	Keys         int        `json:"keys"`
	Size         int64      `json:"size"`      // bytes of the keys and their values
	Truncated    bool       `json:"truncated"` // it may have begun before the history, so that keys are missing
}

// undoKeyJSON is a key in the plan of undo.
type undoKeyJSON struct {
	Key    string `json:"key"`              // as the argument KEY takes it, with \xNN for invisible bytes
	Size   int    `json:"size"`             // bytes of the value
	Action string `json:"action"`           // create, replace, differs, leased or spared
	Result string `json:"result,omitempty"` // restored, changed (by another client), too-large or unverified; absent if it was not written
}

func newUndoReport(o *UndoOptions, endpoint string, from undoState, plan *keyundo.Plan) *undoReport {
	r := &undoReport{
		Source: o.Source, Revision: from.At.Revision, Endpoint: endpoint, DryRun: !o.Yes, Keys: []undoKeyJSON{},
		options: o, from: from, plan: plan,
	}
	r.Command = r.carryOut().For(hints(&o.Archives))
	if d := r.from.Deletion; d != nil {
		r.Deletion = &deletionJSON{d.Last, notation.TimeField(d.NotBefore), notation.TimeField(d.NotAfter), d.Keys, d.Bytes, d.Truncated}
	}

	counts := map[keyundo.Action]*int{
		keyundo.Create: &r.Create, keyundo.Replace: &r.Replace, keyundo.Differs: &r.Differs, keyundo.Leased: &r.Leased,
		keyundo.Spared: &r.Spared, keyundo.Same: &r.Same,
	}
	for _, i := range plan.Items {
		*counts[i.Action]++
		if i.Result == keyundo.Restored {
			r.Restored++
		}
		if i.Action != keyundo.Same {
			r.Keys = append(r.Keys, undoKeyJSON{notation.KeyWord(i.Key), i.Size, string(i.Action), string(i.Result)})
		}
	}
	slices.SortFunc(r.Keys, func(a, b undoKeyJSON) int { return strings.Compare(a.Key, b.Key) })
	return r
}

// carryOut returns the command that carries out the plan.
func (r *undoReport) carryOut() hint.Command {
	c := r.from.command
	if r.options.Overwrite.Force {
		c = c.Flag("planned-at", fmt.Sprint(r.plan.Revision))
	}
	return c.Switch("yes")
}

// count returns the number of keys with a result.
func (r *undoReport) count(result keyundo.Result) (n int) {
	for _, i := range r.plan.Items {
		if i.Result == result {
			n++
		}
	}
	return n
}

// failure returns the error of the command after the keys were written. err is the error of the writes.
func (r *undoReport) failure(err error) error {
	undone := fmt.Errorf("%w: %d of %d", errUndone, r.Restored, r.Create+r.Replace)
	switch {
	case err != nil && r.Restored+r.count(keyundo.Unverified) == 0:
		return r.afterCompaction(err)
	case err != nil:
		return r.afterCompaction(withMoreHint(fmt.Errorf("%w are confirmed: %w", undone, err), "to restore the remaining keys: %s", r.carryOut()))
	case r.count(keyundo.TooLarge) > 0:
		return output.WithHint(undone, "the condition that protects a key makes its request larger than the original one. "+
			"Raise etcd's --max-request-bytes, then restore the remaining keys: %s", r.carryOut())
	case r.count(keyundo.Changed) > 0:
		return output.WithHint(undone, "another client writes these keys; for a new plan: %s", r.from.command)
	case r.Restored == 0 && r.Differs > 0:
		return output.WithHint(fmt.Errorf("%.0wnothing was restored, and undo has kept the other value of %s", errUndone, output.Count(r.Differs, "key")),
			"to replace existing keys, preview that: %s", r.from.command.Switch("force"))
	}
	return nil
}

// afterCompaction adds the command for a snapshot to the hint of a full database, because its repair removes etcd's history.
func (r *undoReport) afterCompaction(err error) error {
	if !errors.Is(err, etcdclient.ErrNoSpace) || !undosource.IsLive(r.Source) {
		return err
	}
	return withMoreHint(err, "after the compaction, use that snapshot: %s", r.options.commandUntil("SNAPSHOT", r.Revision, r.from.Until))
}

// withMoreHint adds a line to the hint of err.
func withMoreHint(err error, format string, args ...any) error {
	more := hint.Advise(format, args...)
	if hint.Of(err) == "" {
		return output.WithHint(err, "%s", more)
	}
	return output.WithHint(err, "%s\n%s", hint.AdviceOf(err), more)
}

// Print writes the report in the given format.
func (r *undoReport) Print(w io.Writer, format output.Format) error {
	result := output.Result{JSON: r, Simple: r.words(), Fields: r.fields()}
	if err := result.Print(w, format); err != nil || format == output.Simple || format == output.JSON {
		return err
	}

	w = output.Words(w)
	if format == output.Fields {
		for _, k := range r.Keys {
			if _, err := fmt.Fprintf(w, "\n\"Key\" : %s\n\"Action\" : %s\n\"Result\" : %s\n", k.Key, k.Action, k.Result); err != nil {
				return err
			}
		}
		return nil
	}

	var rows [][]string
	for _, g := range r.groups() {
		for _, k := range g.keys[:min(len(g.keys), mostKeys)] {
			rows = append(rows, []string{k.Key, output.Size(int64(k.Size)), k.Action, k.Result})
		}
		if more := len(g.keys) - mostKeys; more > 0 {
			rows = append(rows, []string{fmt.Sprintf("and %d more", more), "", g.keys[0].Action, g.keys[0].Result})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return output.WriteTable(w, []string{"key", "size", "action", "result"}, rows)
}

func (r *undoReport) fields() []output.Field {
	fields := []output.Field{{Name: "Revision", Column: "revision", Value: r.Revision}}
	if d := r.from.Deletion; d != nil {
		fields = append(fields,
			output.Field{Name: "Deleted", Column: "deleted", Value: timeWords(*d)},
			output.Field{Name: "Deleted keys", Column: "deleted keys", Value: d.Keys},
			output.Field{Name: "Deleted size", Column: "deleted size", Value: d.Bytes, Text: output.Size(d.Bytes)},
			output.Field{Name: "Truncated", Column: "truncated", Value: d.Truncated})
	}
	return append(fields,
		output.Field{Name: "Dry run", Column: "dry run", Value: r.DryRun},
		output.Field{Name: "Create", Column: "create", Value: r.Create},
		output.Field{Name: "Replace", Column: "replace", Value: r.Replace},
		output.Field{Name: "Differs", Column: "differs", Value: r.Differs},
		output.Field{Name: "Leased", Column: "leased", Value: r.Leased},
		output.Field{Name: "Spared", Column: "spared", Value: r.Spared},
		output.Field{Name: "Same", Column: "same", Value: r.Same},
		output.Field{Name: "Restored", Column: "restored", Value: r.Restored})
}
