package service_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// shellCommands lists commands with the name that etcd gets if $A is "a". An empty name is not known.
var shellCommands = []struct{ command, name string }{
	{`exec etcd --name "${B:-b}${A/a/c}${A%%x*}$((1+2))"`, "bca3"},
	{`etcd --{name,data-dir}=b`, "b"},
	{`A=b ETCD_NAME=$A etcd`, "b"},
	{`A=b etcd --name=$A`, "a"},
	{`A+=b ETCD_NAME=$A etcd`, "ab"},
	{`B=$(nproc) ETCD_WAL_DIR= etcd --name=b`, "b"},
	{`B=~/b etcd --name=b`, "b"},
	{`etcd --name ~/b`, ""},
	{`etcd --name ~root`, ""}, // the users of this machine are not those of the node
	{`etcd --name={1..99999}`, ""},
	{`etcd --name={a,b}{a,b}`, ""},
	{`etcd --config-file <(cat /etc/etcd.yaml)`, ""},
	{`etcd --name=${A@P}`, ""},
}

// inBash returns the value of ExecStart that passes a command to bash.
func inBash(command string) string {
	return ":/bin/bash -c " + strings.ReplaceAll(strconv.Quote(command), "%", "%%")
}

// TestShell checks that a command of a shell has the same result as in bash, or counts as unknown.
func TestShell(t *testing.T) {
	t.Parallel()
	for _, tc := range shellCommands {
		node := serviceSection("Environment=A=a\nExecStart=" + inBash(tc.command)).node(t)
		u, _ := service.NamedUnit(t.Context(), node, "etcd", "etcd.service")
		if tc.name == "" || u.Err != nil {
			if tc.name != "" || !errors.Is(u.Err, staticpod.ErrWrapped) {
				t.Errorf("%s: error %v", tc.command, u.Err)
			}
			continue
		}
		flags, err := u.Pod.Pod.Containers[0].EtcdFlags()
		kit.Must(t, err)
		if got, err := flags.Get("name"); err != nil || got.Value != tc.name {
			t.Errorf("%s: name %q, want %q; error %v", tc.command, got.Value, tc.name, err)
		}
	}
}
