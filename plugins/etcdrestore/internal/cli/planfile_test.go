package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// readPlan returns the JSON of a file with this content, or "" if it is not a plan.
func readPlan(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plan")
	kit.Must(t, os.WriteFile(file, []byte(content), 0o600))
	text, err := PlanFile{Path: file, Given: func(string) bool { return false }}.Read(t.Context())
	kit.Must(t, err)
	return string(text)
}

// TestEditedPlans reads a plan as editors and shells save it.
func TestEditedPlans(t *testing.T) {
	t.Parallel()
	const plan = `{"apiVersion":"etcd-restore/v1","kind":"NodePlan"}`
	encodings := map[string]encoding.Encoding{
		"UTF-8":              encoding.Nop,
		"UTF-8 with a BOM":   unicode.UTF8BOM,
		"UTF-16":             unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big endian": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	}

	for _, top := range []string{"", "\r\n", "---\n", "# approved\r\n\r\n--- # by Zoë\r\n", strings.Repeat("# a long review\n", 1000)} {
		for _, body := range []string{plan, "apiVersion: etcd-restore/v1\r\nkind: NodePlan\r\n", "kind: NodePlan\napiVersion: etcd-restore/v1\n"} {
			for name, e := range encodings {
				content, err := e.NewEncoder().String(top + body)
				kit.Must(t, err)
				if text := readPlan(t, content); text != plan {
					t.Errorf("%s, %.30q, %q: got %q", name, top, body, text)
				}
			}
		}
	}
}

func TestOtherFilesAreNotPlans(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"", "\x00\x00\x00\x00", "-----BEGIN AGE ENCRYPTED FILE-----\n", "# only {a comment}\n", strings.Repeat("#\n", planHead/2) + "{}"} {
		if readPlan(t, content) != "" {
			t.Errorf("%.40q is taken for a plan", content)
		}
	}
}
