package cli

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Waiting prints what the program is waiting for, if it takes long. The caller has to call over at the
// end.
func (o *ClusterOptions) Waiting(what string) (over func()) {
	stop := make(chan struct{})
	var reminding sync.WaitGroup
	reminding.Go(func() {
		begun := time.Now()
		timer := time.NewTimer(Silence)
		defer timer.Stop()
		for {
			select {
			case <-stop:
				return
			case <-timer.C:
				o.Note(fmt.Sprintf("waiting for %s (%s so far)", what, output.Seconds(time.Since(begun))))
				timer.Reset(Reminder)
			}
		}
	})

	return sync.OnceFunc(func() {
		close(stop)
		reminding.Wait()
	})
}

// Disconnect closes the connections to the nodes, and warns if that fails. While a restore has stopped the API servers, helper pods
// cannot be deleted.
func (o *ClusterOptions) Disconnect(nodes *fleet.Nodes) {
	defer o.Waiting("helper pods to be deleted")()
	if err := nodes.Close(); err != nil {
		fmt.Fprintf(o.Streams.ErrOut, "warning: a helper pod could not be deleted, and will end by itself; to delete it earlier, when an API server answers and no restore is running: %s\n",
			hint.Plugin("cleanup").For(o))
	}
}

// Note prints a line of progress.
func (o *ClusterOptions) Note(line string) {
	switch o.Progress.On(o.Streams.ErrOut) {
	case output.ProgressNone:
	case output.ProgressJSON:
		// An error must not stop the work.
		_ = output.WriteJSON(o.Streams.ErrOut, SayLine{MessageType: "message", Message: line})
	default:
		output.ClearBar(o.Progress, o.Streams.ErrOut)
		fmt.Fprintln(o.Streams.ErrOut, line)
	}
}

// Say prints a message in addition to the result.
func (o *ClusterOptions) Say(format string, args ...any) {
	var p output.Page
	p.Fold("", "  ", fmt.Sprintf(format, args...))
	output.ClearBar(o.Progress, o.Streams.ErrOut)
	fmt.Fprint(o.Streams.ErrOut, p.String())
}

// NewRunProgress returns the display for a run on the nodes with these names. The caller has to close it.
func (o *ClusterOptions) NewRunProgress(run string, names []string) *RunProgress {
	viaAPI := func(name string) bool { return len(o.SSH) == 0 || slices.Contains(o.inPods, name) }
	return o.withDetail(newClusterProgress(o.Streams.ErrOut, o.Progress, run, names, viaAPI))
}

// NewNodeProgress returns the display for a run on one node. The caller has to close it.
func (o *Options) NewNodeProgress(streams Streams) *RunProgress {
	return o.withDetail(newNodeProgress(streams.ErrOut, o.Progress))
}

// BeBrief reduces the progress of a command's runs to one line for each phase, unless the user has chosen --progress plain.
func BeBrief(o *Options) {
	if o.Progress != output.ProgressPlain {
		o.phases = map[string]bool{}
	}
}

func (o *Options) withDetail(p *RunProgress) *RunProgress {
	if o.phases != nil {
		p.Brief(o.phases)
	}
	return p
}
