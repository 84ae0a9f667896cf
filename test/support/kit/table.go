package kit

import (
	"os"
	"regexp"
	"testing"
)

// TableCommands returns the commands of a program that fill a whole cell in the tables of a Markdown page, in their order.
func TableCommands(t testing.TB, page, program string) (commands []string) {
	t.Helper()
	text, err := os.ReadFile(page)
	Must(t, err)
	cell := regexp.MustCompile("\\| `(" + regexp.QuoteMeta(program) + " [^`]+)` \\|")
	for _, match := range cell.FindAllSubmatch(text, -1) {
		commands = append(commands, string(match[1]))
	}
	if len(commands) == 0 {
		t.Fatalf("the tables of %s have no command of %s", page, program)
	}
	return commands
}
