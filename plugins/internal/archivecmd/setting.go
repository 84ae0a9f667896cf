package archivecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// shellSyntax is a part of a path that a shell would have interpreted. The settings files of systemd and of container
// runtimes look like shell scripts, but pass it on.
type shellSyntax struct {
	pattern *regexp.Regexp
	what    string
	fix     string
}

func shellSyntaxes() []shellSyntax {
	return []shellSyntax{
		{regexp.MustCompile(`(\s+[#;]($|[^0-9])|#\s).*`), "a comment", "put the comment on a line of its own"},
		{regexp.MustCompile(`^(~|\$[A-Za-z_{(])[^/]*`), "a variable or ~ that was not expanded", "write the whole path"},
	}
}

// checkSetting keeps such a path from becoming a new directory next to the intended one, where a scheduled job would
// succeed unnoticed. If that directory exists already, checkSetting only warns.
func (a *Access) checkSetting(dir string) error {
	for _, syntax := range shellSyntaxes() {
		at := syntax.pattern.FindStringIndex(dir)
		if at == nil {
			continue
		}
		problem := fmt.Sprintf("the path %q contains %s", dir, syntax.what)

		literal := dir // up to the name in which the syntax begins
		if i := strings.IndexByte(dir[at[0]:], '/'); i >= 0 {
			literal = dir[:at[0]+i]
		}
		if _, err := os.Lstat(literal); errors.Is(err, fs.ErrNotExist) {
			return hint.New(fmt.Errorf("%w: %s", bucket.ErrURL, problem),
				"in a settings file, %s. If you mean this name, create the directory first: mkdir -p %s", syntax.fix, hint.Path(literal))
		}

		if _, err := os.Stat(dir[:at[0]]); err == nil && isArchive(dir) {
			a.warn("warning: %s, so the archive is not in %s. In a settings file, %s", problem, dir[:at[0]], syntax.fix)
		}
	}
	return nil
}
