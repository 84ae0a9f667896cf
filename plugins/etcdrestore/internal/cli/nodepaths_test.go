package cli

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// A command without --ssh gets the typed flags as variables, if it reads from a node.
func TestHintsForArchiveOnNode(t *testing.T) {
	t.Parallel()
	o := &ClusterOptions{Options: NewOptions(), SSH: []string{"cp1", "cp2"}, SSHSudo: true}
	o.Program = "k"
	*o.Context = "prod"

	for want, command := range map[string]hint.Command{
		"ETCD_RESTORE_SSH=cp1,cp2 ETCD_RESTORE_SSH_SUDO=true k archive drill cp1:/b --context prod": hint.Plugin("archive drill", "cp1:/b"),

		"k archive drill s3://b/p":                                 hint.Plugin("archive drill", "s3://b/p"),
		"k restore cp1:/b --ssh cp1,cp2 --ssh-sudo --context prod": hint.Plugin("restore", "cp1:/b"),
	} {
		if got := command.For(o); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
