package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// service is the section [Service] of a unit.
type service struct {
	node     FileSystem
	name     string
	read     []string            // paths on the node of the unit and its drop-ins
	settings map[string][]string // the values of each setting
	lost     map[string]error    // variables of unknown value, with the reason
	err      error               // why the program's arguments and environment are not known
}

// read reads a unit and its drop-ins.
func read(ctx context.Context, node FileSystem, name string) *service {
	s := &service{node: node, name: name, settings: map[string][]string{}, lost: map[string]error{}}
	for i, file := range unitFiles(ctx, node, name) {
		s.read = append(s.read, path.Join("/", strings.TrimPrefix(file, node.Path("/"))))
		text, _ := node.ReadFile(file) // systemd ignores a drop-in that it cannot read, too
		if err := s.add(string(text)); i == 0 {
			s.fail(ErrRefusedSettings, err)
		}
	}
	return s
}

// sources returns the value of Unit.Files.
func (s *service) sources() []string {
	all := slices.Clone(s.read)
	for _, file := range s.files() {
		all = append(all, file.pattern)
	}
	return all
}

// lineEnds replaces the line ends that systemd accepts.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// add reads one file of the unit. Like systemd, it ends at a line with a fatal error: without it, systemd
// does not load a unit, but ignores the rest of a drop-in.
func (s *service) add(text string) error {
	var section, line string
	text = lineEnds.Replace(strings.TrimPrefix(text, "\ufeff"))
	for next := range strings.SplitSeq(text+"\n", "\n") {
		if start := strings.Trim(next, blank); strings.HasPrefix(start, "#") || strings.HasPrefix(start, ";") {
			continue // even between continuation lines
		}

		line += next
		if slashes := len(line) - len(strings.TrimRight(line, `\`)); slashes%2 == 1 {
			line = line[:len(line)-1] + " "
			continue
		}

		complete := strings.Trim(line, blank)
		line = ""
		key, value, is := strings.Cut(complete, "=")
		key = strings.Trim(key, blank)
		value = strings.Trim(value, blank)

		switch {
		case !utf8.ValidString(complete):
			return errEncoding
		case strings.HasPrefix(complete, "["):
			section = complete
			if !strings.HasSuffix(section, "]") {
				return fmt.Errorf("%s does not end with ]", section)
			}
		case !is || section != "[Service]":
		case value == "": // resets the setting
			delete(s.settings, key)
		default:
			fatal, ignored := s.check(key, value)
			firstCommand := key == "ExecStart" && len(s.settings[key]) == 0
			if !ignored && (fatal == nil || firstCommand) { // a wrong command line still names the program
				s.settings[key] = append(s.settings[key], value)
			}
			if fatal != nil {
				return fatal
			}
		}
	}
	return nil
}

// check returns the error that systemd finds in a line, and whether it ignores only that line.
func (s *service) check(key, value string) (fatal error, ignored bool) {
	optional := false
	switch key {
	case "ExecStart":
		var prefix string
		if prefix, _, fatal = s.split(value); errors.Is(fatal, errSeveral) {
			fatal = nil // only if it is the last one
		}
		optional = strings.Contains(prefix, "-")
	case "WorkingDirectory":
		var dir string
		if dir, optional = strings.CutPrefix(value, "-"); dir != "~" && !path.IsAbs(dir) && !strings.HasPrefix(dir, "%") {
			fatal = fmt.Errorf("WorkingDirectory=%s is not an absolute path", value)
		}
	}

	if optional {
		return nil, fatal != nil
	}
	return fatal, false
}

// split returns the words of a command line, and the characters before its program.
func (s *service) split(line string) (prefix string, all []string, err error) {
	prefix = line[:len(line)-len(strings.TrimLeft(line, "@-:+!|"))]
	all, err = words(line[len(prefix):], ofCommand)
	for i := range all {
		var unknown error
		all[i], unknown = s.specified(all[i])
		s.fail(ErrUnknownSettings, unknown)
	}
	if err == nil && len(all) > 0 && strings.Contains(all[0], "/") && !path.IsAbs(all[0]) {
		err = fmt.Errorf("%s is neither an absolute path nor the name of a program", all[0])
	}
	return prefix, all, err
}

// unitFiles returns the file of a unit and its drop-ins, in the order in which systemd reads them.
func unitFiles(ctx context.Context, node FileSystem, name string) (files []string) {
	if _, err := os.Stat(node.Path("/run/systemd/system")); err == nil && isOwn(node) {
		output, _ := exec.CommandContext(ctx, "systemctl", "show", "--property=FragmentPath,DropInPaths", "--", name).Output()
		for line := range strings.Lines(string(output)) { // FragmentPath comes first
			_, paths, _ := strings.Cut(line, "=")
			found, _ := words(paths, plain) // no error in this mode
			files = append(files, found...)
		}
		if len(files) > 0 {
			return files
		}
	}

	template := name
	if prefix, _, instance := strings.Cut(name, "@"); instance {
		template = prefix + "@.service"
	}
	for _, file := range []string{name, template} {
		for _, folder := range folders() {
			file := node.Path(path.Join(folder, file))
			if _, err := node.ReadFile(file); err == nil && len(files) == 0 {
				files = append(files, file)
			}
		}
	}

	dropIns := map[string]string{} // by name: of several, only the strongest counts
	add := func(folder, unit string) {
		dir := node.Path(path.Join(folder, unit+".d"))
		found, _ := os.ReadDir(dir) // most do not exist
		for _, file := range found {
			if strings.HasSuffix(file.Name(), ".conf") && dropIns[file.Name()] == "" {
				dropIns[file.Name()] = filepath.Join(dir, file.Name())
			}
		}
	}

	for _, folder := range folders() {
		for _, unit := range related(name) {
			add(folder, unit)
		}
	}
	for _, folder := range folders() {
		add(folder, "service")
	}

	for _, base := range slices.Sorted(maps.Keys(dropIns)) {
		files = append(files, dropIns[base])
	}
	return files
}

// related returns the names of which a unit has the drop-ins, the strongest first: for
// a-b@c.service also a-b@.service and a-@c.service.
func related(name string) []string {
	all := []string{name}
	prefix, instance, is := strings.Cut(strings.TrimSuffix(name, ".service"), "@")
	if is {
		instance = "@" + instance
	}
	if len(instance) > 1 {
		all = append(all, related(prefix+"@.service")...)
	}
	if dash := strings.LastIndex(strings.TrimSuffix(prefix, "-"), "-"); dash > 0 {
		all = append(all, related(prefix[:dash+1]+instance+".service")...)
	}
	return all
}

// last returns the value of a setting of which the last one counts.
func (s *service) last(key string) string {
	if all := s.settings[key]; len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

var (
	// ErrUnknownSettings is returned if the values that the program receives are not in the files.
	ErrUnknownSettings = errors.New("the unit alone does not determine the flags and environment of its program")
	// ErrRefusedSettings is returned for a unit that systemd does not load, or whose program it cannot find.
	ErrRefusedSettings = errors.New("systemd cannot start the unit")
)

// fail records the first error.
func (s *service) fail(is, err error) {
	if s.err == nil && err != nil {
		s.err = hint.New(fmt.Errorf("%s: %w: %w", s.name, is, err), "correct the unit, then reload systemd; to see its files: systemctl cat %s", hint.Path(s.name))
	}
}

// directory returns the directory in which the program starts.
func (s *service) directory() string {
	dir, err := s.specified(strings.TrimPrefix(s.last("WorkingDirectory"), "-"))
	s.fail(ErrUnknownSettings, err)
	if dir == "~" {
		return "" // the home directory is in the list of users
	}
	return path.Join("/", dir)
}

// command returns the command line, with the values of its variables.
func (s *service) command(env map[string]string) (command []string) {
	prefix, words, err := s.split(s.last("ExecStart"))
	if len(s.settings["ExecStart"]) > 1 && err == nil {
		err = fmt.Errorf("%w, or let a drop-in reset ExecStart before it sets another one", errSeveral)
	}
	if !errors.Is(err, errSeveral) || s.last("Type") != "oneshot" {
		s.fail(ErrRefusedSettings, err)
	}
	if len(words) > 0 && strings.ContainsAny(words[0], blank) && !s.exists(words[0]) {
		s.fail(ErrRefusedSettings, fmt.Errorf("there is no program %q: do not put the whole command line in quotes", words[0]))
	}

	value := func(name string) string {
		err := s.lost[name]
		if _, is := env[name]; !is && slices.Contains(ownVariables(), name) {
			err = fmt.Errorf("systemd itself sets $%s", name)
		}
		s.fail(ErrUnknownSettings, err)
		return env[name]
	}
	for _, word := range words {
		if strings.Contains(prefix, ":") {
			command = append(command, word)
		} else {
			command = append(command, expand(word, value)...)
		}
	}

	if strings.Contains(prefix, "@") && len(command) > 1 {
		command = slices.Delete(command, 1, 2) // a name for the list of processes
	}
	return command
}

func (s *service) exists(file string) bool {
	_, err := os.Stat(s.node.Path(file))
	return err == nil
}

// ownVariables returns those that systemd itself can set.
func ownVariables() []string {
	return []string{
		"HOME", "USER", "LOGNAME", "SHELL", "PATH", "LANG", "INVOCATION_ID", "MAINPID", "NOTIFY_SOCKET", "CREDENTIALS_DIRECTORY",
		"RUNTIME_DIRECTORY", "STATE_DIRECTORY", "CACHE_DIRECTORY", "LOGS_DIRECTORY", "CONFIGURATION_DIRECTORY",
	}
}

// variableFile is a setting EnvironmentFile.
type variableFile struct {
	pattern  string
	optional bool
}

// files returns the files of variables. systemd ignores a path that is not absolute, such as one in quotes.
func (s *service) files() (files []variableFile) {
	for _, value := range s.settings["EnvironmentFile"] {
		pattern, optional := strings.CutPrefix(value, "-")
		pattern, err := s.specified(pattern)
		s.fail(ErrUnknownSettings, err)
		if path.IsAbs(pattern) {
			files = append(files, variableFile{pattern, optional})
		}
	}
	return files
}

// lack returns an error if a required file of variables is missing, or systemd cannot read it.
func (s *service) lack() error {
	for _, file := range s.files() {
		if file.optional {
			continue
		}

		found, _ := filepath.Glob(s.node.Path(file.pattern))
		if len(found) == 0 {
			return hint.New(fmt.Errorf("%s cannot start again without %s, which is missing", s.name, file.pattern), "restore the file; to see which file of the unit names it: systemctl cat %s", hint.Path(s.name))
		}
		for _, name := range found {
			if err := s.unreadable(name); err != nil {
				return fmt.Errorf("%s cannot start again: %w", s.name, err)
			}
		}
	}
	return nil
}

// skipped returns the value of Unit.Skipped.
func (s *service) skipped() error {
	for _, file := range s.files() {
		found, _ := filepath.Glob(s.node.Path(file.pattern))
		if file.optional && len(found) == 0 {
			return fmt.Errorf("%s names %s, which is missing", s.name, file.pattern)
		}
		for _, name := range found {
			if err := s.unreadable(name); err != nil && file.optional {
				return fmt.Errorf("%s ignores %w", s.name, err)
			}
		}
	}
	return nil
}

// unreadable returns why systemd cannot read a file of variables, or nil.
func (s *service) unreadable(name string) error {
	text, err := s.node.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrPermission) { // systemd runs as root
		return fmt.Errorf("%s: %w", name, err)
	}
	if _, err := readVariables(string(text)); errors.Is(err, errEncoding) {
		return hint.New(fmt.Errorf("%s: %w", name, err), "save the file as UTF-8")
	}
	return nil
}

// log returns the value of Unit.Log for a command line.
func (s *service) log(command []string) string {
	for _, word := range command {
		if file, is := strings.CutPrefix(word, "--log-file="); is && path.IsAbs(file) { // of a kubelet before 1.26
			return file
		}
	}

	output := s.last("StandardError")
	if output == "" || output == "inherit" {
		output = s.last("StandardOutput")
	}

	kind, file, _ := strings.Cut(output, ":")
	file, err := s.specified(file)
	if err != nil || !slices.Contains([]string{"file", "append", "truncate"}, kind) {
		return ""
	}
	return file
}

// environment returns the variables of the program. Files override the unit itself.
func (s *service) environment() map[string]string {
	env := map[string]string{}
	for _, line := range s.settings["Environment"] {
		all, _ := words(line, strict) // systemd ignores the rest of the line, too
		for _, word := range all {
			word, err := s.specified(word)
			name, value, assigns := strings.Cut(word, "=")
			if !assigns { // systemd ignores the word
				continue
			}

			s.lost[name] = err
			if err != nil {
				delete(env, name)
				if strings.HasPrefix(name, "ETCD_") {
					s.fail(ErrUnknownSettings, err)
				}
				continue
			}
			set(env, name, value)
		}
	}

	for _, file := range s.files() {
		found, _ := filepath.Glob(s.node.Path(file.pattern)) // lack reports a missing file
		for _, name := range found {
			text, _ := s.node.ReadFile(name)
			variables, err := readVariables(string(text))
			if err != nil && !errors.Is(err, errEncoding) { // systemd ignores such a file if it is optional
				s.fail(ErrUnknownSettings, fmt.Errorf("%s: %w", name, err))
			}
			maps.Copy(env, variables)
		}
	}

	for _, line := range s.settings["UnsetEnvironment"] {
		all, _ := words(line, strict)
		for _, word := range all {
			word, _ := s.specified(word)
			if name, value, is := strings.Cut(word, "="); !is || env[name] == value {
				delete(env, name)
			}
		}
	}
	return env
}

var specifier = regexp.MustCompile(`%[a-zA-Z0-9%]`)

// specified replaces systemd's specifiers with their values. It returns an error for specifiers whose values are only
// known when a service starts, and for those that not all versions of systemd support.
func (s *service) specified(text string) (value string, err error) {
	if !strings.Contains(text, "%") {
		return text, nil
	}

	base := strings.TrimSuffix(s.name, ".service")
	prefix, instance, _ := strings.Cut(base, "@")
	last := prefix[strings.LastIndex(prefix, "-")+1:]

	host, _ := os.Hostname()
	if !isOwn(s.node) {
		text, _ := s.node.ReadFile(s.node.Path("/etc/hostname"))
		host = strings.TrimSpace(string(text))
	}
	short, _, _ := strings.Cut(host, ".")
	machine, _ := s.node.ReadFile(s.node.Path("/etc/machine-id"))

	values := map[string]string{
		"%%": "%", "%n": s.name, "%N": base, "%p": prefix, "%P": unescapeName(prefix), "%i": instance, "%I": unescapeName(instance), "%j": last, "%J": unescapeName(last),
		"%f": "/" + unescapeName(cmp.Or(instance, prefix)), "%H": host, "%l": short, "%m": strings.TrimSpace(string(machine)),
		"%S": "/var/lib", "%C": "/var/cache", "%L": "/var/log", "%E": "/etc", "%t": "/run", "%T": "/tmp", "%V": "/var/tmp", "%d": "/run/credentials/" + s.name,
		"%h": "/root", "%u": "root", "%U": "0", "%g": "root", "%G": "0",
	}

	value = specifier.ReplaceAllStringFunc(text, func(found string) string {
		value, is := values[found]
		if !is {
			err = fmt.Errorf("the value of %s in %s", found, text)
		}
		return value
	})
	return value, err
}

// unescapeName reads a part of a unit's name as systemd-escape --unescape does.
func unescapeName(text string) string {
	return escapeInName.ReplaceAllStringFunc(text, func(found string) string {
		if found == "-" {
			return "/"
		}
		char, _, _ := unescape(found)
		return char
	})
}

var escapeInName = regexp.MustCompile(`-|\\x[0-9a-f]{2}`)
