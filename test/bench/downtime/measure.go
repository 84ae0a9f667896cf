package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/timeline"
	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
)

// measurement contains the times of one repair. They count from its first command.
type measurement struct {
	parts      []part        // in their order
	whole      time.Duration // until the client has succeeded; without a client, until the last command has ended
	api        time.Duration // until the client has read the cluster's data
	none, some time.Duration // no API server was ready; at least one was not ready
	tail       time.Duration // from the moment at which all API servers were ready until the last command had ended
	processor  time.Duration // of the plugin, on the workstation and the nodes
}

// part is a command.
type part struct {
	name   string
	took   time.Duration
	output string // with times
}

// measure causes the state of a row, and measures its repair.
func (c *cluster) measure(r row) measurement {
	before := c.prepare(r.state)
	c.parts = nil
	c.meter.Take()
	if r.readOnly {
		r.repair(c)
		if r.end != nil {
			r.end(c)
		}
		c.settle()
		return measurement{parts: c.parts, whole: c.parts[0].took, processor: c.meter.Take()}
	}
	began := time.Now()
	c.log("the repair begins at " + began.UTC().Format(time.RFC3339Nano))
	seen, ended := c.repairWithClient(r, before.marker)
	m := measurement{parts: c.parts, whole: seen.back.Sub(began), api: seen.api.Sub(began)}
	c.settle()
	m.processor = c.meter.Take()
	m.none, m.some = probe.Outage(began, c.ready...)
	m.tail = ended.Sub(probe.AllReady(began, c.ready...))
	for i, ready := range c.ready {
		for _, gap := range probe.Gaps(began, ready) {
			c.log(fmt.Sprintf("%s was not ready from second %.1f on for %.1f s", c.nodes[i].Name, gap.From.Sub(began).Seconds(), gap.Length.Seconds()))
		}
	}
	c.log(m.String())
	c.keepJournals()
	c.verify(r, before)
	c.await(func(ctx context.Context) error { return c.objects.ClearDeployment(ctx, before.marker) })
	return m
}

// repairWithClient returns what the client has seen, and when the last command has ended. After a disaster, the client runs
// all the time. In a healthy cluster it starts after the commands, because it would succeed before the restore.
func (c *cluster) repairWithClient(r row, marker string) (seen service, ended time.Time) {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	client := c.startPod
	if r.rejoins {
		client = c.readFromMember
	}
	result := make(chan service, 1)
	run := func() { result <- client(ctx, marker) }
	if r.cause != nil {
		go run()
	}
	r.repair(c)
	ended = time.Now()
	timeout := time.AfterFunc(patience, cancel)
	defer timeout.Stop()
	if r.cause == nil {
		run()
	}
	seen = <-result
	c.must(seen.err)
	return seen, ended
}

// command measures a command on the workstation as a part of the current repair.
func (c *cluster) command(name string, args []string) {
	r := c.work.Run(c.t, timeline.Command(args...)...)
	c.log("$ " + strings.Join(args, " ") + "\n" + r.Stdout + r.Stderr)
	if r.Code != 0 {
		c.t.Fatalf("%s ended with %d:\n%s%s", name, r.Code, r.Stdout, r.Stderr)
	}
	c.parts = append(c.parts, part{name: name, took: r.Took, output: r.Stdout})
}

func (m measurement) String() string {
	var details []string
	if m.api > 0 {
		details = append(details, fmt.Sprintf("API@%.1f", m.api.Seconds()))
	}
	if m.processor > 0 {
		details = append(details, fmt.Sprintf("processor %.1f", m.processor.Seconds()))
	}
	for _, p := range m.parts {
		details = append(details, fmt.Sprintf("%s: %s exit@%.1f", p.name, timeline.Phases(p.output), p.took.Seconds()))
		if estimate := timeline.Estimate(p.output); estimate != "" {
			details = append(details, "estimate: "+estimate)
		}
	}
	return fmt.Sprintf("%.1f s (%s)", m.whole.Seconds(), strings.Join(details, "; "))
}
