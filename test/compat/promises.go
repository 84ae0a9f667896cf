package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

// promises are interfaces that must stay compatible, by name: commands, flags, exit codes and JSON fields for scripts,
// and names of steps for journals.
type promises map[string]string

// newPromises returns the promises of the checkout below root. With inherited, commands also have the flags of their
// parent commands.
func newPromises(root string, inherited bool) (promises, error) {
	all := promises{}
	streams := etcdrestore.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}
	all.addCommand(etcdrestore.NewRoot(streams), inherited)
	all.addCommand(snapshotx.NewRoot(streams), inherited)
	for _, step := range noderestore.Steps() {
		all["restore "+step] = "step"
	}
	for _, step := range noderejoin.Steps() {
		all["rejoin "+step] = "step"
	}
	for _, step := range noderebuild.Steps() {
		all["rebuild "+step] = "step"
	}
	return all, errors.Join(all.addCodes(filepath.Join(root, "plugins")),
		all.addJSON(filepath.Join(root, "docs", "schemas")))
}

// text returns a line for each promise.
func (p promises) text() []byte {
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(p)) {
		fmt.Fprintf(&b, "%s: %s\n", name, p[name])
	}
	return b.Bytes()
}

// addCommand adds a command with its aliases, flags and subcommands. It leaves out hidden ones: only the same version of the
// program uses them, between nodes and workstations.
func (p promises) addCommand(cmd *cobra.Command, inherited bool) {
	if cmd.Hidden && cmd.Name() != "completion" {
		return
	}
	flags := cmd.LocalFlags()
	if inherited {
		flags = cmd.Flags()
	}
	for _, name := range append([]string{cmd.Name()}, cmd.Aliases...) {
		path := strings.TrimSuffix(cmd.CommandPath(), cmd.Name()) + name
		if !cmd.HasParent() {
			path = cmd.CommandPath()
		}
		p[path] = "command"
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				p.addFlag(path, f)
			}
		})
	}
	for _, sub := range cmd.Commands() {
		p.addCommand(sub, inherited)
	}
}

func (p promises) addFlag(cmd string, f *pflag.Flag) {
	flag := cmd + " --" + f.Name
	p[flag] = strings.TrimSpace(f.Value.Type() + " " + strings.Replace(f.DefValue, os.Getenv("HOME"), "~", 1))
	if f.Shorthand != "" {
		p[cmd+" -"+f.Shorthand] = "--" + f.Name
	}
	if f.NoOptDefVal != "" && f.Value.Type() != "bool" {
		p[flag+" without a value"] = f.NoOptDefVal
	}
}

// addCodes adds the reasons of errors, the exit codes, and the exit code for each exported error.
func (p promises) addCodes(plugins string) error {
	rule := regexp.MustCompile(`\{Is: (\w+\.\w+), Code: (?:exitcode\.)?(\w+)\}`)
	for _, list := range []struct {
		name, file string
		line       *regexp.Regexp
	}{
		{"reason", "../pkg/base/reason/codes.go", regexp.MustCompile(`Code = "(([a-z-]+))"`)},
		{"exit code", "internal/exitcode/exitcode.go", regexp.MustCompile(`(?m)^\t(\w+) +Code = (\d+)$`)},
		{"exit code of kubectl etcd-restore after", "etcdrestore/exit.go", rule},
		{"exit code of kubectl etcd-restore after", "internal/exitcode/common.go", rule},
		{"exit code of etcdctl-snapshot-x after", "snapshotx/exit.go", rule},
		{"exit code of etcdctl-snapshot-x after", "internal/exitcode/common.go", rule},
	} {
		source, err := os.ReadFile(filepath.Join(plugins, list.file))
		if err != nil {
			return err
		}
		for _, m := range list.line.FindAllStringSubmatch(string(source), -1) {
			p[list.name+" "+m[1]] = m[2]
		}
	}
	return nil
}

// schema is a JSON schema in docs/schemas.
type schema struct {
	Ref        string `json:"$ref"`
	Type       any    // a name or a list of names
	Format     string
	Const      string
	Items      *schema
	Values     *schema `json:"additionalProperties"`
	Properties map[string]*schema
	Required   []string
	AnyOf      []*schema          // the value's schema, then null
	Defs       map[string]*schema `json:"$defs"`
}

func (p promises) addJSON(folder string) error {
	files, err := filepath.Glob(folder + "/*.json")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		var result schema
		if err := json.Unmarshal(text, &result); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		p.addValue("JSON "+strings.TrimSuffix(filepath.Base(file), ".json"), &result, result.Defs)
	}
	return err
}

// addValue adds a value with its fields and elements. If it can be missing or null, its name ends with a question mark.
func (p promises) addValue(name string, s *schema, defs map[string]*schema) {
	if s.AnyOf != nil {
		s, name = s.AnyOf[0], strings.TrimSuffix(name, "?")+"?"
	}
	if s.Ref != "" {
		ref := strings.TrimPrefix(s.Ref, "#/$defs/")
		s, defs = defs[ref], maps.Clone(defs)
		if delete(defs, ref); s == nil {
			return // a recursive type
		}
	}
	kind := s.Type
	if kinds, ok := kind.([]any); ok { // the second one is null
		kind, name = kinds[0], strings.TrimSuffix(name, "?")+"?"
	}
	p[name] = strings.TrimSpace(fmt.Sprint(kind, " ", s.Format, s.Const))
	name = strings.TrimSuffix(name, "?")
	if s.Items != nil {
		p.addValue(name+"[]", s.Items, defs)
	}
	if s.Values != nil {
		p.addValue(name+"[KEY]", s.Values, defs)
	}
	for field, value := range s.Properties {
		if !slices.Contains(s.Required, field) {
			field += "?"
		}
		p.addValue(name+"."+field, value, defs)
	}
}
