// Command notices prints the licenses and notices of Go and of the modules that the programs link on any platform of a
// release. Run it in the root of the repository. It compiles nothing.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const introduction = `kubectl-etcd_restore and etcdctl-snapshot-x contain code of the following projects.
"go version -m PROGRAM" lists those in one program, with their versions.
`

// Names of files, such as LICENSE.txt, but not license.go.
var (
	license = regexp.MustCompile(`^((UN|GO_)?LICEN[CS]E|COPYING)|^(?i:licen[cs]e(\.md|\.txt)?)$`)
	notice  = regexp.MustCompile(`^(NOTICE|PATENTS|COPYRIGHT)|^(?i:notice(\.md|\.txt)?)$`)
)

// standard is the name of the project that has the standard library and the runtime.
const standard = "Go"

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	all := projects{}
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, arch := range []string{"amd64", "arm64"} {
			if err := all.addLinked(ctx, system, arch); err != nil {
				return err
			}
		}
	}
	text, err := all.text()
	if err != nil {
		return err
	}
	_, err = os.Stdout.WriteString(text)
	return err
}

// project is a module, or Go.
type project struct {
	root string
	dirs map[string]bool // the linked packages and their parents, relative to root. Copied code has its license there
}

// projects has the projects by their names.
type projects map[string]project

// addLinked adds the packages that the programs link on a platform.
func (all projects) addLinked(ctx context.Context, system, arch string) error {
	cmd := exec.CommandContext(ctx, "go", "list", "-deps", "-json=Dir,Root,Module", "./cmd/...")
	cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p struct {
			Dir, Root string
			Module    *struct {
				Path, Dir string
				Main      bool
			}
		}
		if err := decoder.Decode(&p); err != nil {
			return fmt.Errorf("%s: %w", cmd, err)
		}
		if p.Module == nil {
			all.add(standard, p.Root, p.Dir)
		} else if !p.Module.Main {
			all.add(p.Module.Path, p.Module.Dir, p.Dir)
		}
	}
	return nil
}

// add adds the package in dir, which is root or below it.
func (all projects) add(name, root, dir string) {
	if _, known := all[name]; !known {
		all[name] = project{root: root, dirs: map[string]bool{".": true}}
	}
	for ; len(dir) > len(root); dir = filepath.Dir(dir) {
		all[name].dirs[dir[len(root)+1:]] = true
	}
}

// text returns the files of all projects, each below a heading.
func (all projects) text() (string, error) {
	var text strings.Builder
	text.WriteString(introduction)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := all[name]
		files, err := p.files()
		if err != nil && name == standard { // distributions move the license of Go, and this module has the same one
			p = all["golang.org/x/sys"]
			files, err = p.files()
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		for _, file := range files {
			content, err := os.ReadFile(filepath.Join(p.root, file))
			if err != nil {
				return "", err
			}
			fmt.Fprintf(&text, "\n======== %s: %s\n\n%s\n", name, file, content)
		}
	}
	return text.String(), nil
}

// files returns the licenses and notices, relative to the root. The root must have a license.
func (p project) files() (files []string, _ error) {
	for _, dir := range slices.Sorted(maps.Keys(p.dirs)) {
		entries, err := os.ReadDir(filepath.Join(p.root, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if license.MatchString(e.Name()) || notice.MatchString(e.Name()) {
				files = append(files, filepath.Join(dir, e.Name()))
			}
		}
	}
	if !slices.ContainsFunc(files, license.MatchString) {
		return nil, fmt.Errorf("%s has no license file", p.root)
	}
	return files, nil
}
