package notation

import (
	"os/exec"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

// TestShellWord checks that a shell reads each quoted word as the original, and that all of its characters are
// printable.
func TestShellWord(t *testing.T) {
	t.Parallel()
	for _, word := range []string{"", "plain", "two words", "it's", "a\nb", "it's\ta\\n", "\x1b]0;owned\a", "\xff\xfe", "a\u202eb", "\u0085", "$HOME `id` \"x\" !!", "ä 日本", "%s"} {
		quoted := ShellWord(word)
		if strings.ContainsFunc(quoted, func(r rune) bool { return !unicode.IsPrint(r) }) || !utf8.ValidString(quoted) {
			t.Errorf("%q is printed as %q", word, quoted)
		}
		cmd := exec.CommandContext(t.Context(), "bash", "-c", "printf %s "+quoted)
		cmd.Env = []string{"LC_ALL=C.UTF-8"}
		if got, err := cmd.Output(); err != nil || string(got) != word {
			t.Errorf("%q becomes %q: %v", word, got, err)
		}
	}
}
