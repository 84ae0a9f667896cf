package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// PodMember is the etcd of one pod.
type PodMember struct {
	Pod       string
	Container *staticpod.Container // starts etcd directly, with the same settings as the pod
	Data      PodPlace
	WAL       *PodPlace // nil if the log is in Data
	Scripts   bool      // Bitnami's scripts start etcd
	Unknown   bool      // another command starts etcd, or none does, so the settings may be incomplete

	flags staticpod.Flags
	env   map[string]string
}

// PodPlace is a directory of etcd.
type PodPlace struct {
	Path  string
	Claim string // where the claim that contains Path is mounted; "" if Path is not on a claim of this pod
}

// ReadPodMember returns the member for the environment of a work pod, in the form of os.Environ.
func ReadPodMember(environ []string) (*PodMember, error) {
	m := &PodMember{env: map[string]string{}}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		m.env[name] = value
	}

	m.Pod = m.env[VarPod]
	m.Scripts = m.env[VarScripts] != ""

	var err error
	if m.Container, err = m.container(); err != nil {
		return nil, err
	}
	if err := m.complete(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPodSettings, err)
	}

	if m.Data, err = m.place("data-dir"); err != nil {
		return m, err
	}
	if m.Flag("wal-dir") == "" {
		return m, nil
	}

	wal, err := m.place("wal-dir")
	if wal.Path != path.Join(m.Data.Path, "member", "wal") {
		m.WAL = &wal
	}
	return m, err
}

// defaultPeerURL is etcd's default for --initial-advertise-peer-urls.
const defaultPeerURL = "http://localhost:2380"

// complete reads the flags, and adds those for which etcd does not use its defaults.
func (m *PodMember) complete() (err error) {
	if m.flags, err = m.Container.EtcdFlags(); err != nil {
		return err
	}

	var listed []string // a new cluster lists each member with its URLs in --initial-cluster
	for _, entry := range m.URLs("initial-cluster") {
		if u, own := strings.CutPrefix(entry, m.Flag("name")+"="); own {
			listed = append(listed, u)
		}
	}
	if !m.Advertises() && len(listed) > 0 {
		m.Container.Args = append(m.Container.Args, "--initial-advertise-peer-urls="+strings.Join(listed, ","))
	}

	if m.Unknown && !path.IsAbs(m.Flag("data-dir")) {
		found := m.dataOnClaims()
		if len(found) != 1 {
			return hint.New(fmt.Errorf("the command of the container does not show the data directory, and its PVCs contain %d data directories", len(found)),
				"set ETCD_DATA_DIR in the container, and remove --data-dir from its script")
		}
		m.Container.Args = append(m.Container.Args, "--data-dir="+found[0])
	}

	m.flags, err = m.Container.EtcdFlags()
	return err
}

// dataOnClaims returns the data directories on the first three levels of the claims.
func (m *PodMember) dataOnClaims() (dirs []string) {
	for _, claim := range m.list(VarClaims) {
		for _, below := range []string{"", "[^.]*", "[^.]*/*"} {
			found, _ := fs.Glob(os.DirFS(claim), path.Join(below, "member/snap")) // the pattern is valid
			for _, snap := range found {
				dirs = append(dirs, path.Join(claim, snap, "../.."))
			}
		}
	}
	return dirs
}

// Advertises reports whether the settings have a peer URL.
func (m *PodMember) Advertises() bool { return m.Flag("initial-advertise-peer-urls") != defaultPeerURL }

// Flag returns the value that etcd uses for a flag.
func (m *PodMember) Flag(name string) string {
	flag, _ := m.flags.Get(name) // the kubelet has resolved all values
	return flag.Value
}

// URLs returns the value of a flag with a list of URLs.
func (m *PodMember) URLs(flag string) []string {
	return strings.FieldsFunc(m.Flag(flag), func(r rune) bool { return r == ',' || r == ' ' })
}

// Variable returns the value of a variable of etcd's container.
func (m *PodMember) Variable(name string) string { return m.env[name] }

// container returns a container with etcd's arguments and variables. If etcd has a configuration file, it ignores both.
// Then the container has the settings of the file as its arguments.
func (m *PodMember) container() (*staticpod.Container, error) {
	c := &staticpod.Container{Name: "etcd", Command: []string{"etcd"}}
	for i := 0; ; i++ {
		argument, given := m.env[VarArgument+strconv.Itoa(i)]
		if !given {
			break
		}
		c.Args = append(c.Args, argument)
	}

	if m.env[VarCommand] != "" {
		var plain bool
		c.Args, plain = readCommand(c.Args, m.Pod, m.env)
		m.Unknown = !plain
	}

	if m.Scripts {
		m.env["ETCD_DATA_DIR"] = cmp.Or(m.env["ETCD_DATA_DIR"], "/bitnami/etcd/data")
	}
	for _, name := range slices.Sorted(maps.Keys(m.env)) {
		if strings.HasPrefix(name, "ETCD_") {
			c.Env = append(c.Env, staticpod.EnvVar{Name: name, Value: m.env[name]})
		}
	}

	given, err := c.ProgramFlags("etcd")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPodSettings, err)
	}
	flag, _ := given.Get("config-file") // the kubelet has resolved all values
	if file := cmp.Or(flag.Value, m.env["ETCD_CONFIG_FILE"]); file != "" {
		c.Env = nil
		c.Args, err = argumentsOf(file)
	}
	return c, err
}

// argumentsOf returns the settings in a configuration file of etcd as arguments.
func argumentsOf(file string) (arguments []string, err error) {
	text, err := bounded.ReadFile(file, bounded.File)
	if err != nil {
		return nil, hint.New(fmt.Errorf("%w: its configuration file is not in a ConfigMap, a Secret or a PVC: %w", ErrPodSettings, err),
			"mount the file from a ConfigMap or a Secret, or give etcd its settings as flags")
	}

	var settings map[string]any
	if err := yaml.Unmarshal(text, &settings, func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d }); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrPodSettings, file, err)
	}

	for section, prefix := range map[string]string{"client-transport-security": "", "peer-transport-security": "peer-"} {
		inner, _ := settings[section].(map[string]any)
		for name, value := range inner {
			settings[prefix+name] = value
		}
	}

	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch value := settings[name].(type) {
		case string, bool, json.Number:
			if value != "" {
				arguments = append(arguments, fmt.Sprintf("--%s=%v", name, value))
			}
		}
	}
	return arguments, nil
}

// place returns the directory in a flag, with the innermost mount that contains it.
func (m *PodMember) place(flag string) (PodPlace, error) {
	p := PodPlace{Path: path.Clean(m.Flag(flag))}
	if !path.IsAbs(p.Path) {
		if m.env[VarWorkDir] == "" {
			return p, hint.New(fmt.Errorf("%w: --%s=%s is relative to a directory that only the image knows", ErrPodSettings, flag, p.Path),
				"set workingDir in etcd's container to that directory")
		}
		p.Path = path.Join(m.env[VarWorkDir], p.Path)
	}

	claims := m.list(VarClaims)
	innermost := ""
	for _, mount := range slices.Concat(claims, m.list(VarMounts)) {
		if notation.Inside(p.Path, mount) && len(mount) > len(innermost) {
			innermost = mount
		}
	}
	if slices.Contains(claims, innermost) {
		p.Claim = innermost
	}
	return p, nil
}

func (m *PodMember) list(variable string) (dirs []string) {
	for dir := range strings.SplitSeq(m.env[variable], ":") {
		if dir != "" {
			dirs = append(dirs, path.Clean(dir))
		}
	}
	return dirs
}

// runsDir is the directory in a claim in which runs keep their files.
const runsDir = ".etcd-restore"

// Runs returns the directory that has a subdirectory for each run, on the same claim as the place.
func (p PodPlace) Runs() string { return path.Join(cmp.Or(p.Claim, p.Path), runsDir) }

// PlanFile is the file in the directory of a run with the plan of a restore whose data was put in place.
const PlanFile = "plan.json"
