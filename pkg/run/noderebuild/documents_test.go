package noderebuild

import (
	"strings"
	"testing"
)

// TestOfKind reads files for kubeadm with their documents in any order, and with other ones.
func TestOfKind(t *testing.T) {
	t.Parallel()
	const kind = "ClusterConfiguration"
	const cluster = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: " + kind + "\nclusterName: ours\n"
	const initial = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n"
	for name, tc := range map[string]struct {
		text  string
		found bool
		err   string
	}{
		"alone":                  {cluster, true, ""},
		"first":                  {cluster + "---\n" + initial, true, ""},
		"last":                   {initial + "---\n" + cluster, true, ""},
		"between others":         {"---\n# ours\n---\n" + initial + "--- # next\n" + cluster + "---\nkind: Whatever\n---\n", true, ""},
		"in JSON":                {`{"kind": "ClusterConfiguration", "clusterName": "ours"}`, true, ""},
		"saved on Windows":       {"\ufeff" + strings.ReplaceAll(initial+"---\n"+cluster, "\n", "\r\n"), true, ""},
		"missing":                {initial, false, ""},
		"empty":                  {"", false, ""},
		"twice":                  {cluster + "---\n" + cluster, false, "twice"},
		"another is invalid":     {"kind: [\n---\n" + cluster, false, "cannot be read"},
		"a separator in a value": {cluster + "text: |\n  ---\n  x\n", true, ""},
	} {
		found, err := ofKind(tc.text, kind)
		if (found["clusterName"] == "ours") != tc.found || (err != nil) != (tc.err != "") || err != nil && !strings.Contains(err.Error(), tc.err) {
			t.Errorf("%s: %v, %v", name, found, err)
		}
	}
}
