package nodeprogram

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Installation is the running program, with the builds that were installed with it. Each of them is
// linux_ARCH/kubectl-etcd_restore, in one of three directories: next to the program (archives and krew), in
// ../lib/etcd-restore (packages and make install), or in GOPATH/bin (go install).
type Installation struct {
	Executable string // without symbolic links
	OS, Arch   string // as Go names them
	Package    string // import path of the main package
	Version    string
	Downloaded bool   // built by go install PACKAGE@VERSION, and not in a clone
	GoPathBin  string // where Go installs programs for other platforms
	GoBin      string // $GOBIN
}

// Running returns the installation of this process.
func Running(getenv func(string) string) (*Installation, error) {
	executable, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
	}

	home, _ := os.UserHomeDir() // without one, nothing is found there
	goPath := filepath.SplitList(cmp.Or(getenv("GOPATH"), filepath.Join(home, "go")))[0]
	in := &Installation{
		Executable: resolved(executable), OS: runtime.GOOS, Arch: runtime.GOARCH,
		GoPathBin: resolved(filepath.Join(goPath, "bin")), GoBin: getenv("GOBIN"),
	}

	if info, ok := debug.ReadBuildInfo(); ok {
		in.Package = info.Path
		in.Version = info.Main.Version
		in.Downloaded = info.Main.Sum != ""
	}
	return in, nil
}

// resolved follows symbolic links, if it can. krew starts a plugin through a link, which only Linux resolves by itself.
func resolved(name string) string {
	target, _ := filepath.EvalSymlinks(name)
	return cmp.Or(target, name)
}

// Open reads a build of this program, in any version.
func (in *Installation) Open(file string) (*Build, error) {
	b, err := Open(file)
	if err == nil && b.Package != in.Package && path.Base(b.Package) != Name {
		return nil, wrongFile(fmt.Errorf("%s is another program than %s", file, Name))
	}
	return b, err
}

func (in *Installation) isFor(arch string) bool { return in.OS == "linux" && in.Arch == arch }

// places returns the possible paths of a build, without relative ones: the working directory may belong to another user.
func (in *Installation) places(arch string) (files []string) {
	own := filepath.Dir(in.Executable)
	for _, dir := range []string{own, filepath.Join(own, "..", "lib", "etcd-restore"), in.GoPathBin} {
		if filepath.IsAbs(dir) {
			files = append(files, filepath.Join(dir, "linux_"+arch, Name))
		}
	}
	return files
}

// find returns the build of the same version for a processor.
func (in *Installation) find(p processor) (*Build, error) {
	if in.isFor(p.arch) {
		return Open(in.Executable)
	}

	var unfit error
	for _, file := range in.places(p.arch) {
		b, err := in.Open(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil && (b.Machine != p.machine || b.Version != in.Version) {
			err = fmt.Errorf("%w: it needs %s for %s, but %s is %s for %s", ErrUnusable, in.Version, p.machine, file, b.Version, b.Machine)
		}
		if err == nil {
			return b, nil
		}
		if unfit == nil {
			unfit = err
		}
	}

	if unfit == nil {
		unfit = fmt.Errorf("%w: its build for linux/%s is not installed on this machine", ErrUnusable, p.arch)
	}
	return nil, in.withCommand(unfit, p.arch)
}

// withCommand adds the command that builds a static program in one of the places.
func (in *Installation) withCommand(err error, arch string) error {
	env := []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + arch}
	where := ""
	command := "go install -ldflags=-s " + in.Package + "@" + in.Version
	if in.Downloaded && !in.isFor(arch) {
		env = append(in.withoutGoBin(), env...)
	}
	if !in.Downloaded {
		where = " in a clone at " + in.Version
		command = "go build -ldflags=-s -o " + in.destination(arch) + " ./cmd/" + Name
	}

	if in.OS == "windows" { // works in cmd and in PowerShell
		command = `cmd /c "set ` + strings.Join(env, "&& set ") + "&& " + command + `"`
	} else {
		command = strings.Join(env, " ") + " " + command
	}
	return hint.New(err, "give one from a release with --node-program FILE, or build it%s: %s", where, command)
}

// withoutGoBin returns the variables that unset GOBIN, with which Go refuses to install for another platform.
func (in *Installation) withoutGoBin() []string {
	switch {
	case in.GoBin != "" || in.OS == "windows":
		return []string{"GOBIN="}
	case filepath.Dir(in.Executable) != in.GoPathBin: // it may be set with go env -w, which an empty variable does not override
		return []string{`GOPROXY="$(go env GOPROXY)"`, "GOENV=off"}
	}
	return nil
}

// destination returns the quoted path for a new build. The last of the places belongs to the user.
func (in *Installation) destination(arch string) string {
	places := in.places(arch)
	file := places[len(places)-1]
	switch {
	case in.isFor(arch):
		return hint.Path(in.Executable)
	case in.OS == "windows" && !strings.Contains(file, " "):
		return file
	case in.OS == "windows":
		return `"` + file + `"`
	default:
		return hint.Path(file)
	}
}
