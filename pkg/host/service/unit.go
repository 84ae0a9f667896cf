package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// FileSystem is the file system of a node.
type FileSystem interface {
	Path(path string) string // where a path of the node is for this program
	ReadFile(name string) ([]byte, error)
}

// isOwn reports whether the node is the machine on which this program runs.
func isOwn(node FileSystem) bool { return node.Path("/") == "/" }

// Unit is a service that runs a program of the control plane.
type Unit struct {
	Name string              // such as etcd.service
	Pod  *staticpod.Manifest // without text
	Err  error               // why there is no Pod; staticpod.ErrWrapped if another program starts this one, so that its flags are not known
	Lack error               // set if systemd cannot start the service because it cannot read an environment file
	Use  Use

	Program string   // path of the program that it starts
	Files   []string // paths on the node of the unit, its drop-ins and its environment files
	Log     string   // path of the file that gets the program's errors instead of the journal; "" if there is none
	Skipped error    // set if systemd skips an optional environment file, because it is missing or cannot be read
}

// FindUnits returns the units that run a program, etcd.service before etcd-events.service.
func FindUnits(ctx context.Context, node FileSystem, program string) (units []Unit) {
	used := uses(node)
	for _, name := range names(node, program, used) {
		if u, runs := NamedUnit(ctx, node, program, name); runs {
			u.Use = used[name]
			units = append(units, u)
		}
	}
	return units
}

// NamedUnit returns the unit with a name, without its Use, and reports whether it runs the program. Unlike FindUnits, it also
// returns an instance of a template that is neither enabled nor running.
func NamedUnit(ctx context.Context, node FileSystem, program, name string) (u Unit, runs bool) {
	s := read(ctx, node, name)
	env := s.environment()
	command := unwrap(node, program, s.command(env), env)

	own := name == program+".service" || strings.HasPrefix(name, program+"@")
	switch {
	case len(command) == 0 && own && s.err != nil:
		return Unit{Name: name, Err: s.err}, true
	case len(command) == 0, path.Base(command[0]) != program && !own:
		return Unit{}, false
	}

	dir := s.directory()
	err := s.err
	if err == nil {
		err = s.direct(program, command[0], env)
	}
	u = Unit{Name: name, Err: err, Lack: s.lack(), Program: command[0], Files: s.sources()}
	u.Log = s.log(command)
	u.Skipped = s.skipped()

	switch {
	case u.Err != nil:
	case program == "etcd":
		u.Pod, u.Err = etcd(node, command[1:], env, dir)
	default:
		u.Pod = pod(program, command[1:], env, dir)
	}
	if u.Err == nil && program == "etcd" {
		u.Pod.Pod.Containers[0].Image = s.image(ctx, command[0])
	}
	return u, true
}

// folders returns the directories of units. A unit replaces those of the same name in later directories. On a running
// node, systemctl also knows the directories of generators.
func folders() []string {
	return []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}
}

// names returns the services whose names contain the name of a program, the shortest name first.
func names(node FileSystem, program string, used map[string]Use) (all []string) {
	for _, folder := range folders() {
		all = append(all, matching(node, folder, "*"+program+"*.service")...)
	}
	for name := range used { // an instance of a template has no file of its own
		if instance, _ := path.Match("*"+program+"*@*.service", name); instance {
			all = append(all, name)
		}
	}
	all = slices.DeleteFunc(all, func(name string) bool { return strings.HasSuffix(name, "@.service") }) // a template does not run
	slices.Sort(all)
	slices.SortStableFunc(all, func(a, b string) int { return len(a) - len(b) })
	return slices.Compact(all)
}

// direct returns nil if the unit starts the program itself, or a script that passes all environment files of the unit
// to the program, such as one that starts a container. It returns an error if the script changes the settings in these
// files, or what they mean.
func (s *service) direct(program, started string, env map[string]string) error {
	script := s.script(started)
	files := s.files()
	if path.Base(started) == program && (script == "" || onlyPassesFiles(script, files, env)) {
		return nil
	}
	return hint.New(fmt.Errorf("%s is %w: %s starts %s", program, staticpod.ErrWrapped, s.name, started), "let the unit start %s itself, with its flags or an EnvironmentFile", program)
}

// onlyPassesFiles reports whether a unit has environment files, and its script names all of them and changes no setting.
func onlyPassesFiles(script string, files []variableFile, env map[string]string) bool {
	unknown := func(file variableFile) bool { return !strings.Contains(script, file.pattern) }
	return len(files) > 0 && !slices.ContainsFunc(files, unknown) && !changesSettings(script, env)
}

var (
	volume  = regexp.MustCompile(`\s(?:-v|--volume)[\s=]*["']?([^\s:]+):([^\s:"']+)`)
	setting = regexp.MustCompile(`\bETCD_\w+=|--(?:data-dir|wal-dir|config-file|mount)\b`)
)

// changesSettings reports whether a script sets variables of etcd or the place of its data, or whether it starts a
// container in which a path in env is another file than on the node.
func changesSettings(script string, env map[string]string) bool {
	for _, v := range volume.FindAllStringSubmatch(script, -1) {
		outside := path.Clean(v[1])
		inside := path.Clean(v[2])
		for _, value := range env {
			if outside != inside && notation.Inside(value, inside) {
				return true
			}
		}
	}
	return setting.MatchString(script)
}

// script returns the beginning of a program that is a script, or else "".
func (s *service) script(program string) string {
	file, err := os.Open(s.node.Path(program))
	if err != nil { // systemd looks for it in several places
		return ""
	}
	defer file.Close()
	start := make([]byte, 4096)
	n, _ := file.Read(start) // an empty file is not a script
	if !strings.HasPrefix(string(start[:n]), "#!") {
		return ""
	}
	return string(start[:n])
}

// imageName matches the name of an image of etcd, with its tag, in a script.
var imageName = regexp.MustCompile(`[^\s"'=]*\betcd:v?[0-9][\w.-]*`)

// image returns the name of an image with the same version of etcd, or "" if the version is not known. For a script, it
// is the image of the container that the script starts. Otherwise, it runs etcd --version, but no program from another
// machine's disk.
func (s *service) image(ctx context.Context, program string) string {
	if script := s.script(program); script != "" {
		if names := imageName.FindAllString(script, -1); len(names) == 1 {
			return names[0]
		}
		return ""
	}

	if !isOwn(s.node) {
		return ""
	}

	output, err := exec.CommandContext(ctx, program, "--version").Output()
	version, is := strings.CutPrefix(string(output), "etcd Version: ")
	if err != nil || !is {
		return ""
	}
	version, _, _ = strings.Cut(version, "\n")
	return "etcd:v" + version
}

// PodOfProcess returns a pod whose etcd has the same flags and environment as a process on the node.
func PodOfProcess(node FileSystem, flags []string, env map[string]string, dir string) (*staticpod.Manifest, error) {
	return etcd(node, flags, env, dir)
}

// PodOfConfig returns a pod whose etcd has the same configuration as one with this configuration file.
func PodOfConfig(node FileSystem, file string) (*staticpod.Manifest, error) {
	return etcd(node, []string{"--config-file=" + file}, nil, "/")
}

// etcd returns a pod whose etcd has these flags and this environment, or the settings of the configuration file that
// they name.
func etcd(node FileSystem, flags []string, env map[string]string, dir string) (*staticpod.Manifest, error) {
	m := pod("etcd", flags, env, dir)
	given, err := m.Pod.Containers[0].ProgramFlags("etcd")
	if err != nil {
		return nil, err
	}

	file, err := given.Get("config-file")
	if err != nil {
		return nil, err
	}
	name := cmp.Or(file.Value, env["ETCD_CONFIG_FILE"])
	if name == "" {
		return m, nil
	}

	if !path.IsAbs(name) {
		name = path.Join(dir, name)
	}
	settings, err := configured(node, name) // etcd ignores all flags and variables then
	return pod("etcd", settings, nil, dir), err
}

// pod returns a pod whose program has these flags and this environment.
func pod(program string, flags []string, env map[string]string, dir string) *staticpod.Manifest {
	c := staticpod.Container{Name: program, Command: []string{program}, WorkingDir: dir, Mounts: []staticpod.Mount{{Volume: "node", Path: "/"}}}
	for _, word := range flags {
		c.Command = append(c.Command, literal(word))
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		c.Env = append(c.Env, staticpod.EnvVar{Name: name, Value: literal(env[name])})
	}
	return &staticpod.Manifest{Pod: staticpod.Pod{
		Name: program, Containers: []staticpod.Container{c}, Volumes: []staticpod.Volume{{Name: "node", HostPath: "/"}},
	}}
}

// literal escapes a text so that a pod does not replace variables in it.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }
