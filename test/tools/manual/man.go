package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// exitTitle precedes the table of exit codes in a help page.
const exitTitle = "\nExit codes:\n"

// writeMan writes the man pages of cmd and its subcommands into dir. help is the result of pages.
func writeMan(dir string, cmd *cobra.Command, help map[string]string) error {
	for _, sub := range shown(cmd) {
		if err := writeMan(dir, sub, help); err != nil {
			return err
		}
	}
	page, err := manPage(cmd, help[fileName(cmd)])
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1"), []byte(page), 0o644)
}

// manPage returns cobra's man page of cmd, with the sections and the order of its help page.
func manPage(cmd *cobra.Command, help string) (string, error) {
	date := time.Unix(0, 0).UTC() // the default is the day of the build
	cmd.DisableAutoGenTag = true
	var generated strings.Builder
	if err := doc.GenMan(cmd, &doc.GenManHeader{Section: "1", Source: "etcd-restore", Manual: "etcd-restore", Date: &date}, &generated); err != nil {
		return "", err
	}
	parts := strings.Split(generated.String(), "\n.SH ")
	sections := map[string]string{}
	for _, part := range parts[1:] {
		title, body, _ := strings.Cut(part, "\n")
		sections[title] = body
	}
	if cmd.Long == "" {
		delete(sections, "DESCRIPTION") // cobra has repeated the summary there
	}
	for _, sub := range shown(cmd) {
		sections["COMMANDS"] += fmt.Sprintf(".TP\n.B %s\n%s\n", sub.Name(), sub.Short)
	}
	if _, rest, found := strings.Cut(help, exitTitle); found {
		table, _, _ := strings.Cut(rest, "```")
		sections["EXIT STATUS"] = ".nf\n" + table + ".fi\n"
	}
	page := parts[0]
	for _, title := range []string{
		"NAME", "SYNOPSIS", "EXAMPLE", "COMMANDS", "DESCRIPTION", "OPTIONS", "OPTIONS INHERITED FROM PARENT COMMANDS", "EXIT STATUS", "SEE ALSO",
	} {
		if body, found := sections[title]; found {
			page += "\n.SH " + title + "\n" + body
			delete(sections, title)
		}
	}
	if len(sections) > 0 {
		return "", fmt.Errorf("the man page of %s has unknown sections: %q", cmd.CommandPath(), sections)
	}
	return page, nil
}
