package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// SetFlag sets a flag to a value that is not from the command line. For a boolean flag, the error names the valid values.
func SetFlag(fs *pflag.FlagSet, name, value string) error {
	err := fs.Set(name, value)
	if f := fs.Lookup(name); err != nil && f != nil && f.Value.Type() == "bool" {
		return fmt.Errorf("--%s must be true or false, not %q", name, value)
	}
	return err
}

// annotationSections is the annotation of a command with a line for each section of flags: TITLE:NAME NAME ...
const annotationSections = "sections of flags"

// Section shows some flags of a command under a title of their own, after the other flags.
func Section(cmd *cobra.Command, title string, names ...string) {
	annotate(cmd, annotationSections, cmd.Annotations[annotationSections]+title+":"+strings.Join(names, " ")+"\n")
}

// localUsages returns the help for the command's own flags, with their sections.
func localUsages(cmd *cobra.Command) string {
	var sections string
	var listed []string
	for line := range strings.Lines(cmd.Annotations[annotationSections]) {
		title, text, _ := strings.Cut(line, ":")
		names := strings.Fields(text)
		sections += "\n" + title + ":\n" + usages(cmd.LocalFlags(), func(name string) bool { return slices.Contains(names, name) })
		listed = append(listed, names...)
	}
	return usages(cmd.LocalFlags(), func(name string) bool { return !slices.Contains(listed, name) }) + sections
}

// usages returns the help for the selected flags, in lines that fit a console.
func usages(all *pflag.FlagSet, selected func(name string) bool) string {
	some := pflag.NewFlagSet("", pflag.ContinueOnError)
	some.SortFlags = all.SortFlags
	all.VisitAll(func(f *pflag.Flag) {
		if selected(f.Name) {
			some.AddFlag(f)
		}
	})
	return some.FlagUsagesWrapped(columns)
}

// columns is the width of help texts and pages. Commands are never broken, so they can be wider.
const columns = 80
