package output

import "testing"

func TestFold(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		text  string
		width int
		want  string
	}{
		"short":                    {"error: no", 12, "error: no"},
		"words":                    {"error: one two three four", 14, "error: one two\n  three four"},
		"a long word":              {"error: /a/very/long/path is gone", 12, "error:\n  /a/very/long/path\n  is gone"},
		"existing lines":           {"one\n  two three", 8, "one\n  two\n  three"},
		"in quotes":                {"error: not 'my own file' here", 12, "error: not\n  'my own file'\n  here"},
		"a command is not wrapped": {"hint: move it away: mv /var/lib/etcd /var/lib/old", 24, "hint: move it away:\n  mv /var/lib/etcd /var/lib/old"},
		"two commands":             {"hint: look: ls -l /var/lib/etcd; then try: etcdctl get x", 20, "hint: look:\n  ls -l /var/lib/etcd;\n  then try:\n  etcdctl get x"},
		"names of flags":           {"kept: --audit-file, --issuer, and more", 22, "kept: --audit-file,\n  --issuer, and more"},
		"a path with a sign":       {"hint: ls 'a: b'", 9, "hint:\n  ls 'a: b'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := fold(tc.text, tc.width); got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}
