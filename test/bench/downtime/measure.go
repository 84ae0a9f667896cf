package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
)

// measurement contains the times of one round.
type measurement struct {
	parts      []part        // in their order, up to the running pod
	whole      time.Duration // from the first command until the last part has ended
	none, some time.Duration // no API server was ready; at least one was not ready. Both begin with the first command at the earliest
	tail       time.Duration // from the moment at which all API servers were ready until the last command had ended
}

// part is a command, a step by hand, or the wait for the pod.
type part struct {
	name string
	took time.Duration
}

// part measures do as a part of the current round.
func (c *cluster) part(name string, do func()) {
	began := time.Now()
	do()
	c.parts = append(c.parts, part{name, time.Since(began)})
}

// measure causes the state of a row, and measures its repair.
func (c *cluster) measure(r row) (m measurement) {
	c.row, c.parts = r.name(), nil
	c.prepare(r.state)
	load := loadAverage()
	began := time.Now()
	r.repair(c)
	ended := time.Now()
	if !r.noPod {
		c.part("pod", c.runPod)
	}
	m.parts, m.whole = c.parts, time.Since(began)
	if r.end != nil {
		r.end(c)
	}
	c.settle() // later interruptions count, too
	for _, gap := range probe.Gaps(began, c.ready...) {
		c.log(fmt.Sprintf("no API server was ready from second %.1f on for %.1f s", gap.From.Sub(began).Seconds(), gap.Length.Seconds()))
	}
	for i, ready := range c.ready {
		for _, gap := range probe.Gaps(began, ready) {
			c.log(fmt.Sprintf("%s was not ready from second %.1f on for %.1f s", c.nodes[i].Name, gap.From.Sub(began).Seconds(), gap.Length.Seconds()))
		}
	}
	if !r.noPod {
		m.none, m.some = probe.Outage(began, c.ready...)
		m.tail = ended.Sub(probe.AllReady(began, c.ready...))
	}
	c.t.Logf("%-18s %5.1f s (%s); API servers: %.1f s none, %.1f s not all, %.1f s ready before the end; load before: %s",
		c.row, m.whole.Seconds(), describe(m.parts), m.none.Seconds(), m.some.Seconds(), m.tail.Seconds(), load)
	if len(c.nodes) > 1 && slices.ContainsFunc(m.parts, func(p part) bool { return p.name == "run" || p.name == "recover" && !r.rejoins }) {
		c.logReport()
	}
	return m
}

// loadAverage returns the load of this machine during the last minute, which includes the cluster.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	load, _, _ := strings.Cut(string(text), " ")
	return load
}

// prepare brings the healthy cluster into a state.
func (c *cluster) prepare(s state) {
	c.clean()
	c.noteDataDir()
	if s.bytes > c.filled {
		c.fill(s.bytes - c.filled)
		c.filled = s.bytes
		c.settle()
	}
	if !s.noPod || s.restore {
		c.restartKubelets()
	}
	if s.restore {
		c.takeSnapshot()
		c.node.Must(c.t, "sync")
		c.t.Logf("the snapshot has %s bytes", c.size())
	}
	if s.cause != nil {
		s.cause(c)
	}
}

// restartKubelets gives each round the same start. A kubelet doubles the pause before it watches its pods again with each
// failure, and remembers the failures of the previous round for two minutes.
func (c *cluster) restartKubelets() {
	for _, n := range c.nodes {
		n.RestartKubelet(c.t)
	}
	time.Sleep(5 * time.Second) // until they have listed their objects
}

// runPod creates a Deployment as soon as that is possible, and waits until its pod runs.
func (c *cluster) runPod() {
	name := "new-" + strconv.FormatInt(time.Now().Unix(), 10)
	c.await(func(ctx context.Context) error { return c.objects.Deploy(ctx, name, c.image, 1) })
	c.await(func(ctx context.Context) error { return c.objects.Reconciled(ctx, name, 1) })
	_ = c.objects.ClearDeployment(c.t.Context(), name) // its pod does nothing
}

func describe(parts []part) string {
	var words []string
	for _, p := range parts {
		words = append(words, fmt.Sprintf("%s %.1f", p.name, p.took.Seconds()))
	}
	return strings.Join(words, ", ")
}
