package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// This file implements remedy.User.

// Confirm implements remedy.User.
func (r *recovering) Confirm(ctx context.Context, chosen *remedy.Remedy, accepted bool) error {
	cli.Show(r.Streams, r.screenOf(chosen))
	err := cli.Confirm(ctx, r.Streams, accepted, "Apply this fix?")

	open := remedy.RiskNames(r.request().Open(chosen))
	if len(open) == 0 || !errors.Is(err, output.ErrNoTerminal) {
		return err
	}
	return output.WithHint(fmt.Errorf("%w: %s", remedy.ErrNotAccepted, strings.Join(open, ", ")),
		"answer at a terminal, or %s", hint.Again().When(!r.Yes, "yes").List("accept", open))
}

// CanAnswer implements remedy.User.
func (r *recovering) CanAnswer() bool { return output.CanAsk(r.Streams) }

// Warn implements remedy.User.
func (r *recovering) Warn(text string) { r.Say("%s", text) }

// IsGone implements remedy.User. Only the typed name of the node means yes.
func (r *recovering) IsGone(ctx context.Context, q remedy.Question) (bool, error) {
	var p output.Page
	if v := q.Plane.Verdict; r.introduced != q.Plane {
		r.introduced = q.Plane
		p.Fold("", "  ", strings.ToUpper(v.State)+": "+v.Message)
		p.Raw("")
	}
	p.Line("%s Type its name to %s. Any other answer changes nothing.", questionText(q), consequenceText(q))
	fmt.Fprint(r.Streams.ErrOut, p.String())

	answer, err := output.Ask(ctx, r.Streams, "Name:")
	return err == nil && answer == q.Node.Name, err
}

func questionText(q remedy.Question) string {
	question := "Is " + q.Node.Name + " gone for good?"
	switch {
	case q.Node.Wiped() && q.Then == remedy.RemovesMember:
		return q.Node.Name + " can only join again without its old member. Has each kubeadm join there ended?"
	case q.Node.Wiped():
		return "A kubeadm join in progress looks like a reset. " + question
	case q.Node.Report != nil:
		return "Do you give up the data of " + q.Node.Name + "?"
	}
	return question
}

// consequenceText continues "Type its name to".
func consequenceText(q remedy.Question) string {
	switch {
	case q.Then == remedy.RemovesMember:
		return "remove its member from the cluster"
	case q.Then == remedy.AssertsDestroyed:
		return "assert that its disk is destroyed, and to restore the cluster without it. If it runs again, you get a split brain"
	case q.Plane.Unstarted(q.Node):
		return "restore the cluster without that member"
	}
	return "restore the cluster without it. It must not boot with its old data afterwards"
}
