package archivecmd

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// suggestCommand handles an error about a newest state that lacks nearly all keys. It adds the user's command
// with the last state before the loss.
func suggestCommand(cmd *cobra.Command, args []string, err error) error {
	var loss interface{ Before() string }
	if !errors.As(err, &loss) {
		return err
	}

	// Replace only the URL of the archive in the error, which begins with the same name.
	at := func(arg string) string {
		if url, moment, ok := Named(arg); ok && moment == "" && strings.HasPrefix(loss.Before(), strings.TrimSuffix(url, "/")) {
			return loss.Before()
		}
		return arg
	}

	var typed hint.Command
	for _, arg := range args {
		typed = typed.With(at(arg))
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if !slices.Contains([]string{"user", "password", "auth-jwt-token", "token"}, f.Name) { // do not print secrets
			typed = typed.Flag(f.Name+"=", at(value))
		}
	})

	return output.WithHint(err, "%s; for the state before that: %s%s", hint.AdviceOf(err), cmd.CommandPath(), typed.Words())
}
