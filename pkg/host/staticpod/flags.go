package staticpod

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Source is the origin of a flag's value.
type Source string

// The sources. An earlier one overrides the later ones.
const (
	FromCommand     Source = "command"     // command or args
	FromEnvironment Source = "environment" // a variable ETCD_...
	FromDefault     Source = "default"
)

// Flag is the value that a program uses for a flag.
type Flag struct {
	Value  string
	Source Source
	known  bool // false if only the running pod knows the value
}

// Flags are the flags of a program.
type Flags struct {
	command map[string]Flag
	env     environment
	etcd    bool // the program is etcd: environment variables are flags, too, and the defaults are known
	envFrom bool // the manifest does not contain all environment variables
}

// DefaultQuota is the limit of the database if --quota-backend-bytes is 0, in bytes.
const DefaultQuota = 2 << 30

// program returns the base name of the program that a container starts, "" if it is set in the image.
func (c *Container) program() string {
	words := slices.Concat(c.Command, c.Args)
	if len(words) == 0 || strings.HasPrefix(words[0], "-") {
		return ""
	}
	return path.Base(words[0])
}

// EtcdFlags returns the flags of a container that runs etcd.
func (c *Container) EtcdFlags() (Flags, error) {
	f, err := c.ProgramFlags("etcd")
	if err != nil {
		return Flags{}, err
	}

	f.etcd = true
	f.envFrom = c.EnvFrom
	file, err := f.Get("config-file")
	if err != nil {
		return Flags{}, err
	}
	if file.Value != "" {
		return Flags{}, hint.New(fmt.Errorf("%w: --config-file=%s", ErrConfigFile, file.Value), "etcd ignores its flags then: write the file's settings as flags into the manifest")
	}
	return f, nil
}

// ProgramFlags returns the flags of a container that runs a program of the control plane. Flags that are not given
// have the value "".
func (c *Container) ProgramFlags(program string) (Flags, error) {
	f := Flags{command: map[string]Flag{}, env: c.environment()}
	words := slices.Concat(c.Command, c.Args)
	if p := c.program(); p != "" {
		if p != program {
			return Flags{}, hint.New(fmt.Errorf("%w: container %q runs %q", ErrWrapped, c.Name, p),
				"let the container's command begin with %s, and write each flag as a separate argument", program)
		}
		words = words[1:]
	}
	if err := f.readWords(words); err != nil {
		return Flags{}, fmt.Errorf("container %q: %w", c.Name, err)
	}
	return f, nil
}

// readWords reads flags as Go's flag package does: with one dash or two, the value after "=" or in the next
// word; the last of several flags counts. A boolean flag never has its value in the next word, because etcd
// would not start. So a word without a dash is the value of the flag before it. A word with a dash is a flag,
// unless the flag before it is known to need a value.
func (f Flags) readWords(words []string) error {
	for i := 0; i < len(words); i++ {
		word, known := f.env.expand(words[i])
		name, dashed := strings.CutPrefix(word, "-")
		name = strings.TrimPrefix(name, "-")
		if !dashed || name == "" || strings.HasPrefix(name, "-") || strings.HasPrefix(name, "=") {
			return fmt.Errorf("%w: the argument %q is not a flag", ErrManifest, word)
		}

		name, value, hasValue := strings.Cut(name, "=")
		if !hasValue {
			value = "true"
			if i+1 < len(words) && (needsValue(name) || !strings.HasPrefix(words[i+1], "-")) {
				i++
				value, known = f.env.expand(words[i])
			}
		}
		f.command[name] = Flag{value, FromCommand, known}
	}
	return nil
}

// needsValue reports whether a flag of etcd that matters here takes the next word, even if that begins with a
// dash, such as --quota-backend-bytes -1.
func needsValue(name string) bool {
	return slices.Contains([]string{
		"name", "data-dir", "wal-dir", "quota-backend-bytes", "initial-cluster", "initial-cluster-token",
	}, name)
}

// Names returns the flags that are given in the command or in etcd's environment.
func (f Flags) Names() []string {
	var names []string
	for name := range f.command {
		names = append(names, name)
	}

	for variable := range f.env {
		if !f.etcd {
			break
		}
		if name, ok := strings.CutPrefix(variable, "ETCD_"); ok {
			names = append(names, strings.ReplaceAll(strings.ToLower(name), "_", "-"))
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// Get returns the value that the program uses for a flag. It returns ErrUnknown if the value is not in the
// manifest.
func (f Flags) Get(name string) (Flag, error) {
	flag := f.lookup(name)
	if !flag.known {
		return Flag{}, hint.New(fmt.Errorf("%w: --%s", ErrUnknown, name), "write the value into the manifest, without a variable that the kubelet sets")
	}
	return flag, nil
}

// IsTrue reports whether a boolean flag is known to be set.
func (f Flags) IsTrue(name string) bool {
	set, err := strconv.ParseBool(f.lookup(name).Value)
	return err == nil && set
}

func (f Flags) lookup(name string) Flag {
	flag, ok := f.command[name]
	meansDefault := name == "data-dir" && flag.Value == "" && flag.known && f.etcd
	if ok && !meansDefault {
		return flag // an empty --data-dir means the default
	}
	if !f.etcd {
		return Flag{"", FromDefault, true}
	}
	if v, ok := f.env[variableOf(name)]; ok && (v.value != "" || !v.known) {
		return Flag{v.value, FromEnvironment, v.known}
	}
	value, known := f.fallback(name)
	return Flag{value, FromDefault, known && !f.envFrom}
}

// variableOf returns the environment variable in which etcd looks for a flag.
func variableOf(name string) string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// fallback returns etcd's default for a flag. Some defaults depend on other flags.
func (f Flags) fallback(name string) (value string, known bool) {
	switch name {
	case "name":
		return "default", true
	case "data-dir":
		member := f.lookup("name")
		return member.Value + ".etcd", member.known
	case "initial-cluster":
		member := f.lookup("name")
		urls := f.lookup("initial-advertise-peer-urls")
		var pairs []string
		for url := range strings.SplitSeq(urls.Value, ",") {
			pairs = append(pairs, cmp.Or(member.Value, "default")+"="+strings.TrimSpace(url))
		}
		return strings.Join(pairs, ","), member.known && urls.known
	case "initial-cluster-token":
		return "etcd-cluster", true
	case "initial-cluster-state":
		return "new", true
	case "listen-peer-urls", "initial-advertise-peer-urls":
		return "http://localhost:2380", true
	case "listen-client-urls", "advertise-client-urls":
		return "http://localhost:2379", true
	case "quota-backend-bytes":
		return "0", true
	case "max-request-bytes":
		return "1572864", true
	default:
		return "", true
	}
}

// FlagFile returns the file that a flag of a program names: its path in the container, and on the node. Both are ""
// if the flag is not given.
func (m *Manifest) FlagFile(program, name string) (value, hostPath string, err error) {
	value, err = m.FlagValue(program, name)
	if err != nil {
		return "", "", err
	}
	if value == "" {
		return "", "", nil
	}

	c, err := m.Program(program)
	if err != nil {
		return "", "", err
	}
	if hostPath, err = m.HostPath(c, value); err != nil {
		return "", "", fmt.Errorf("--%s: %w", name, err)
	}
	return value, hostPath, nil
}

// FlagValue returns the value of a flag of a program, "" if it is not given.
func (m *Manifest) FlagValue(program, name string) (string, error) {
	c, err := m.Program(program)
	if err != nil {
		return "", err
	}
	flags, err := c.ProgramFlags(program)
	if err != nil {
		return "", err
	}
	flag, err := flags.Get(name)
	return flag.Value, err
}

// environment contains the environment variables in a container's manifest.
type environment map[string]variable

type variable struct {
	value string
	known bool // false if only the running pod knows the value
}

// environment returns the container's variables with the values that the kubelet gives them. A value may refer
// to earlier variables.
func (c *Container) environment() environment {
	env := environment{}
	for _, v := range c.Env {
		if v.Derived {
			env[v.Name] = variable{}
			continue
		}
		value, known := env.expand(v.Value)
		env[v.Name] = variable{value, known}
	}
	return env
}

// expand replaces $(NAME) by the value of the variable, and $$ by $. Undefined variables stay unchanged.
func (env environment) expand(s string) (string, bool) {
	var b strings.Builder
	known := true
	for {
		before, after, found := strings.Cut(s, "$")
		b.WriteString(before)
		if !found {
			return b.String(), known
		}

		switch {
		case strings.HasPrefix(after, "$"):
			b.WriteByte('$')
			s = after[1:]
			continue
		case strings.HasPrefix(after, "("):
			if name, rest, closed := strings.Cut(after[1:], ")"); closed {
				v, defined := env[name]
				if defined {
					b.WriteString(v.value)
					known = known && v.known
				} else {
					b.WriteString("$(" + name + ")")
				}
				s = rest
				continue
			}
		}
		b.WriteByte('$')
		s = after
	}
}
