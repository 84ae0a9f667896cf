package arch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// mayReadText returns the functions that may search the text of an error or a hint, by why they have to.
func mayReadText() map[string][]string {
	return map[string][]string{
		"etcd, gRPC and TLS only give a text": {
			"pkg/base/reason.Relayed", "pkg/etcdclient.explain", "pkg/etcdclient.denied", "pkg/etcdclient.disconnected", "pkg/etcdclient.speaksGRPC",
			"pkg/etcdclient.explainTLS", "pkg/etcdclient.withoutCluster", "pkg/etcdclient.reconfigure", "pkg/etcdclient.temporary", "pkg/etcdclient.explainTxn",
		},
		"Kubernetes and container runtimes only give a text": {
			"pkg/host/apiserver.TryPod",
			"pkg/host/apiserver.PassWebhook", "pkg/link/pod.reason", "pkg/link/pod.notRun", "pkg/link/pod.trouble", "pkg/kube/undo.dropAddress", "pkg/kube/undo.try",
			"pkg/kube/undo.explain",
		},
		"kubeadm, S3 servers and the YAML parser only give a text": {
			"pkg/run/noderebuild.failed", "pkg/bucket/internal/s3.explainFor", "pkg/kube/encryption.syntaxError",
		},
		"they search for a value, such as a file name, and for no wording": {
			"pkg/archive.withName", "pkg/backup/archiver.at", "plugins/internal/command.Execute",
			"plugins/snapshotx.String", "plugins/etcdrestore/internal/node.salvageAndMove", "plugins/etcdrestore/internal/cluster.printOpenChecks",
			"pkg/diagnosis/topology.Unquoted",
		},
		"they find the parts to print: the lines error: and hint: of a log, or the command in a hint": {
			"pkg/kube/archivepods.errorIn", "pkg/kube/archivepods.endedError",
		},
	}
}

// TestWording checks that a message can be reworded without a change of behavior.
func TestWording(t *testing.T) {
	t.Parallel()
	need.Long(t)
	used := map[string]bool{}
	for _, functions := range mayReadText() {
		for _, function := range functions {
			used[function] = false
		}
	}
	for path, p := range load(t) {
		name, inside := strings.CutPrefix(path, Module+"/")
		if !inside || strings.HasPrefix(name, "test/") {
			continue
		}
		decisions, err := FindTextDecisions(p)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range decisions {
			function := name + "." + d.Function
			if _, allowed := used[function]; allowed {
				used[function] = true
				continue
			}
			t.Errorf("%s/%s:%d decides by the text of an error: %s\n\tinstead: errors.Is, or a reason of pkg/base/reason; "+
				"if another program only gives a text, add %s to mayReadText", name, d.File, d.Line, d.Expr, function)
		}
	}
	for function, found := range used {
		if !found {
			t.Errorf("%s no longer reads the text of an error: remove it from mayReadText", function)
		}
	}
}

func TestFindTextDecisions(t *testing.T) {
	t.Parallel()
	const source = `package p
import ("regexp"; "strings")
const gone = "gone"
var down = regexp.MustCompile("refused")
func direct(err error) bool { return strings.Contains(err.Error(), "refused") }
func ofHint(c Result) bool { return strings.HasSuffix(c.Hint, "--downgrade") }
func variable(err error) bool { text := strings.ToLower(hint.Of(err)); _, _, found := strings.Cut(text, "run "); return found }
func parameter(text string) bool { return down.MatchString(text) }
func caller(r Report) bool { return parameter(r.Health.Error + r.Data.DatabaseError) }
func text(err error) string { return err.Error() }
func result(err error) bool { return text(err) == gone }
func sentinel(out string) bool { return strings.Contains(out, transport.ErrDigest.Error()) }
func cases(r Report) { switch r.Error { case "no manifest": } }
func empty(r Report) bool { return r.Error == "" }
func lines(err error) bool { return strings.Contains(err.Error(), "\n") }
func otherText(r Report) bool { return strings.Contains(r.Name, "etcd") }
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "p.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	decisions, err := FindTextDecisions(&Package{ImportPath: "p", Dir: dir, GoFiles: []string{"p.go"}})
	var got []string
	for _, d := range decisions {
		got = append(got, d.Function)
	}
	if want := []string{"direct", "ofHint", "variable", "parameter", "result", "sentinel", "cases"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}
