package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/internal/fleet/ready"
)

// TestReadyPageIsText checks that text from nodes cannot add markup or end a block of commands.
func TestReadyPageIsText(t *testing.T) {
	t.Parallel()
	const hostile = "x\n```\n# title | <img src=a> [link](b) \x1b[2J"
	report := &ready.Report{
		Cluster: hostile, Nodes: []string{hostile}, Backup: hostile,
		Preparations: []ready.Preparation{{Name: "ssh", Answer: ready.No, Detail: hostile, Hint: hostile, Next: []string{"k " + hostile}}},
		Disasters:    []ready.Disaster{{Title: "all data lost", Answer: ready.No, Steps: []ready.Step{{Text: hostile, Commands: []string{"k " + hostile}}}}},
	}
	inBlock := false
	for line := range strings.Lines(readiness{Report: report, asMarkdown: true}.Words()) {
		switch {
		case strings.Contains(line, "\x1b"), strings.HasPrefix(line, "# title"):
			t.Errorf("%q", line)
		case strings.HasPrefix(line, "```"):
			inBlock = !inBlock
		case inBlock != strings.HasPrefix(line, "k "), !inBlock && (strings.Contains(line, "<img") || strings.Contains(line, " [link") || strings.Contains(line, "title |")):
			t.Errorf("in a block: %t: %q", inBlock, line)
		}
	}
}
