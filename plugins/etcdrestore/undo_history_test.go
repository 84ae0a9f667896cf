package etcdrestore_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/object"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestUndoKeepsTheHistory checks that the file of undo live stays, however the command ends.
func TestUndoKeepsTheHistory(t *testing.T) {
	t.Parallel()
	_, client := shop(t)
	_, err := client.Put(t.Context(), "/registry/configmaps/calm/a", `{"apiVersion":"v1","kind":"ConfigMap"}`)
	kit.Must(t, err)
	file := later(t, client, "x")
	for _, args := range []string{
		"cm/typo", "-n typo", "-l typo", "typos", "cm/a -n calm", "-n calm --change 1", "-n typo --revision 2",
	} {
		var out bytes.Buffer
		saved, opts := false, cli.NewOptions()
		*opts.APIServer, *opts.KubeConfig = empty(t), os.DevNull
		save := func(context.Context, cli.ClusterOptions) (string, error) {
			saved = true
			return file, nil
		}
		cmd := object.NewCmdUndo(cli.Streams{Out: &out, ErrOut: &out}, opts, save)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(strings.Fields("live " + args))
		err := cmd.ExecuteContext(t.Context())
		if _, lost := os.Stat(file); lost != nil || !saved || err == nil {
			t.Fatalf("%s: saved %t, %v, %v\n%s", args, saved, lost, err, &out)
		}
	}
}

// TestUndoNamesADeletionInAnArchive checks the warning about an object that has come back, and runs its command.
func TestUndoNamesADeletionInAnArchive(t *testing.T) {
	t.Parallel()
	dir, keyFile, c := archivedShop(t)
	const key = "/registry/configmaps/mall/login"
	old := c.Put(key, c.By("flux", "v1 ConfigMap", "mall/login", `"data":{"a":"old"}`))
	c.Delete(key)
	c.Put(key, c.By("flux", "v1 ConfigMap", "mall/login", `"data":{"a":"new"}`))
	c.Cut()
	got := run(t, "undo", dir, "-n", "mall", "--archive-key", keyFile, "--server", empty(t))
	command := regexp.MustCompile(`undo \S+ .*--revision .*`).FindString(got.out)
	if got.code != 0 || command == "" {
		t.Fatalf("no command for the state before the deletion: %+v", got)
	}
	got = run(t, strings.Fields(command+" -o json")...)
	if got.code != 0 || !strings.Contains(got.out, fmt.Sprintf(`"revision": %d,`, old)) {
		t.Errorf("%s: %+v", command, got)
	}
}

// TestUndoNamesEarlierChanges overwrites an object before its deletion, and runs the command for the state before that.
func TestUndoNamesEarlierChanges(t *testing.T) {
	t.Parallel()
	dir, keyFile, c := archivedShop(t)
	const key = "/registry/configmaps/mall/login"
	old := c.Put(key, c.By("flux", "v1 ConfigMap", "mall/login", `"data":{"a":"right"}`))
	c.Put(key, c.By("flux", "v1 ConfigMap", "mall/login", `"data":{"a":"wrong"}`))
	c.Delete(key)
	c.Cut()
	got := run(t, "undo", dir, "cm/login", "-n", "mall", "--archive-key", keyFile, "--server", empty(t))
	command := regexp.MustCompile(`undo \S+ .*--force.*`).FindString(got.out)
	if got.code != 0 || !strings.Contains(got.out, "configmaps/mall/login: data.a") {
		t.Fatalf("the change is not named: %+v", got)
	}
	got = run(t, strings.Fields(command+" -o json")...)
	if got.code != 0 || !strings.Contains(got.out, fmt.Sprintf(`"revision": %d,`, old)) || strings.Contains(got.out, "earlier") {
		t.Errorf("%s: %+v", command, got)
	}
}
