package node

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestScripts reads commands of containers. For a plain one, a real shell has to give etcd the same settings.
func TestScripts(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	kit.Must(t, os.Symlink("/bin/echo", filepath.Join(bin, "etcd")))
	for text, want := range map[string]string{ // "?" precedes the arguments of a script that is not plain
		`exec etcd`:              "",
		`"etcd" "--name=a" 2>&1`: "--name=a",
		"set -eu\nexec etcd \\\n --name $HOSTNAME $MORE": "--name e-0 --a=1 --b=2",
		`N=${HOSTNAME##*-}; etcd --name=n$N`:             "--name=n0",
		`rm -rf /data; exec etcd --name $(hostname)`:     "?--name e-0",
		`if [ -d x ]; then exec etcd --a=1; fi`:          "?--a=1",
		`etcd --name $(cat x) --a=1`:                     "?--a=1",
		`etcd --a=1 $OF_THE_IMAGE`:                       "?--a=1",
		`X=$(rm -rf /data); etcd`:                        "?",
		`echo $(rm -rf /data); etcd`:                     "?",
		`echo >/data/db; etcd`:                           "?",
		`set -a; etcd`:                                   "?",
		`etcd; rm x`:                                     "?",
		`etcd || rm x`:                                   "?",
		`etcd &`:                                         "?",
		`etcd <(cat x)`:                                  "?",
		`sleep infinity`:                                 "?",
		`etcd "`:                                         "?",
	} {
		arguments, plain := readCommand([]string{"/bin/sh", "-ec", text}, "e-0", map[string]string{"MORE": "--a=1 --b=2"})
		want, doubtful := strings.CutPrefix(want, "?")
		if got := strings.Join(arguments, " "); got != want || plain == doubtful {
			t.Errorf("%s: got %q, plain: %t", text, got, plain)
		}
		if doubtful {
			continue
		}
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "HOSTNAME=e-0\n"+text)
		cmd.Env = []string{"PATH=" + bin, "MORE=--a=1 --b=2"}
		if out, err := cmd.Output(); err != nil || string(out) != want+"\n" {
			t.Errorf("%s: a shell gives %q, %v", text, out, err)
		}
	}
}

// TestImpliedSettings has members whose flags lack their address or their data directory.
func TestImpliedSettings(t *testing.T) {
	t.Parallel()
	claim := t.TempDir()
	kit.Must(t, os.MkdirAll(claim+"/a/b/member/snap", 0o700))
	const data, listen = "ETCD_DATA_DIR=/d", "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:4001"
	for want, env := range map[string][]string{ // the data, the peer URL and the endpoint
		"/d http://localhost:2380 http://10.0.0.7:4001":           {data, listen, "ETCD_ADVERTISE_CLIENT_URLS=http://localhost:4001"},
		"/d http://localhost:2380 https://service:1":              {data, "ETCD_ADVERTISE_CLIENT_URLS=https://service:1"},
		"/d http://0.0.0.0:1 http://10.0.0.7:4001":                {data, listen, "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://0.0.0.0:1"},
		"/d http://e-0.e:1 http://e-0.e:4001":                     {data, listen, "ETCD_NAME=a", "ETCD_INITIAL_CLUSTER=aa=http://e-1.e:1,a=http://e-0.e:1"},
		claim + "/a/b http://localhost:2380 http://10.0.0.7:2379": {VarCommand + "=yes", VarArgument + "0=/start.sh"},
		"/e http://localhost:2380 http://10.0.0.7:2379": {
			VarCommand + "=yes", VarArgument + "0=sh", VarArgument + "1=-c", VarArgument + "2=export ETCD_DATA_DIR=/e; ETCD_INITIAL_ADVERTISE_PEER_URLS=x; etcd",
		},
	} {
		m, err := ReadPodMember(append(env, VarPod+"=e-0", VarAddress+"=10.0.0.7", VarClaims+"="+claim))
		kit.Must(t, err)
		if got := m.Data.Path + " " + m.Flag("initial-advertise-peer-urls") + " " + m.endpoint(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
