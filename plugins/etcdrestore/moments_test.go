package etcdrestore

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// TestMomentsOfArchives checks that every command that accepts a snapshot also accepts a point in time
// of an archive, and does not search a file with that name.
func TestMomentsOfArchives(t *testing.T) {
	t.Parallel()
	url, tried := "file://"+t.TempDir()+"@rev:5", 0
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, below := range cmd.Commands() {
			walk(below)
		}
		if !strings.Contains(cmd.Use, "SNAPSHOT") || cmd.Name() == "ready" { // ready is about today, and refuses a point in time
			return
		}
		args := append(strings.Fields(cmd.CommandPath())[2:], url)
		switch cmd.Name() {
		case "get":
			args = append(args, "pods")
		case "diff":
			args = append(args, url)
		}
		tried++
		var said bytes.Buffer
		Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &said, ErrOut: &said}, args)
		if !strings.Contains(said.String(), "there is no archive") {
			t.Errorf("%s: %s", cmd.CommandPath(), said.String())
		}
	}
	walk(NewRoot(cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}))
	if tried < 8 {
		t.Errorf("only %d verbs take snapshots", tried)
	}
}
