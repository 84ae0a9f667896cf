package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// sweepAfter removes or names the temporary files of killed commands in the places of cmd. Call it after cmd, which
// removes the leftovers of its own output.
func sweepAfter(cmd *cobra.Command) {
	if cmd.Name() == cobra.ShellCompRequestCmd { // a warning would disturb the user's typing
		return
	}
	for _, dir := range placesOf(cmd) {
		for _, l := range SweepLeftovers(dir) {
			owner := "a command that did not finish"
			if !l.Dead {
				owner = "another command, which may still run"
			}
			warning := fmt.Sprintf("warning: %s is from %s, and can contain Secrets; if you do not need it: rm -r %s", l.Path, owner, hint.Path(l.Path))
			fmt.Fprintln(cmd.ErrOrStderr(), output.Clean(warning))
		}
	}
}

// placesOf returns the directories in which a command like cmd creates temporary files.
func placesOf(cmd *cobra.Command) []string {
	paths := slices.Clone(cmd.Flags().Args())
	for _, name := range []string{"data-dir", "wal-dir", "output-dir", "to"} {
		if cmd.Flags().Changed(name) {
			paths = append(paths, cmd.Flags().Lookup(name).Value.String())
		}
	}

	dirs := []string{os.TempDir(), "."}
	for _, path := range paths {
		dirs = append(dirs, path, filepath.Dir(filepath.Clean(path)))
	}

	var places []string
	for _, dir := range dirs {
		if place, err := filepath.Abs(dir); err == nil && isDir(place) && !slices.Contains(places, place) {
			places = append(places, place)
		}
	}
	return places
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
