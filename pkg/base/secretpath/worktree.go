package secretpath

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

const (
	gitEntry   = ".git" // a directory, or a file in a linked work tree and in a submodule
	ignoreFile = ".gitignore"
	gitTimeout = 10 * time.Second
)

// workTree is a checkout of a git repository.
type workTree struct {
	root  string
	isOwn bool // it belongs to the user of this process
}

// workTreeOf returns the innermost work tree around an absolute path. It does not need git, because a checkout may be
// committed from another machine or from outside a container.
func workTreeOf(dir string) (tree workTree, found bool) {
	for {
		if info, err := os.Lstat(filepath.Join(dir, gitEntry)); err == nil {
			owner, _ := durable.IDs(info)
			return workTree{root: dir, isOwn: runtime.GOOS == "windows" || owner == os.Geteuid()}, true
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return workTree{}, false
		}
		dir = parent
	}
}

// ignores reports whether the file at an absolute path is known to be ignored.
func (w workTree) ignores(ctx context.Context, file string) bool {
	relative, err := filepath.Rel(w.root, file)
	if err != nil {
		return false
	}
	relative = filepath.ToSlash(relative)

	// The configuration of another user's repository can start programs, and this user's global patterns do not apply
	// when its owner commits.
	if w.isOwn {
		if ignored, known := w.askGit(ctx, relative); known {
			return ignored
		}
	}
	return w.hasPlainPattern(strings.Split(relative, "/"))
}

// askGit reports whether git ignores a path below the root. A tracked file is not ignored, even if it was deleted.
func (w workTree) askGit(ctx context.Context, relative string) (ignored, known bool) {
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	git := exec.CommandContext(ctx, "git", "-c", "core.fsmonitor=", "check-ignore", "--quiet", "--", "./"+relative)
	git.Dir = w.root
	git.Env = slices.DeleteFunc(git.Environ(), selectsRepository)

	err := git.Run()
	var exit *exec.ExitError
	notIgnored := errors.As(err, &exit) && exit.ExitCode() == 1
	return err == nil, err == nil || notIgnored
}

// selectsRepository reports whether a variable, as NAME=VALUE, makes git use another repository. git sets these for hooks.
func selectsRepository(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.Contains([]string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR"}, name)
}

// hasPlainPattern reports whether a .gitignore on the way to a file ignores it, and no exception follows that pattern.
// names are the parts of the file's path below the root.
func (w workTree) hasPlainPattern(names []string) (ignored bool) {
	dir := w.root
	for i, name := range names {
		for line := range strings.Lines(readPatterns(dir)) {
			pattern := strings.TrimRight(line, " \r\n")
			isException := strings.HasPrefix(pattern, "!")
			ignored = !isException && (ignored || matches(pattern, names[i:]))
		}
		dir = filepath.Join(dir, name)
	}
	return ignored
}

// readPatterns returns the content of the .gitignore in dir, or "" if git would not read it.
func readPatterns(dir string) string {
	file := filepath.Join(dir, ignoreFile)
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := bounded.ReadFile(file, bounded.File) // an unreadable file proves nothing
	return string(text)
}

// matches reports whether a pattern for a single name matches a file or one of its directories. names is the file's path
// from the directory of the pattern. Patterns that path.Match may understand differently than git never match.
func matches(pattern string, names []string) bool {
	if strings.HasPrefix(pattern, "#") || strings.ContainsAny(pattern, `[\`) {
		return false
	}
	pattern, onlyDirectories := strings.CutSuffix(pattern, "/")
	if onlyDirectories {
		names = names[:len(names)-1]
	}
	pattern, anchored := strings.CutPrefix(pattern, "/")
	if anchored {
		names = names[:min(1, len(names))]
	}

	return slices.ContainsFunc(names, func(name string) bool {
		matched, _ := path.Match(pattern, name) // only brackets and backslashes can be malformed
		return matched
	})
}
