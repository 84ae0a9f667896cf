package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// log appends a text to the log of the current repair.
func (c *cluster) log(text string) {
	if c.logs == "" {
		return
	}
	f, err := os.OpenFile(filepath.Join(c.logs, c.logName+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	c.must(err)
	defer f.Close()
	fmt.Fprintln(f, text)
}

// keepJournals copies the plugin's journals, which have the exact time of each step.
func (c *cluster) keepJournals() {
	if c.logs == "" {
		return
	}
	for _, n := range c.nodes {
		for _, run := range n.Runs(c.t) {
			n.CopyTo(c.t, filepath.Join(lab.RunsDir, run, "journal.jsonl"), filepath.Join(c.logs, c.logName+"-"+n.Name+"-"+run+".jsonl"))
		}
	}
}

// inspect logs and returns the output of a command of the plugin, which may fail.
func (c *cluster) inspect(command string) string {
	r := c.work.Run(c.t, append([]string{pluginName, command}, c.work.SSH()...)...)
	c.log("$ " + command + "\n" + r.Stdout + r.Stderr)
	return r.Stdout + r.Stderr
}

// reportFailure prints an error and the cluster's status, and logs the containers of each node with their last output.
func (c *cluster) reportFailure(err error) {
	c.log(fmt.Sprint("FAILED: ", err))
	c.t.Logf("%s FAILED: %v\n%s", c.logName, err, c.inspect("status"))
	c.keepJournals()
	for _, n := range c.nodes {
		r := n.Run(c.t, "bash", "-c", `crictl ps -a; ls -d /var/lib/etcd* /etc/kubernetes/manifests/*
			tail -n 30 /var/log/kubelet.log /var/log/pods/*/{etcd,kube-apiserver}/*.log`)
		c.log("state of " + n.Name + ":\n" + r.Stdout + r.Stderr)
	}
}
