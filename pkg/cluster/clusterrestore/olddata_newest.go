package clusterrestore

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// NewestRestore returns the ID of the restore that rollback --to-old-data undoes if the user names none. If that would be a guess,
// it returns an error with the commands for the last restores. flags follow each of them, and begin with a space.
func NewestRestore(ctx context.Context, f *fleet.Fleet, history nodeapi.History, flags string) (string, error) {
	if err := fleet.Unasked(f.Nodes); err != nil { // they may have a newer restore
		return "", err
	}

	r, why := history.ToUndo()
	if len(history) == 0 {
		return "", f.NoRun(fmt.Errorf("%w: %w", journal.ErrNoRun, why))
	}

	if why == nil && r.State == string(journal.Complete) {
		replaced, err := isReplaced(ctx, f, r)
		if err != nil {
			return "", err
		}
		if replaced {
			why = fmt.Errorf("etcd no longer has the data of the newest restore, %s", r.ID)
		}
	}

	if why != nil {
		return "", hint.New(fmt.Errorf("%.0wnothing was changed: no run ID is given, and %w", nodeapi.ErrWhich, why), "%s", choices(f, history, flags))
	}
	return r.ID, nil
}

// UndoHint returns the end of a hint, with the command that undoes the last restore. It returns "" if that is a guess.
func UndoHint(w fleet.Workstation, history nodeapi.History) string {
	r, err := history.ToUndo()
	if err != nil {
		return ""
	}
	return fmt.Sprintf("; to undo the last restore, of %s ago: %s", notation.Period(time.Since(r.Begun)), hint.Plugin("rollback", r.ID).Switch("to-old-data").For(w))
}

// isReplaced reports whether the members belong to another cluster than the one that a restore has created. The record of
// a restore survives a restore with other tools, kubeadm reset, and the deletion of a StatefulSet.
func isReplaced(ctx context.Context, f *fleet.Fleet, r nodeapi.PastRestore) (bool, error) {
	plane, err := f.Survey(ctx, fleet.SurveyRequest{})
	if err != nil {
		return false, err
	}

	replaced := false
	for _, n := range plane.Nodes {
		if n.Report == nil || n.Report.Data.ClusterID == "" {
			continue
		}
		if n.Report.Data.ClusterID == r.ClusterID {
			return false, nil
		}
		replaced = true
	}
	return replaced, nil
}

// maxChoices is the number of restores for which a hint has a command.
const maxChoices = 3

// choices returns the hint with the commands that the user may have meant.
func choices(f *fleet.Fleet, history nodeapi.History, flags string) string {
	if r := history[0]; r.State == nodeapi.StateUnfinished {
		return "finish it: " + hint.Plugin("resume", r.ID).For(f)
	}

	lines := []string{"check the status: " + hint.Plugin("status").For(f)}
	for _, r := range history {
		if !r.HasOldData || len(lines) > maxChoices {
			continue
		}

		kind := "restore"
		if r.RollbackOf != "" {
			kind = "rollback"
		}
		command := hint.Plugin("rollback", r.ID).Switch("to-old-data").Shell(flags).For(f)
		lines = append(lines, fmt.Sprintf("undo the %s of %s ago, and lose all writes since then: %s", kind, notation.Period(time.Since(r.Begun)), command))
	}
	return strings.Join(lines, "\n  or ")
}
