package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// watchInterval is the pause between two updates.
const watchInterval = 2 * time.Second

// watch updates the status until Ctrl-C, which is not an error.
func (o *StatusOptions) watch(ctx context.Context) error {
	show := o.printNext
	if o.Format == cli.Text && output.Redraws(o.Streams.Out) {
		b := cli.NewBlock(output.Words(o.Streams.Out))
		_ = b.Draw("", []string{"Checking the control plane ..."}) // the first update takes a while
		show = func(s clusterStatus) error {
			return b.Draw("", strings.Split(strings.TrimSuffix(s.Words(), "\n"), "\n"))
		}
		defer output.DropEcho(o.Streams.Out)
	}

	defer cli.KeepLogins(ctx, &o.ClusterOptions)()
	c := connection{options: o}
	defer c.close()

	for {
		err := o.watchOnce(ctx, &c, show)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if !task.Wait(ctx, watchInterval) {
			return nil
		}
	}
}

// printNext prints one update after the other. It is used if the output is not a terminal.
func (o *StatusOptions) printNext(s clusterStatus) error {
	if o.Format == cli.Text {
		fmt.Fprintf(o.Streams.Out, "--- %s\n", s.Time.Format(time.RFC3339))
	}
	return o.Print(o.Streams.Out, s)
}

func (o *StatusOptions) watchOnce(ctx context.Context, c *connection, show func(clusterStatus) error) error {
	nodes, err := c.open(ctx)
	if err != nil {
		return err
	}
	status, err := o.diagnose(ctx, nodes)
	if err != nil {
		return err
	}
	c.broken = slices.ContainsFunc(status.Nodes, func(n topology.Node) bool { return n.State == topology.Unreached })
	return show(status)
}

// connection keeps the connections to the nodes between updates. If nodes could not be reached, it
// reconnects, but with helper pods only every podsInterval.
type connection struct {
	options *StatusOptions
	nodes   *fleet.Fleet
	opened  time.Time
	broken  bool
}

// podsInterval is the time between two attempts with helper pods.
const podsInterval = 30 * time.Second

func (c *connection) open(ctx context.Context) (*fleet.Fleet, error) {
	if c.nodes != nil {
		allConnected := !c.broken && len(c.nodes.Failed) == 0 && c.nodes.Why == nil
		tooSoonForPods := len(c.options.SSH) == 0 && time.Since(c.opened) < podsInterval
		if allConnected || tooSoonForPods {
			return c.nodes, nil
		}
		c.close()
	}

	nodes, err := cli.OpenAny(ctx, &c.options.ClusterOptions)
	if err != nil {
		return nil, err
	}
	c.nodes = nodes
	c.opened = time.Now()
	return nodes, nil
}

func (c *connection) close() {
	if c.nodes != nil {
		_ = c.nodes.Close() // helper pods that are left have a deadline
	}
	c.nodes = nil
}
