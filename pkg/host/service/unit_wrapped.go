package service

import (
	"maps"
	"path"
	"slices"
	"strings"

	sh "mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/etcd-restore/etcd-restore/pkg/base/shell"
)

// wrappers returns programs that start another program with the same environment.
func wrappers() []string {
	return []string{
		"env", "exec", "nice", "ionice", "chrt", "taskset", "numactl", "prlimit", "setpriv", "setsid", "nohup", "stdbuf", "time", "timeout", "runuser", "chpst",
		"systemd-inhibit", "catchsegv", "unbuffer",
	}
}

func shells() []string { return []string{"sh", "bash", "dash", "ash", "ksh", "zsh"} }

// unwrap removes shells and wrappers from the beginning of a command line, up to the program that they start in the
// end, and adds the variables that they set to env. If that program is not known, such as with a container or a
// script, it returns the command line unchanged.
func unwrap(node FileSystem, program string, command []string, env map[string]string) []string {
	inner := command
	set := maps.Clone(env)
	for range 8 { // wrappers
		if len(inner) == 0 {
			break
		}
		name := path.Base(inner[0])
		switch {
		case name == program:
			maps.Copy(env, set)
			return inner
		case slices.Contains(shells(), name):
			inner = inShell(node, inner[1:], set)
		case slices.Contains(wrappers(), name):
			inner = afterOptions(program, inner[1:], set)
		default:
			return command
		}
	}
	return command
}

// afterOptions returns the command after the options of a wrapper. It begins with the program, a shell, or another
// wrapper. The name of a user, which can be "etcd", is not the program.
func afterOptions(program string, words []string, env map[string]string) []string {
	starts := slices.Concat([]string{program}, shells(), wrappers())
	for i, word := range words {
		user := i > 0 && slices.Contains([]string{"-u", "-g", "-G", "--user", "--group", "--reuid", "--regid"}, words[i-1])
		name, value, is := strings.Cut(word, "=")
		switch {
		case slices.Contains(starts, path.Base(word)) && !user:
			return words[i:]
		case is && !strings.HasPrefix(word, "-"): // a variable that env sets
			env[name] = value
		}
	}
	return nil
}

// inShell returns the command that a shell executes with -c. It returns nil if there are several commands, or if the
// arguments are only known after executing something, such as $(hostname). Variables that are set to such a value are
// left out, but for one of etcd's it returns nil.
func inShell(node FileSystem, words []string, env map[string]string) []string {
	defer func() { _ = recover() }() // the module panics at expansions that it does not support, such as <(cat FILE)

	at := slices.IndexFunc(words, func(w string) bool {
		return strings.HasPrefix(w, "-") && !strings.HasPrefix(w, "--") && strings.HasSuffix(w, "c")
	})
	if at < 0 || at+1 >= len(words) {
		return nil
	}

	script, err := syntax.NewParser().Parse(strings.NewReader(words[at+1]), "")
	if err != nil || len(script.Stmts) != 1 || script.Stmts[0].Background || script.Stmts[0].Negated {
		return nil
	}
	call, is := script.Stmts[0].Cmd.(*syntax.CallExpr)
	if !is || slices.ContainsFunc(call.Args, multiplies) {
		return nil
	}

	unknownHome := false
	variable := func(name string) string {
		// The module asks for "HOME" at ~, and for "HOME USER" at ~USER. Without a value, it would keep the ~, or look
		// for the user on this machine.
		homeUnset := name == "HOME" && env[name] == ""
		userOfOtherHost := strings.HasPrefix(name, "HOME ") && !isOwn(node)
		if homeUnset || userOfOtherHost {
			unknownHome = true
			return "/"
		}
		return env[name]
	}

	// An unset variable may be one that the shell sets.
	known := &sh.Config{Env: sh.FuncEnviron(variable), NoUnset: true}
	command, err := sh.Fields(known, call.Args...) // the assignments before a command do not apply to its arguments
	if err != nil || unknownHome {
		return nil
	}

	for _, assign := range call.Assigns {
		unknownHome = false
		value, err := shell.Value(known, assign)
		name := assign.Name.Value
		if assign.Append {
			value = env[name] + value
		}

		switch {
		case err == nil && !unknownHome:
			env[name] = value
		case strings.HasPrefix(name, "ETCD_"):
			return nil
		default:
			delete(env, name)
		}
	}
	return command
}

// multiplies reports whether a word has a range such as {1..9}, or several lists in braces. A short word of this
// kind can expand to more arguments than fit into memory.
func multiplies(word *syntax.Word) bool {
	_, rest, _ := strings.Cut(word.Lit(), "{")
	return strings.Contains(rest, "..") || strings.Contains(rest, "{")
}
