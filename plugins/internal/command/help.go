package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

func printHelp(cmd *cobra.Command, _ []string) {
	fmt.Fprint(cmd.OutOrStdout(), helpPage(cmd, seeManual(cmd)))
}

// helpPage returns the help page of a command, with the text manual after its subcommands. It does not use a template:
// templates can call any method by name, so the linker would have to keep all methods in the binary.
func helpPage(cmd *cobra.Command, manual string) string {
	// The flags are read first, because the usage line only mentions inherited flags after that.
	flags := titled("Flags:", localUsages(cmd)) + titled("Global Flags:", cmd.InheritedFlags().FlagUsagesWrapped(columns))
	page := cmd.Short + "\n" +
		titled("Usage:", usageLines(cmd)) +
		titled("Examples:", cmd.Example) +
		commandList(cmd) +
		manual +
		titled("Description:", strings.TrimSpace(cmd.Long)) +
		flags
	if !cmd.HasParent() {
		page += "\n" + exitcode.Help(exitcode.All()...) + "\n"
	}
	return page
}

// titled returns a section of a help page after an empty line, or "" if body is empty.
func titled(title, body string) string {
	if body == "" {
		return ""
	}
	return "\n" + title + "\n" + strings.TrimRight(body, "\n") + "\n"
}

// usageLines returns the ways to call a command: by its name, by each alias, and with a subcommand.
func usageLines(cmd *cobra.Command) (text string) {
	path := cmd.CommandPath()
	if _, group := cmd.Annotations[annotationGroup]; !group {
		text = "  " + cmd.UseLine() + "\n"
		for _, alias := range cmd.Aliases {
			text += "  " + strings.TrimSuffix(path, cmd.Name()) + alias + strings.TrimPrefix(cmd.UseLine(), path) + "\n"
		}
	}
	if cmd.HasAvailableSubCommands() {
		text += "  " + path + " COMMAND [flags]\n"
	}
	return text
}

// commandList returns the subcommands under the titles of their groups, or "" if there are none.
func commandList(cmd *cobra.Command) (text string) {
	if !cmd.HasAvailableSubCommands() {
		return ""
	}

	ungrouped := &cobra.Group{Title: "Commands:"}
	if len(cmd.Groups()) > 0 {
		ungrouped.Title = "Other commands:"
	}

	for _, group := range append(slices.Clone(cmd.Groups()), ungrouped) {
		var lines strings.Builder
		for _, sub := range inOrder(cmd.Commands()) {
			if sub.GroupID == group.ID && sub.IsAvailableCommand() {
				fmt.Fprintf(&lines, "  %-*s %s\n", nameWidth(cmd), sub.Name(), sub.Short)
			}
		}
		text += titled(group.Title, lines.String())
	}
	return text + fmt.Sprintf("\nUse \"%s COMMAND --help\" for more about a command.\n", cmd.CommandPath())
}

// nameWidth returns the width of the names in the list of commands. Unlike cobra, it ignores hidden commands.
func nameWidth(parent *cobra.Command) int {
	width := 11 // as in cobra
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			width = max(width, len(cmd.Name()))
		}
	}
	return width
}

// annotationPosition is the annotation of a command with its position under the title of its group.
const annotationPosition = "position"

// AddGroup adds commands to parent. Its help lists them under a title, in the given order.
func AddGroup(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title})
	for i, cmd := range commands {
		cmd.GroupID = title
		annotate(cmd, annotationPosition, fmt.Sprintf("%02d", i))
	}
	parent.AddCommand(commands...)
}

// inOrder returns commands in the order in which AddGroup got them, because cobra sorts them by name.
func inOrder(commands []*cobra.Command) []*cobra.Command {
	return slices.SortedStableFunc(slices.Values(commands), func(a, b *cobra.Command) int {
		return strings.Compare(a.Annotations[annotationPosition], b.Annotations[annotationPosition])
	})
}
