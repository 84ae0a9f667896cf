package secret_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secret"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secrettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func tree() *cobra.Command {
	root := &cobra.Command{Use: "tool", Long: "It holds certificates of kubernetes."}
	root.PersistentFlags().String("password", "", "")
	root.PersistentFlags().StringP("name", "n", "", "")
	root.PersistentFlags().String("key", "", "")
	root.PersistentFlags().Duration("wait", 0, "")
	secret.Mark(root, secret.Open, "name")
	secret.Mark(root, secret.File, "key")
	return root
}

// TestHide prints each secret in every form that a message can contain.
func TestHide(t *testing.T) {
	t.Parallel()
	for _, hidden := range []string{
		"tested-with-care", `sp"e\c'i<a>l &%/ch+ars`, "ein geheimes Paßwort", "-----BEGIN KEY-----\nMIGHAgEAMBMG/ByqGSM+49\n\nAgEGCCqGSM49\n-----END KEY-----\n",
		"!$%&/()=?*+~#", "hunter2", "A\\nB\\nCDEFGHIJ",
	} {
		var out, stderr bytes.Buffer
		mask, streams := secret.Guard(output.Streams{Out: &out, ErrOut: &stderr})
		mask.Learn(tree(), []string{"--password", hidden})
		inJSON := func(s string) string {
			text, err := json.Marshal(map[string]string{"message": s})
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
		for _, text := range []string{
			hidden, fmt.Sprintf("%q", hidden), fmt.Sprintf("%+q", hidden), inJSON(hidden), inJSON(fmt.Sprintf("no %q there", hidden)),
			url.QueryEscape(hidden), url.PathEscape(hidden), output.Clean(hidden), "'" + hidden + "'", strings.Join(output.Wrap("it is "+hidden+" or so", 20), "\n    "),
			hidden[:min(len(hidden), 9)] + "…",
		} {
			stderr.Reset()
			fmt.Fprintf(streams.ErrOut, "%s", text)
			got := stderr.String()
			if !strings.Contains(got, "***") || secrettest.Tells(got, hidden) {
				t.Errorf("%s: %s", text, got)
			}
			if json.Valid([]byte(text)) && !json.Valid([]byte(got)) {
				t.Errorf("%s is no longer valid JSON: %s", text, got)
			}
		}
		fmt.Fprint(streams.Out, hidden)
		if out.String() != hidden {
			t.Errorf("data was changed: %s", out.String())
		}
		fmt.Fprint(output.Words(streams.Out), hidden)
		if secrettest.Tells(strings.TrimPrefix(out.String(), hidden), hidden) {
			t.Errorf("a result contains the secret: %s", out.String())
		}
	}
}

// TestOddArguments puts every short mixture of dashes, equal signs and letters after a secret.
func TestOddArguments(t *testing.T) {
	t.Parallel()
	const hidden = "tested-with-care"
	args := []string{""}
	for i := 0; len(args[i]) < 4; i++ {
		args = append(args, args[i]+"-", args[i]+"=", args[i]+"n", args[i]+"x")
	}
	for _, arg := range args {
		var stderr bytes.Buffer
		mask, streams := secret.Guard(output.Streams{Out: io.Discard, ErrOut: &stderr})
		mask.Learn(tree(), []string{"--password", hidden, arg})
		fmt.Fprint(streams.ErrOut, hidden)
		if secrettest.Tells(stderr.String(), hidden) {
			t.Errorf("%q reveals the secret: %s", arg, &stderr)
		}
	}
}

// TestIn checks the secrets in valid and invalid command lines.
func TestIn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for line, want := range map[string]string{
		"--password geheim":                    "geheim",
		"--password=geheim":                    "geheim",
		"-password=geheim":                     "geheim",
		"--pasword geheim":                     "geheim",
		"--pasword=geheim":                     "geheim",
		"--name geheim -nx --name=y":           "",
		"--wait 1h30m20s500ms --wait soon":     "",
		"--wait hunter2hunter2":                "hunter2hunter2",
		"--key missing.key --key " + dir:       "",
		"--key " + dir + "/a":                  "/a",
		"--key Zm9vYmFy":                       "Zm9vYmFy",
		"https://u:p@h:1,http://127.0.0.1:2/x": "p",
		"--name https://token@h":               "token",
		"s3://backups/prod@14:31 s3://b@now":   "",
		"s3://id:word@backups/prod@14:31":      "word@backups/prod",
		"root@cp1 --name AGE-SECRET-KEY-1X":    "AGE-SECRET-KEY-1X",
	} {
		if got := strings.Join(secret.In(tree(), strings.Fields(line)), " "); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// TestManual checks that words from the help text are not hidden, even if a secret contains them.
func TestManual(t *testing.T) {
	t.Parallel()
	var stderr bytes.Buffer
	mask, streams := secret.Guard(output.Streams{Out: &stderr, ErrOut: &stderr})
	mask.Learn(tree(), []string{"--password", "kubernetes", "--key", "clients:\n- certificates: Zm9vYmFyYmF6"})
	fmt.Fprint(streams.ErrOut, "Certificates in /etc/kubernetes are Zm9vYmFyYmF6")
	if got := stderr.String(); got != "Certificates in /etc/kubernetes are ***" {
		t.Error(got)
	}
}

// TestPlaces checks secrets that are equal to a part of a bucket's name, a prefix or a path. Printed
// commands must stay complete, but the secrets must be hidden everywhere else.
func TestPlaces(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "minioadmin")
	for _, hidden := range []string{"prod1", "eu-west-1", "tested-with-care", "a/tested/secret"} {
		for _, given := range []string{"s3://" + hidden, "s3://backups/" + hidden + "/x", "/srv/" + hidden + "/snap.db", "--name=/srv/" + hidden + "/my snap.db", "s3://minioadmin-backups/prod"} {
			var stderr bytes.Buffer
			mask, streams := secret.Guard(output.Streams{Out: &stderr, ErrOut: &stderr})
			mask.Learn(tree(), []string{given, "--password", hidden, "/"})
			place := strings.TrimPrefix(given, "--name=")
			command := "tool status '" + place + "'; tool status s3://minioadmin/etcd " + place + "@rev:5\n"
			fmt.Fprint(streams.ErrOut, command)
			if stderr.String() != command {
				t.Errorf("%s, with the password %s: %s", command, hidden, stderr.String())
			}
			stderr.Reset()
			fmt.Fprintf(streams.ErrOut, "%s: %s is no password, nor is /%s. %[2]s\n", place, hidden, hidden)
			if left := strings.Replace(stderr.String(), place, "", 1); strings.Contains(left, hidden) {
				t.Errorf("%s contains the password", stderr.String())
			}
		}
	}
}

// TestLoginInURL hides a password in the URL of a bucket.
func TestLoginInURL(t *testing.T) {
	t.Parallel()
	var stderr bytes.Buffer
	mask, streams := secret.Guard(output.Streams{Out: &stderr, ErrOut: &stderr})
	mask.Learn(tree(), []string{"s3://id:tested-with-care@backups/prod"})
	fmt.Fprint(streams.ErrOut, "s3://id:tested-with-care@backups/prod is no bucket")
	if secrettest.Tells(stderr.String(), "tested-with-care") {
		t.Error(stderr.String())
	}
}

// guarded returns streams that know a password, and write to one buffer.
func guarded(password string, line ...string) (output.Streams, *bytes.Buffer) {
	var out bytes.Buffer
	mask, streams := secret.Guard(output.Streams{Out: &out, ErrOut: &out})
	mask.Learn(tree(), append(line, "--password", password))
	streams.ErrOut = output.Filter(streams.ErrOut, bytes.Clone) // the programs have another filter, too
	return streams, &out
}

// TestExactJSON takes each part of a document for the password, also across the syntax of JSON.
func TestExactJSON(t *testing.T) {
	t.Parallel()
	const document = `{"name":"prod-cluster-0","peerURLs":["http://etcd-0.etcd-cluster.svc:2380"],` +
		`"data":{"dataDir":"my data/Ünï\"x","new":["/bitnami/etcd/old data"]},"revision":1234567890123,` +
		`"state":"rolled back","members":{"prod-cluster-0":"8e9e05c52164694d"},"manifest":"kind: Pod\nspec: {}"}`
	for _, length := range []int{5, 8, 20} {
		for from := range len(document) - length {
			password := document[from : from+length]
			streams, out := guarded(password)
			for _, w := range []io.Writer{streams.Out, streams.ErrOut} {
				out.Reset()
				if err := output.WriteJSON(w, json.RawMessage(document)); err != nil || out.String() != document+"\n" {
					t.Fatalf("with the password %s: %s, %v", password, out, err)
				}
			}
		}
	}
}

// TestFreeTextInJSON checks I10 for known and new fields. A secret in them must not become a public name.
func TestFreeTextInJSON(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"tested-with-care", `sp"e\c<a>l&/ch+ars`, "hunter2", "123456789"} {
		streams, out := guarded(password)
		kit.Must(t, output.WriteJSON(streams.Out, map[string]any{
			"error": password, "nested": []any{map[string]any{"readyError": password}, "is " + password},
			"new": "/etc/file: " + password, "notes": []string{password}, "url": "https://root:" + password + "@host",
		}))
		output.Publish(streams.Out, map[string]string{"was": password})
		output.ErrorJSON(streams.ErrOut, output.WithHint(fmt.Errorf("no %q", password), "%s", password), 1)
		const want = `{"error":"***","nested":[{"readyError":"***"},"is ***"],"new":"/etc/file: ***",` +
			`"notes":["***"],"url":"https://root:***@host"}` + "\n" +
			`{"message_type":"exit_error","code":1,"message":"no \"***\"","hint":"***","reason":"other"}` + "\n"
		if out.String() != want {
			t.Errorf("with the password %s:\n%s", password, out)
		}
	}
}

// TestPublicNames prints commands with names that resemble a password, and then the password.
func TestPublicNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ password, typed, reported, command string }{
		{"etcd-cluster-k8s", "-n etcd-cluster", "", "kubectl -n etcd-cluster --as me"},
		{"prod-node-1!", "--name prod-node-1,prod-node-2", "", "ssh prod-node-2"},
		{"etcd-cluster-k8s", "--key etcd-cluster.key", "", "ls etcd-cluster.key"},
		{"prod1", "--name=prod1", "", "tool --name prod1"},
		{"etcd-cluster-k8s", "", "prod-cluster-etcd-0", "tool rejoin prod-cluster-etcd-0"},
		{"bitnami/etcd", "", "/bitnami/etcd/data", "ls /bitnami/etcd/.etcd-restore"},
		{"payments", "", "https://etcd.payments.svc:2380", "ping etcd.payments.svc"},
		{"with/a/slash", "--name KEY=with/a/slash", "", "tool"},
	} {
		streams, out := guarded(c.password, strings.Fields(c.typed)...)
		output.Publish(streams.Out, c.reported)
		fmt.Fprintf(streams.ErrOut, "%s; %s is wrong", c.command, c.password)
		if out.String() != c.command+"; *** is wrong" {
			t.Errorf("with the password %s: %s", c.password, out)
		}
	}
}

// A message may shorten a public name, and other words may form a part of it: "another cluster - status of".
func TestPartsOfPublicNames(t *testing.T) {
	t.Parallel()
	const name = "etcd-cluster-ss95f"
	for from := range name {
		for to := from + 1; to <= len(name); to++ {
			streams, out := guarded(name + ":token")
			output.Publish(streams.Out, name)
			text := strings.ReplaceAll(name[from:to], "-", "\n  - ")
			if fmt.Fprint(streams.ErrOut, text); out.String() != text {
				t.Fatalf("%q is printed as %q", text, out)
			}
		}
	}
}

// TestSecretURL checks that a secret URL is hidden, and that URLs with a similar host stay exact.
func TestSecretURL(t *testing.T) {
	t.Parallel()
	const hidden = "http://127.0.4.1:18131/ping/3f9c2a7e51"
	mask, _ := secret.Guard(output.Streams{Out: io.Discard, ErrOut: io.Discard})
	mask.Learn(tree(), []string{"--password", hidden})
	for text, want := range map[string]string{
		hidden: "***", "/ping/3f9c2a7e51": "***", "https://127.0.4.1:6443": "https://127.0.4.1:6443", "https://127.0.4.13:2379": "https://127.0.4.13:2379",
	} {
		if got := string(mask.Hide([]byte(text))); got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}
