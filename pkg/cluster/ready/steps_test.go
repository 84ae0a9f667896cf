package ready

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// stepsText returns the steps of one disaster, or of all if name is "".
func stepsText(f *Facts, name string) string {
	var text strings.Builder
	for _, d := range Judge(f).Disasters {
		if name != "" && d.Name != name {
			continue
		}
		fmt.Fprintf(&text, "# %s\n", d.Title)
		for i, step := range d.Steps {
			fmt.Fprintf(&text, "%d. %s\n", i+1, step.Text)
			for _, c := range step.Commands {
				fmt.Fprintf(&text, "   $ %s\n", c)
			}
		}
	}
	return text.String()
}

func TestSteps(t *testing.T) {
	t.Parallel()
	commands := Commands{
		Target: hint.Target{Program: "k", Connection: " --context prod"}, SSH: []string{"cp1", "cp2", "cp3"}, SSHFlags: " --ssh-config config",
		Login: "ssh -F config", Keys: " --archive-key archive-read.key",
	}
	f := prepared(t, 3, nil)
	f.Commands, f.Needs = commands, noderebuild.Needs{Version: "v1.37.2", Endpoint: "api.example.com:6443"}
	f.Backup.Settings, f.Copy.Name = map[string]string{"AWS_ENDPOINT_URL_S3": "https://s3.example.com"}, "azure://offsite/prod"
	kit.Golden(t, "testdata/steps.txt", stepsText(f, ""))

	f.Backup.Encrypted, f.Commands.Keys, f.Commands.StoreKey = false, " --sse-c-key sse-c.key", " --sse-c-key sse-c.key"
	if text, want := stepsText(f, "machines"), "k archive install "+archiveURL+" --sse-c-key sse-c.key --unencrypted --ssh"; !strings.Contains(text, want) {
		t.Errorf("%q is missing:\n%s", want, text)
	}

	f = prepared(t, 3, func(in *topology.Input) { topologytest.OnOwnHosts(in, 3, false) })
	f.Commands, f.Backup, f.Request.PKI = commands, Backup{Name: "snapshot.db"}, "pki.age"
	kit.Golden(t, "testdata/steps-own-hosts.txt", stepsText(f, "machines"))
}

// The commands of the steps that this program does not run itself work in a shell. echo takes the place of ssh.
func TestShellSteps(t *testing.T) {
	t.Parallel()
	f := prepared(t, 3, nil)
	f.Commands.Program, f.Commands.Login, f.Commands.Sudo = ": k", "echo ssh", true
	script := "NEW=root@a,root@b\n"
	for _, step := range f.rebuildSteps() {
		script += strings.Join(step.Commands, "\n") + "\n"
	}
	sh := exec.CommandContext(t.Context(), "sh", "-euc", script+`cat "$KUBECONFIG"`)
	sh.Dir = t.TempDir()
	out, err := sh.CombinedOutput()
	if want := "ssh -n root@a true\nssh -n root@b true\nssh -n root@a sudo cat /etc/kubernetes/admin.conf\n"; err != nil || string(out) != want {
		t.Fatalf("%v: got %q, want %q", err, out, want)
	}
	if info, err := os.Stat(filepath.Join(sh.Dir, "new-admin.conf")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the kubeconfig is not private: %v, %v", info, err)
	}
}
