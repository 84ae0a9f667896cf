package cli

import (
	"os"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ProgramFor returns the builds for the nodes: the installed ones, and that of --node-program. It warns once if that
// file has another version.
func ProgramFor(o *ClusterOptions) (transport.Program, error) {
	if o.builds.Builds != nil {
		return o.builds, nil
	}

	installed, err := nodeprogram.Running(os.Getenv)
	if err != nil {
		return transport.Program{}, err
	}

	set := &nodeprogram.Set{Installed: installed}
	if o.NodeProgram != "" {
		if set.Given, err = installed.Open(o.NodeProgram); err != nil {
			return transport.Program{}, err
		}
		if set.Given.Version != installed.Version {
			o.Say("warning: --node-program %s has version %s, but this program has %s. They may not work together: replace the file, or omit the flag",
				o.NodeProgram, set.Given.Version, installed.Version)
		}
	}

	o.builds = transport.Program{Builds: set, Progress: &programCopies{reporter: o.Reporter(o.Streams), parts: map[string]float64{}}}
	return o.builds, nil
}

// programCopies shows the simultaneous copies of the program in one line, with the progress of the slowest one.
type programCopies struct {
	reporter *output.Progress

	mu          sync.Mutex
	parts       map[string]float64 // from 0 to 1, for each node whose copy has not ended
	size, shown int64              // bytes
}

// Sent implements transport.Progress.
func (c *programCopies) Sent(node string, done, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if size == 0 {
		delete(c.parts, node)
		if len(c.parts) == 0 {
			c.reporter.Finish()
		}
		return
	}

	if len(c.parts) == 0 {
		c.size = size
		c.shown = 0
		c.reporter.Start("copying the program", size)
	}

	c.parts[node] = float64(done) / float64(size)
	slowest := c.size
	for _, part := range c.parts {
		slowest = min(slowest, int64(part*float64(c.size)))
	}
	c.reporter.Add(slowest - c.shown)
	c.shown = slowest
}
