package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/ready"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestReadyPageIsText checks that text from nodes cannot add markup or end a block of commands.
func TestReadyPageIsText(t *testing.T) {
	t.Parallel()
	const hostile = "x\n```\n# title | <img src=a> [link](b) \x1b[2J"
	report := &ready.Report{
		Cluster: hostile, Nodes: []string{hostile}, Backup: hostile,
		Preparations: []ready.Preparation{{Name: "ssh", Answer: ready.No, Detail: hostile, Hint: hostile, Next: []string{"k " + hostile}}},
		Disasters:    []ready.Disaster{{Title: "All data lost", Answer: ready.No, Steps: []ready.Step{{Text: hostile, Commands: []string{"k " + hostile}}}}},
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

// The names of variables can be copied from the source text of the page.
func TestEscapeUnderscores(t *testing.T) {
	t.Parallel()
	if got, want := escape("AWS_ACCESS_KEY_ID _a_ __b__ TO_"), `AWS_ACCESS_KEY_ID \_a\_ \_\_b\_\_ TO\_`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Without a kubeconfig and without hosts, ready names the two flags, and suggests no command that would fail, too.
func TestReadyWithoutConnection(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	o := &ReadyOptions{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{Out: &out, ErrOut: t.Output()}}}
	*o.KubeConfig = filepath.Join(t.TempDir(), "config")
	kit.Must(t, os.WriteFile(*o.KubeConfig, nil, 0o600))
	if err := o.Run(t.Context()); !errors.Is(err, ready.ErrUnknown) {
		t.Errorf("got %v, want %v", err, ready.ErrUnknown)
	}
	_, answers, _ := strings.Cut(out.String(), "\n") // the first line has the time
	kit.Golden(t, "testdata/ready-no-connection.txt", answers)
}
