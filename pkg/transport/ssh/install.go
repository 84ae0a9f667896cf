package ssh

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// script installs the program on a host, or reports that it is missing. It must work in
// any sh, and be quoted for any login shell: so it becomes one line, and has no single
// quotes.
//
// The program is hashed each time before it is started. Only root has access to its
// directory, so no other user can replace it after that. openssl is optional: it uses the
// SHA instructions of the processor, and so can be ten times as fast as sha256sum.
const script = `set -eu; umask 077; export LC_ALL=C;
fail() { echo "etcd-restore: $*" >&2; exit 1; };
for tool in id uname sha256sum stat cut mkdir chmod mv rm cat; do command -v $tool >/dev/null || fail tool $tool; done;
[ "$(id -u)" = 0 ] || fail root;
dir=PROGRAMS/DIGEST; file=$dir/kubectl-etcd_restore;
mkdir -p "$dir";
for d in DIR PROGRAMS "$dir"; do
  [ "$(stat -c "%u %F" "$d")" = "0 directory" ] || fail folder "$d";
  chmod 0700 "$d";
done;
sum() { { openssl dgst -sha256 -r < "$1" 2>/dev/null || sha256sum < "$1"; } | cut -d " " -f 1; };
if [ "$1" = put ]; then
  new=$file.$$;
  cat > "$new" || { rm -f "$new"; fail write; };
  [ "$(sum "$new")" = DIGEST ] || { rm -f "$new"; fail digest; };
  chmod 0700 "$new";
  mv "$new" "$file";
elif [ -L "$file" ] || [ "$(sum "$file" 2>/dev/null)" != DIGEST ]; then
  echo etcd-restore: missing $(uname -m); exit 0;
fi;
"$file" version >/dev/null </dev/null || fail exec;
echo etcd-restore: there`

const (
	cannotExec = 126 // of sh: see POSIX, 2.8.2
	notFound   = 127
)

func (n *Node) install(ctx context.Context) error {
	answer, err := n.shell(ctx, "look", strings.NewReader(""))
	if err != nil || answer == "there" {
		return err
	}
	if machine := lastOf(strings.Fields(answer)); machine != n.cfg.Program.Machine {
		return n.otherKind(fmt.Sprintf("the program is for %s, and the node is %s", n.cfg.Program.Machine, clean(machine)))
	}
	f, err := os.Open(n.cfg.Program.File)
	if err != nil {
		return fmt.Errorf("%w: %w", transport.ErrProgram, err)
	}
	defer f.Close()
	_, err = n.shell(ctx, "put", f)
	return err
}

// shell runs the script as root, and returns its answer.
func (n *Node) shell(ctx context.Context, arg string, stdin io.Reader) (answer string, err error) {
	line := strings.NewReplacer(
		"PROGRAMS", transport.Programs, "DIGEST", n.cfg.Program.SHA256, "DIR", transport.Dir, "\n", " ",
	).Replace(script)
	stdout, stderr := &tail{}, &tail{}
	err = n.run(ctx, call{
		remote: "sh -c '" + line + "' sh " + arg, in: stdin, stdout: stdout, stderr: stderr, log: stderr,
		failed: func(code int) error { return n.explainScript(code, stderr.String()) },
	})
	if err != nil {
		return "", err
	}
	answer, found := strings.CutPrefix(lastLine(stdout.String()), linePrefix)
	if !found {
		return "", fmt.Errorf("%s: %w: it answered %q", n.Name(), transport.ErrProgram, lastLine(stdout.String()))
	}
	return answer, nil
}

// linePrefix begins every line that the script prints.
const linePrefix = "etcd-restore: "

// explainScript explains why the script has failed.
func (n *Node) explainScript(code int, stderr string) error {
	var why []string
	for line := range strings.Lines(stderr) {
		if text, found := strings.CutPrefix(strings.TrimSpace(line), linePrefix); found {
			why = strings.Fields(text)
		}
	}
	switch {
	case strings.Contains(stderr, "No space left on device"), strings.Contains(stderr, "Disk quota exceeded"):
		return hint.New(fmt.Errorf("%s: %w for the program in %s", n.Name(), newfile.ErrNoSpace, transport.Programs), "free some on the node: df -h %s", transport.Dir)
	case strings.Contains(stderr, "Read-only file system"):
		return hint.New(fmt.Errorf("%s: %w: the file system of %s is read-only", n.Name(), transport.ErrProgram, transport.Dir), "find out why: %s", n.byHand("dmesg"))
	case len(why) == 0:
		return n.unexpected(code, stderr)
	}
	fail := func(text string, args ...any) error {
		return fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, fmt.Sprintf(text, args...))
	}
	switch why[0] {
	case "root":
		return hint.New(fail("the user there is not root"), "log in as root: --ssh root@%s; or let the user use sudo: --ssh-sudo", n.Name())
	case "tool":
		return hint.New(fail("%s is not installed", lastOf(why)), "install coreutils on the node")
	case "folder":
		return hint.New(fail("%s is not a directory owned by root", lastOf(why)), "inspect it on the node, and move it away: ls -ld %s", hint.Path(lastOf(why)))
	case "digest":
		return hint.New(fail("it arrived damaged"), "run it again")
	case "exec":
		return n.cannotRun(stderr)
	default:
		return n.unexpected(code, stderr)
	}
}

func lastOf(words []string) string { return words[len(words)-1] }

// cannotRun explains why the installed program does not start.
func (n *Node) cannotRun(stderr string) error {
	text := "it does not start"
	next := "start it there by hand: " + n.byHand(n.cfg.Program.Path()+" version")
	switch {
	case strings.Contains(stderr, "Exec format error"), strings.Contains(stderr, "cannot execute binary file"), strings.Contains(stderr, "cannot execute: required file not found"):
		return n.otherKind("it is built for another kind of processor")
	case strings.Contains(stderr, "Permission denied"):
		text, next = "programs in "+transport.Dir+" cannot be run", "check whether its file system is mounted noexec: "+n.byHand("findmnt -T "+transport.Dir)
	case strings.Contains(stderr, "not found"), strings.Contains(stderr, "No such file"):
		text, next = "it was removed from the node", "run it again"
	}
	return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, text), "%s", next)
}

func (n *Node) otherKind(text string) error {
	return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, text), "give the program for the node's processor, from the release of the same version: --node-program FILE")
}

// notBegun returns the error if the login shell has ended without starting the command.
func (n *Node) notBegun(code int, output string) error {
	text := fmt.Sprintf("the login shell of the user does not start it: exit code %d", code)
	if line := clean(lastLine(output)); line != "" {
		text += fmt.Sprintf(", after %q", line)
	}
	return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, text), "log in as a user with an ordinary shell: --ssh USER@HOST; or find out what the shell does: %s", n.byHand("true"))
}

// unexpected returns an error with the last message of a failed command, for failures that this package does not know.
func (n *Node) unexpected(code int, stderr string) error {
	text := fmt.Sprintf("exit code %d", code)
	for line := range strings.Lines(stderr) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, linePrefix) {
			text = line
		}
	}
	return fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, text)
}
