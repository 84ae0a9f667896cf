package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// addTopics lets cobra's command "help" print and complete the pages of the manual, too.
func addTopics(help *cobra.Command) {
	help.Use = "help [COMMAND|TOPIC]"
	help.Short = "Print the help of a command, a runbook, or a page of the manual"
	help.Long = "Without an argument, it lists all commands and topics."
	help.RunE = runHelp

	completeCommands := help.ValidArgsFunction
	help.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if _, rest, _ := cmd.Root().Find(args); len(rest) > 0 { // a topic, or an unknown word
			return nil, cobra.ShellCompDirectiveNoFileComp
		}

		all, directive := completeCommands(cmd, args, typed)
		for _, t := range topics() {
			if len(args) == 0 && strings.HasPrefix(t.Name(), typed) {
				all = append(all, cobra.CompletionWithDesc(t.Name(), t.Title()))
			}
		}
		return all, directive
	}
}

// runHelp prints the help of a command, or else a topic.
func runHelp(help *cobra.Command, args []string) error {
	root := help.Root()
	found, rest, _ := root.Find(args) // rest has the unknown words
	switch {
	case len(rest) == 0:
		found.InitDefaultHelpFlag()
		manual := seeManual(found)
		if found == root {
			manual = topicList()
		}
		_, err := fmt.Fprint(help.OutOrStdout(), helpPage(found, manual))
		return err
	case found != root:
		return unknown(found, rest[0])
	}

	topic, exists := findTopic(rest[0])
	if !exists {
		return unknownTopic(root, rest[0])
	}
	if len(rest) > 1 {
		err := fmt.Errorf("one topic expected, got %d arguments", len(rest))
		return exitcode.Usage(output.WithHint(err, "did you mean: %s help %s", root.CommandPath(), topic.Name()))
	}
	_, err := fmt.Fprint(help.OutOrStdout(), topic.Text(root.CommandPath()))
	return err
}

func unknownTopic(root *cobra.Command, typed string) error {
	var names []string
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			names = append(names, cmd.Name())
		}
	}
	for _, t := range topics() {
		names = append(names, t.Name())
	}

	err := fmt.Errorf("unknown command or help topic %q", typed)
	if name := Nearest(typed, names); name != "" {
		return exitcode.Usage(output.WithHint(err, "did you mean: %s help %s", root.CommandPath(), name))
	}
	return exitcode.Usage(output.WithHint(err, "list all commands and topics: %s help", root.CommandPath()))
}

// topicList returns the sections of the help with the names of all topics.
func topicList() string {
	list := func(selected func(Topic) bool) string {
		var names []string
		for _, t := range topics() {
			if selected(t) {
				names = append(names, t.Name())
			}
		}
		return "  " + strings.Join(output.Wrap(strings.Join(names, ", "), columns-2), "\n  ")
	}
	return titled(`Help topics for an outage ("help runbooks" describes them):`, list(Topic.IsRunbook)) +
		titled(`Other help topics ("help manual" describes them):`, list(func(t Topic) bool { return !t.IsRunbook() }))
}

// Guide is an annotation for commands whose guide does not have their name. Its value is the name of the topic.
const Guide = "guide"

// seeManual returns the line of a help page that leads to the manual, or "" if no topic is about the command.
func seeManual(cmd *cobra.Command) string {
	program := cmd.Root().CommandPath()
	if !cmd.HasParent() {
		return fmt.Sprintf("Use \"%s help\" to list the runbooks and other help topics.\n", program)
	}
	if cmd.Parent() != cmd.Root() {
		return ""
	}
	for _, name := range slices.Concat([]string{cmp.Or(cmd.Annotations[Guide], cmd.Name())}, cmd.Aliases) {
		if topic, exists := findTopic(name); exists {
			return fmt.Sprintf("\nUse \"%s help %s\" for a guide.\n", program, topic.Name())
		}
	}
	return ""
}
