package etcdrestore

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestStartReadsNoNode checks that the tree of commands is built without a look at the node. Each request to a node
// is a start of the program, and would pay for it.
func TestStartReadsNoNode(t *testing.T) {
	t.Parallel()
	need.Program(t, "strace")
	program, err := os.Executable()
	kit.Must(t, err)
	log := filepath.Join(t.TempDir(), "trace")

	out, err := exec.CommandContext(t.Context(), "strace", "-f", "-o", log, "-e", "trace=%file", program, "version").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	trace, err := os.ReadFile(log)
	kit.Must(t, err)
	if !strings.Contains(string(trace), "execve(") {
		t.Fatalf("the trace lacks the start of the program:\n%s", trace)
	}

	for line := range strings.Lines(string(trace)) {
		if strings.Contains(line, "/etc/kubernetes") || strings.Contains(line, "/systemd/") {
			t.Fatalf("version looks at the node: %s", line)
		}
	}
}

// TestInitializersAreSmall limits what our packages allocate before main, because every command pays for it. Case folding and
// counted repetitions make a regular expression large.
func TestInitializersAreSmall(t *testing.T) {
	t.Parallel()
	const limit = 2_200_000 // bytes
	program, err := os.Executable()
	kit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), program, "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	kit.Must(t, err)

	line := regexp.MustCompile(`(?m)^init github.com/etcd-restore/etcd-restore/((?:pkg|plugins)/\S+) .* (\d+) bytes`)
	total := 0
	for _, match := range line.FindAllStringSubmatch(string(trace), -1) {
		size, err := strconv.Atoi(match[2])
		kit.Must(t, err)
		total += size
	}
	if total == 0 || total > limit {
		t.Errorf("our packages allocate %d bytes, want at most %d; compute large values where they are used:\n%s", total, limit, trace)
	}
}
