package command_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// tree returns a root command with a group that contains one command.
func tree() *cobra.Command {
	root := &cobra.Command{Use: "tool"}
	group := &cobra.Command{Use: "node"}
	leaf := &cobra.Command{Use: "save FILE", Args: command.OneFile, RunE: func(*cobra.Command, []string) error { return nil }}
	leaf.Flags().String("from", "", "the `SOURCE`")
	command.Prepare(root)
	command.Group(root)
	command.Group(group)
	group.AddCommand(leaf)
	root.AddCommand(group)
	return root
}

// TestMistakes checks that invalid command lines return a usage error with a hint, and that cobra prints
// nothing itself.
func TestMistakes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		want string
		hint string
	}{
		"unknown verb":  {[]string{"explode"}, `unknown command "explode"`, "see tool --help"},
		"misspelt verb": {[]string{"node", "svae"}, `unknown command "svae"`, `did you mean "save"?`},
		"no file":       {[]string{"node", "save"}, "FILE is missing", "see tool node save --help"},
		"two files":     {[]string{"node", "save", "a", "b"}, "one FILE expected, got 2", "see tool node save --help"},
		"unknown flag":  {[]string{"node", "save", "--fsat"}, "--fsat", "see tool node save --help"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := tree()
			var out bytes.Buffer
			root.SetOut(&out)
			root.SetErr(&out)
			root.SetArgs(tc.args)
			err := root.Execute()
			var hinted interface{ Hint() string }
			if exitcode.Of(err, nil) != exitcode.BadUsage || !errors.As(err, &hinted) || !strings.Contains(err.Error(), tc.want) || hinted.Hint() != tc.hint {
				t.Errorf("%v", err)
			}
			if out.Len() > 0 {
				t.Errorf("printed %q", out.String())
			}
		})
	}
}

func TestDropBackquotes(t *testing.T) {
	t.Parallel()
	root := tree()
	command.DropBackquotes(root)
	leaf, _, err := root.Find([]string{"node", "save"})
	if err != nil {
		t.Fatal(err)
	}
	if usage := leaf.Flags().Lookup("from").Usage; usage != "the SOURCE" {
		t.Error(usage)
	}
}

// TestFirst moves a command before its flags, as etcdctl accepts it.
func TestFirst(t *testing.T) {
	t.Parallel()
	root := tree()
	for line, want := range map[string]string{
		"snapshot node save f":            "node save f",
		"--from x snapshot node save f":   "node --from x save f",
		"--from=x node save f":            "node --from=x save f",
		"-h":                              "-h",
		"node snapshot":                   "node snapshot",
		"--unknown=1 snapshot node -x -y": "node --unknown=1 -x -y",
	} {
		if got := strings.Join(command.First(root, strings.Fields(line), "snapshot"), " "); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

// invalid is a command whose flags have an error.
type invalid struct{ err error }

func (o invalid) Validate() error         { return o.err }
func (invalid) Run(context.Context) error { return nil }

// TestHintOfValidate checks that Run refers to the help only if Validate has no hint of its own.
func TestHintOfValidate(t *testing.T) {
	t.Parallel()
	wrong := errors.New("--from is a directory")
	hinted := output.WithHint(wrong, "give a file")
	for want, cause := range map[string]error{"see tool --help": wrong, "give a file": hinted} {
		err := command.Run(tree(), invalid{cause})
		if !errors.Is(err, wrong) || exitcode.Of(err, nil) != exitcode.BadUsage || output.HintOf(err) != want {
			t.Errorf("%v, with the hint %q, want %q", err, output.HintOf(err), want)
		}
	}
}
