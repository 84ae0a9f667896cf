package kubeadm

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// reference is a path in a container that the manifest or a file names.
type reference struct {
	path   string
	needed bool // the program is known to read it, so it does not start without it
}

var (
	// outputFlag matches the names of flags for files that the program creates.
	outputFlag = regexp.MustCompile(`(^|[-.])(logs?|pid|lock|output)([-.]?(path|file|dir|outputs))?$`)
	// inputFlag matches the names of flags for files that the program reads.
	inputFlag = regexp.MustCompile(`(file|conf|config|cert|certificate|key)$|conf(ig)?-(dir|path)$`)
	// inputExt matches the files that a program reads, whatever the name of its flag is.
	inputExt = regexp.MustCompile(`\.(ya?ml|json|toml|conf|cfg|crt|key|pem|pub|csv)$`)
	// transient matches the paths that only exist while a program runs.
	transient = regexp.MustCompile(`^/(dev|proc|sys)/|\.(sock|socket|pid|lock|log)$`)
	// pathInValue matches a path in a value, but not in a URL: /a.crt,/a.key:example.org has two.
	pathInValue = regexp.MustCompile(`(?:^|[=,:])(/[^/=,:][^=,:]*)`)
	// scriptFlag matches the flag after which a shell expects a script.
	scriptFlag = regexp.MustCompile(`^-[a-z]*c$`)
)

// namedBy returns the paths in the arguments and the variables of a container.
func namedBy(c *staticpod.Container) (all []reference) {
	flag := ""
	for _, word := range words(c) {
		if strings.HasPrefix(word, "-") {
			var hasValue bool
			if flag, word, hasValue = strings.Cut(strings.TrimLeft(word, "-"), "="); !hasValue {
				continue
			}
		}
		all = append(all, inValue(c, flag, word)...)
		flag = ""
	}

	for _, v := range c.Env { // etcd also takes its flags from variables
		all = append(all, slices.DeleteFunc(inValue(c, v.Name, v.Value), func(r reference) bool { return !r.needed })...)
	}
	return all
}

// ContainerInputs returns the paths in a container of the files that its program is known to read.
func ContainerInputs(c *staticpod.Container) (paths []string) {
	for _, r := range namedBy(c) {
		if r.needed {
			paths = append(paths, r.path)
		}
	}
	return paths
}

// mountedBy returns the mounts of a container, because a volume can be a file.
func mountedBy(m *staticpod.Manifest, c *staticpod.Container) (all []reference) {
	for _, mount := range c.Mounts {
		isFile := slices.ContainsFunc(m.Pod.Volumes, func(v staticpod.Volume) bool {
			if v.Name != mount.Volume {
				return false
			}
			if v.Type == "" {
				return inputExt.MatchString(mount.Path)
			}
			return v.Type == "File"
		})
		all = append(all, reference{path: mount.Path, needed: isFile})
	}
	return all
}

// words returns the command line of a container, with the values of its variables. It splits the script of a shell.
func words(c *staticpod.Container) (all []string) {
	isScript := false
	for _, word := range slices.Concat(c.Command, c.Args) {
		for _, v := range slices.Backward(c.Env) { // a value can refer to earlier variables
			word = strings.ReplaceAll(word, "$("+v.Name+")", v.Value)
		}
		if isScript {
			all = append(all, strings.Fields(strings.NewReplacer(`"`, "", "'", "", ";", " ", `\`, " ").Replace(word))...)
		} else {
			all = append(all, word)
		}
		isScript = scriptFlag.MatchString(word)
	}
	return all
}

// inValue returns the paths in the value of a flag or a variable. name is "" for another argument.
func inValue(c *staticpod.Container, name, value string) (all []reference) {
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	if outputFlag.MatchString(name) {
		return nil
	}

	if !path.IsAbs(value) && !strings.ContainsAny(value, "=,:") && inputExt.MatchString(value) {
		value = path.Join("/", c.WorkingDir, value)
	}

	for _, match := range pathInValue.FindAllStringSubmatch(value, -1) {
		isInput := inputFlag.MatchString(name) || inputExt.MatchString(match[1])
		needed := isInput && !transient.MatchString(match[1])
		if needed || !strings.Contains(name, "log") { // a log would outdate the backup with each line
			all = append(all, reference{match[1], needed})
		}
	}
	return all
}

// fileField matches the fields that name a file in a kubeconfig, and in the configurations of Kubernetes and etcd.
var fileField = regexp.MustCompile(`^(kubeconfig|kubeConfigFile|certificate-authority|client-(certificate|key)` +
	`|(token|cert|key|ca)File|client(Cert|Key)|(cert|key|trusted-ca)-file` +
	`|plugins\.path|tlsConfig\.caBundle)$`)

// namedIn returns the paths in the text of the file with this name. Any word may be a path, but only those in known
// fields are needed.
func namedIn(name string, text []byte) (all []reference) {
	add := func(word string, needed bool) {
		if !path.IsAbs(word) {
			word = path.Join(path.Dir(name), word)
		}
		all = append(all, reference{word, needed})
	}

	var document any
	if yaml.Unmarshal(text, &document) == nil {
		for _, word := range inFields(document, "", "") {
			add(word, true)
		}
	}

	separates := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"',;=[]{}", r) }
	for _, word := range strings.FieldsFunc(string(text), separates) {
		if strings.ContainsAny(word, "./") {
			add(word, false)
		}
	}
	return all
}

// inFields returns the values of the fields that name a file. value is in the field name of the field parent.
func inFields(value any, parent, name string) (paths []string) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			paths = append(paths, inFields(value[key], name, key)...)
		}
	case []any:
		for _, item := range value {
			paths = append(paths, inFields(item, parent, name)...)
		}
	case string:
		isContent := len(value) > 255 || strings.Contains(value, "\n")
		if value != "" && !isContent && (fileField.MatchString(name) || fileField.MatchString(parent+"."+name)) {
			paths = append(paths, value)
		}
	}
	return paths
}
