package notation

import (
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestParseNodePath(t *testing.T) {
	t.Chdir(t.TempDir())
	kit.Must(t, os.Mkdir("here:", 0o700))
	for arg, want := range map[string]NodePath{
		"cp1:/var/etcd.db":      {"cp1", "/var/etcd.db"},
		"root@10.0.0.1:/a b:/@": {"10.0.0.1", "/a b:/@"},
		"[fd00::1]:/s.db":       {"fd00::1", "/s.db"},
		"[s3]:/s.db":            {"s3", "/s.db"},
		"root@here:/s.db":       {"here", "/s.db"},
	} {
		got, _ := ParseNodePath(arg)
		if again, _ := ParseNodePath(got.String()); got != want || again != want {
			t.Errorf("%s is %#v, and then %#v", arg, got, again)
		}
	}
	for _, arg := range []string{
		"", "s.db", "etcd-12:30.db", "cp1:", ":/s.db", "-o:/s.db", "./cp1:/s.db", "/mnt/cp1:/s.db", "here:/s.db",
		`C:\x`, "C:/x", "s3://b/p", "S3:/b/p", "file:/d", "nfs://host/s.db", "https://cp1:2379/",
	} {
		if IsNodePath(arg) {
			t.Errorf("%q is on a node", arg)
		}
	}
}
