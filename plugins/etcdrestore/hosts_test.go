package etcdrestore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// kubeconfigOf returns a kubeconfig with two clusters that have the same context name, as with kubeadm.
func kubeconfigOf(t *testing.T, authority string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	kit.Must(t, os.WriteFile(path, []byte(`{apiVersion: v1, kind: Config, current-context: prod,
contexts: [{name: prod, context: {cluster: k}}, {name: other, context: {cluster: k}}],
clusters: [{name: k, cluster: {server: 'https://127.0.0.1:1', certificate-authority-data: `+authority+`}}]}`), 0o600))
	return path
}

// TestRecall checks that the stored flags of a cluster are not used for another one, and are omitted in
// printed commands. Flags override variables, and variables override the file.
func TestRecall(t *testing.T) {
	file := filepath.Join(t.TempDir(), "new", "hosts.yaml")
	t.Setenv("ETCD_RESTORE_HOSTS_FILE", file)
	prod, stranger := kubeconfigOf(t, "YWJj"), kubeconfigOf(t, "eHl6")
	var out bytes.Buffer
	hosts := func(args ...string) {
		t.Helper()
		out.Reset()
		if code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &out, ErrOut: &out}, append([]string{"hosts"}, args...)); code != 0 {
			t.Fatalf("hosts %s: exit code %d: %s", args, code, &out)
		}
	}
	hosts("--kubeconfig", prod, "--ssh", "root@cp1,root@cp2", "--ssh-config", "/prod", "--ssh-sudo")
	hosts("--ssh", "root@lonely", "--kubeconfig", os.DevNull)
	empty := filepath.Join(t.TempDir(), "empty.conf")
	kit.Must(t, os.WriteFile(empty, nil, 0o600))
	if code := Run(t.Context(), cli.Streams{Out: &out, ErrOut: &out}, []string{"hosts", "--ssh", "cp9", "--kubeconfig", empty}); code != 2 {
		t.Errorf("hosts for an empty kubeconfig: exit code %d: %s", code, &out)
	}
	for name, tc := range map[string]struct {
		env, args       string
		all, way, shown string
	}{
		"all":            {"", "--kubeconfig " + prod, " --ssh root@cp1,root@cp2 --ssh-config /prod --ssh-sudo", "", "using --ssh root@cp1,root@cp2 --ssh-config /prod --ssh-sudo, from " + file},
		"other context":  {"", "--context other --kubeconfig " + prod, "", "", ""},
		"same name":      {"", "--kubeconfig " + stranger, "", "", ""},
		"typing error":   {"", "--context typo --kubeconfig " + prod, "", "", ""},
		"no kubeconfig":  {"", "--kubeconfig /dev/null", " --ssh root@lonely", "", "using --ssh root@lonely, from " + file},
		"empty file":     {"", "--kubeconfig " + empty, "", "", ""},
		"unset variable": {"", "--context=", "", "", ""},
		"a flag":         {"", "--ssh cp9 --kubeconfig " + prod, " --ssh cp9 --ssh-config /prod --ssh-sudo", " --ssh cp9", "using --ssh-config /prod --ssh-sudo, from " + file},
		"not the hosts":  {"", "--local --kubeconfig " + prod, " --local", " --local", ""},
		"a variable":     {"cp7 cp8", "--kubeconfig " + prod, " --ssh cp7,cp8 --ssh-config /prod --ssh-sudo", "", "using --ssh cp7,cp8, from $ETCD_RESTORE_SSH\nusing --ssh-config /prod --ssh-sudo, from " + file},
		"flag, variable": {"cp7 cp8", "--ssh cp9 --kubeconfig " + stranger, " --ssh cp9", " --ssh cp9", ""},
	} {
		t.Setenv("ETCD_RESTORE_SSH", tc.env)
		o := &cli.ClusterOptions{Options: cli.NewOptions()}
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		o.Options.AddFlags(flags)
		o.AddFlags(flags)
		kit.Must(t, flags.Parse(strings.Fields(tc.args)))
		kit.Must(t, o.Recall(flags))
		all := ""
		for _, l := range o.NodeFlags() {
			all += l.Words()
		}
		if way := strings.TrimSuffix(o.Way(), o.Connection()); all != tc.all || way != tc.way {
			t.Errorf("%s: it uses%s, and prints%s", name, all, way)
		}
		if with := o.Way("cp4"); len(o.SSH) > 0 && !strings.Contains(with, " --ssh "+strings.Join(o.SSH, ",")+",cp4") {
			t.Errorf("%s: with one more host, others are forgotten:%s", name, with)
		}
		out.Reset()
		o.TellRemembered(cli.Streams{ErrOut: &out}, flags)
		if shown := strings.Join(strings.Fields(out.String()), " "); shown != strings.Join(strings.Fields(tc.shown), " ") {
			t.Errorf("%s: it says %s", name, shown)
		}
	}
	t.Setenv("ETCD_RESTORE_SSH", "")
	o := cli.NewOptions()
	*o.KubeConfig = prod
	if next := (lookout{&node.NodeOptions{Options: o}}).unanswered(errors.New("no answer")).Next[0]; next != o.Program+" status --kubeconfig "+prod {
		t.Errorf("without a verb, it suggests %s", next)
	}
	hosts("--forget", "--kubeconfig", prod)
	if hosts("--kubeconfig", prod); !strings.Contains(out.String(), "No flags are stored for context prod.") {
		t.Errorf("after --forget: %s", &out)
	}
	if hosts("--kubeconfig", os.DevNull); !strings.Contains(out.String(), "root@lonely") {
		t.Errorf("another one was removed, too: %s", &out)
	}
	hosts("--forget", "--kubeconfig", os.DevNull)
	hosts("--ssh", "cp1", "--kubeconfig", os.DevNull)
	if text, err := os.ReadFile(file); err != nil || !strings.HasSuffix(string(text), "- ssh: [cp1]\n") {
		t.Errorf("after all is forgotten, it is written as\n%s%v", text, err)
	}
}

func TestInvalidBooleanVariable(t *testing.T) {
	t.Setenv("ETCD_RESTORE_LOCAL", "yes")
	var text bytes.Buffer
	code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &text, ErrOut: &text}, []string{"status"})
	if code != 2 || !strings.Contains(text.String(), `$ETCD_RESTORE_LOCAL: --local must be true or false, not "yes"`) {
		t.Errorf("exit code %d: %s", code, text.String())
	}
}

// TestHostsFile checks that an error in the file is reported with its line, and nothing else is done.
// The command hosts keeps the user's text.
func TestHostsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "hosts.yaml")
	t.Setenv("ETCD_RESTORE_HOSTS_FILE", file)
	status := func(args ...string) (int, string) {
		var text bytes.Buffer
		code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &text, ErrOut: &text}, args)
		return code, text.String()
	}
	for content, want := range map[string]string{
		"ssh: x":                          "line 1: it must be a list",
		"- context: a\n  shh: x":          `line 2: unknown field "shh"`,
		"- ssh-sudo: perhaps":             `line 1: ssh-sudo must be true or false, not "perhaps"`,
		"-\n  ssh: [a, -oProxyCommand=x]": "line 2: not a host for ssh",
		"- ssh: {a: b}":                   "line 1: ssh is not a string",
		"- context: [a":                   "line 1: ",
		"- text":                          "line 1: context: NAME expected",
	} {
		kit.Must(t, os.WriteFile(file, []byte(content), 0o600))
		code, text := status("status")
		if code != 2 || !strings.HasPrefix(text, "error: "+file+": "+want) || !strings.Contains(text, "\nhint: correct it, or do without it: export ETCD_RESTORE_HOSTS_FILE=/dev/null\n") {
			t.Errorf("%q: exit code %d: %s", content, code, text)
		}
	}
	kit.Must(t, os.WriteFile(file, []byte("# mine\n- context: prod # of ours\n  ssh: a b\n  ssh-config: x\n"), 0o600))
	kit.Must(t, os.Chmod(file, 0o620))
	if code, text := status("status"); code != 2 || !strings.Contains(text, "hint: chmod go-w "+file) {
		t.Errorf("others may write: %d: %s", code, text)
	}
	kit.Must(t, os.Chmod(file, 0o600))
	if code, text := status("hosts", "--kubeconfig", kubeconfigOf(t, "YWJj")); code != 0 || !strings.Contains(text, "--ssh a,b --ssh-config "+filepath.Join(filepath.Dir(file), "x")+", from "+file) {
		t.Errorf("by hand: %d: %s", code, text)
	}
	if code, text := status("hosts", "--ssh", "c", "--kubeconfig", os.DevNull); code != 0 {
		t.Errorf("%d: %s", code, text)
	}
	text, err := os.ReadFile(file)
	if kit.Must(t, err); !strings.HasPrefix(string(text), "# mine\n- context: prod # of ours\n") || !strings.Contains(string(text), "- ssh: [c]\n") {
		t.Errorf("it has become\n%s", text)
	}
}
