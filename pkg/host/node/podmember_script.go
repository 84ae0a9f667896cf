package node

import (
	"errors"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/etcd-restore/etcd-restore/pkg/base/shell"
)

// script reads the text of "sh -c" without running it.
type script struct {
	pod       string
	env       map[string]string // the exported variables
	variables map[string]string // all variables of the shell
	arguments []string          // of etcd
	starts    int               // commands that start etcd
	doubtful  bool              // it does more, or has a value that is only known when it runs
}

// readCommand returns the arguments with which a command starts etcd, as far as they are known, and adds the variables
// that it exports to env. plain means that it is a shell which only sets variables and executes etcd.
func readCommand(words []string, pod string, env map[string]string) (arguments []string, plain bool) {
	defer func() { _ = recover() }() // the module panics at expansions that it does not support, such as <(cat FILE)
	at := slices.IndexFunc(words, regexp.MustCompile(`^-[a-z]*c[a-z]*$`).MatchString) + 1
	if at == 0 || at == len(words) || !slices.Contains([]string{"sh", "bash", "dash", "ash"}, path.Base(words[0])) {
		return nil, false
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(words[at]), "")
	if err != nil {
		return nil, false
	}
	s := &script{pod: pod, env: env, variables: maps.Clone(env), doubtful: at+1 < len(words)}
	s.variables["HOSTNAME"] = pod
	syntax.Walk(file, s.visit)
	return s.arguments, s.starts == 1 && !s.doubtful
}

// visit also enters conditions and loops, because they may contain the start of etcd.
func (s *script) visit(node syntax.Node) (enter bool) {
	switch n := node.(type) {
	case nil, *syntax.File:
	case *syntax.Stmt:
		s.doubtful = s.doubtful || n.Background || s.starts > 0
	case *syntax.Redirect:
		s.doubtful = s.doubtful || n.Op != syntax.DplOut
		return false
	case *syntax.DeclClause:
		s.assign(n.Args, n.Variant.Value == "export")
		return false
	case *syntax.CallExpr:
		s.call(n)
		return false
	default:
		s.doubtful = true
	}
	return true
}

func (s *script) call(c *syntax.CallExpr) {
	var words []string
	for _, word := range c.Args {
		fields, err := expand.Fields(s.config(), word)
		if last := len(words) - 1; err != nil && last > 0 && strings.HasPrefix(words[last], "-") && !strings.Contains(words[last], "=") {
			words = words[:last] // the flag of this value
		}
		words = append(words, fields...)
		s.doubtful = s.doubtful || err != nil
	}

	if len(words) > 0 && words[0] == "exec" {
		words = words[1:]
	}

	switch {
	case len(words) == 0:
		s.assign(c.Assigns, false)
	case path.Base(words[0]) == "etcd":
		s.assign(c.Assigns, true)
		s.arguments = words[1:]
		s.starts++
	case words[0] != "echo" && !onlyOptions.MatchString(strings.Join(words, " ")):
		s.doubtful = true
	}
}

// onlyOptions matches the options of a shell that change no value.
var onlyOptions = regexp.MustCompile(`^set( -[euxo]+| pipefail| errexit| nounset)+$`)

func (s *script) assign(all []*syntax.Assign, export bool) {
	for _, a := range all {
		if a.Name == nil || a.Array != nil || a.Index != nil {
			s.doubtful = true
			continue
		}

		name := a.Name.Value
		value, err := shell.Value(s.config(), a)
		if a.Naked || a.Append {
			value = s.variables[name] + value
		}

		s.variables[name] = value
		if _, exported := s.env[name]; export || exported {
			s.env[name] = value
		}

		if err != nil {
			s.doubtful = true
			delete(s.variables, name)
			delete(s.env, name)
		}
	}
}

// config knows the variables, and $(hostname). A variable that is not set may be one of the image.
func (s *script) config() *expand.Config {
	var pairs []string
	for name, value := range s.variables {
		pairs = append(pairs, name+"="+value)
	}
	return &expand.Config{Env: expand.ListEnviron(pairs...), NoUnset: true, CmdSubst: func(w io.Writer, c *syntax.CmdSubst) error {
		var text strings.Builder
		if syntax.NewPrinter().Print(&text, c) != nil || text.String() != "$(hostname)" {
			return errors.ErrUnsupported
		}
		_, err := io.WriteString(w, s.pod)
		return err
	}}
}
