package cli

import (
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Steps shows the steps of a run that this process carries out, and the progress of steps that copy data.
type Steps struct {
	*output.Progress // for the copies
	display          *RunProgress
}

// NewSteps returns the display for the flag --progress. The caller has to close it.
func NewSteps(w io.Writer, mode output.ProgressMode) *Steps {
	return &Steps{output.NewProgress(mode, w), newNodeProgress(w, mode)}
}

// Close ends the display.
func (s *Steps) Close() {
	s.Finish()
	s.display.Close()
}

// Start begins a copy of total bytes.
func (s *Steps) Start(what string, total int64) {
	s.display.makeRoom(true)
	s.Progress.Start(what, total)
}

// Finish ends the copy, if there is one.
func (s *Steps) Finish() {
	s.Progress.Finish()
	s.display.makeRoom(false)
}

// Begin implements workflow.Progress.
func (s *Steps) Begin(phase, step string, undo bool) {
	event := journal.Intent
	if undo {
		event = journal.Undoing
	}
	s.display.Node(nodeapi.RunStatus{Phase: phase, Step: step, Event: string(event), Since: time.Now(), GoingBack: undo})
}

// End implements workflow.Progress.
func (s *Steps) End(phase, step string, undo bool, err error) {
	s.Finish()
	status := nodeapi.RunStatus{Phase: phase, Step: step, Event: string(journal.Done), Since: time.Now(), GoingBack: undo}
	switch {
	case err != nil:
		status.Event = string(journal.Failed)
		status.Error = err.Error()
	case undo:
		status.Event = string(journal.Undone)
	}
	s.display.Node(status)
}
