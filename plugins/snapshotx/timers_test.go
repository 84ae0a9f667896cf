package snapshotx_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestTimerCommands runs the command of each timer's service, with values for the empty variables of its file.
func TestTimerCommands(t *testing.T) {
	archive := t.TempDir()
	kit.Must(t, os.CopyFS(archive, os.DirFS("../../pkg/archive/testdata/v2/archive")))
	t.Setenv("ETCDCTL_ARCHIVE_KEY", "../../pkg/archive/testdata/v2/archive-read.key")
	values := map[string]string{"ARCHIVE_URL": archive, "ARCHIVE_POLICY": "--keep 14d --keep-daily 90d", "COPY_URL": t.TempDir(), "COPY_POLICY": ""}
	for _, name := range []string{"etcd-archive-prune", "etcd-archive-copy"} {
		service, err := os.ReadFile("../../cmd/etcdctl-snapshot-x/" + name + ".service")
		kit.Must(t, err)
		settings, err := os.ReadFile("../../cmd/etcdctl-snapshot-x/" + name + ".default")
		kit.Must(t, err)
		command := os.Expand(string(regexp.MustCompile(`(?m)^ExecStart=\S+(.*)`).FindSubmatch(service)[1]), func(variable string) string {
			if !strings.Contains(string(settings), "\n"+variable+"=\n") {
				t.Errorf("%s is not empty in %s.default", variable, name)
			}
			return values[variable]
		})
		var output strings.Builder
		if code := snapshotx.Run(t.Context(), snapshotx.Streams{In: strings.NewReader(""), Out: &output, ErrOut: &output}, strings.Fields(command)); code != 0 {
			t.Errorf("%s: exit code %d\n%s", command, code, &output)
		}
	}
}
