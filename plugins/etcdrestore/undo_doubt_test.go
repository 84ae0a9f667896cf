package etcdrestore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/object"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func inMall(name, value string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"mall"},"data":{"a":%q}}`, name, value)
}

// having is like empty, with the namespace mall and these ConfigMaps in it.
func having(t *testing.T, names ...string) string {
	t.Helper()
	rest, err := url.Parse(empty(t))
	kit.Must(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch name := path.Base(r.URL.Path); {
		case name == "mall":
			_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"mall"}}`)
		case slices.Contains(names, name):
			_, _ = io.WriteString(w, inMall(name, "1"))
		default:
			httputil.NewSingleHostReverseProxy(rest).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// TestUndoOfHalfRestoredSnapshot uses a snapshot from after a deletion that was only partly undone.
func TestUndoOfHalfRestoredSnapshot(t *testing.T) {
	t.Parallel()
	_, client := shop(t)
	for _, step := range []string{"+first", "+second", "-first", "-second", "+first"} {
		var err error
		if key := "/registry/configmaps/mall/" + step[1:]; step[0] == '+' {
			_, err = client.Put(t.Context(), key, inMall(step[1:], "1"))
		} else {
			_, err = client.Delete(t.Context(), key)
		}
		kit.Must(t, err)
	}
	command := "undo " + later(t, client, "x") + " -n mall --server "

	half := command + having(t, "first")
	got := run(t, strings.Fields(half+" --yes")...)
	if got.code != 4 || strings.Contains(got.out, "Nothing to restore") {
		t.Fatalf("%+v", got)
	}
	earlier := regexp.MustCompile(`undo \S+ .*--revision .*`).FindString(got.err)
	if got := run(t, strings.Fields(earlier)...); got.code != 0 || !strings.Contains(got.out, "+ configmaps/mall/second") {
		t.Errorf("%s: %+v", earlier, got)
	}
	intended := half + " --yes " + regexp.MustCompile(`--revision \d+`).FindString(got.err)
	for _, line := range []string{intended, command + having(t, "first", "second") + " --yes"} {
		if got := run(t, strings.Fields(line)...); got.code != 0 || !strings.Contains(got.out, "Nothing to restore") {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

// TestUndoOfArchiveWithoutDeletion checks that the part of an archive that undo has not read is not called free of mistakes.
func TestUndoOfArchiveWithoutDeletion(t *testing.T) {
	t.Parallel()
	dir, keyFile, c := archivedShop(t)
	revision := c.Put("/registry/configmaps/mall/first", []byte(inMall("first", "1")))
	c.Cut()
	flags := " -n mall --yes --archive-key " + keyFile + " --server " + having(t, "first")

	got := run(t, strings.Fields("undo "+dir+flags)...)
	if got.code != 4 || !strings.Contains(got.err, "undo live -n mall") {
		t.Fatalf("%+v", got)
	}
	for _, line := range []string{regexp.MustCompile(`log /.*`).FindString(got.err), fmt.Sprint("undo ", dir, "@rev:", revision, flags)} {
		if got := run(t, strings.Fields(line)...); got.code != 0 {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

// TestUndoInDoubt ends a history with a write of another client that returns to an earlier state.
func TestUndoInDoubt(t *testing.T) {
	t.Parallel()
	_, client := shop(t)
	for _, value := range []string{"1", "2", "1"} {
		_, err := client.Put(t.Context(), "/registry/configmaps/mall/first", inMall("first", value))
		kit.Must(t, err)
	}
	file := later(t, client, "x")

	var out bytes.Buffer
	opts := cli.NewOptions()
	*opts.APIServer, *opts.KubeConfig = having(t, "first"), os.DevNull
	cmd := object.NewCmdUndo(cli.Streams{Out: &out, ErrOut: &out}, opts, func(context.Context, cli.ClusterOptions) (string, error) { return file, nil })
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(strings.Fields("live cm/first -n mall --force --yes"))
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, object.ErrUndone) || !strings.Contains(out.String(), "--change") {
		t.Errorf("%v\n%s", err, &out)
	}
}
