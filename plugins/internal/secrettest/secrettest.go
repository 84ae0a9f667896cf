// Package secrettest checks that programs do not print secrets.
package secrettest

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/internal/secret"
)

// samples are typical secrets: a password, a token, and keys.
var samples = []string{
	`tested-with-"care"`, "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxMjM0In0/TJVA95OrM7E2cBab+30=",
	"-----BEGIN EC PRIVATE KEY-----\nMHcCAQEEIIrYSSNQFaA2Hwf1duRSxKtLYX5CB04fSeQ6tF1aY2PA\noAoGCCqGSM49\n-----END EC PRIVATE KEY-----\n",
	"AGE-SECRET-KEY-1NOTTHEKEYOFANYBODYNOTTHEKEYOFANYBODYNOTTHEKEYOFANYBODY00",
}

// Demand runs commands with a secret in each flag that can be secret, and in each environment variable for
// such a flag, whose name begins with prefix. try returns the arguments for a command, or nil to skip it.
// run returns the output, which must not contain any part of the secret.
func Demand(t *testing.T, root *cobra.Command, prefix string, try func(cmd *cobra.Command) []string, run func(args ...string) string) {
	t.Helper()
	tried := 0
	asJSON := "--output=json"
	if root.Flag("write-out") != nil {
		asJSON = "--write-out=json"
	}

	check := func(hidden, where string, args ...string) {
		t.Helper()
		tried++
		if got := run(args...); Tells(got, hidden) {
			t.Errorf("%s %q: %s", where, args, got)
		}
	}

	each(root, func(cmd *cobra.Command) {
		line := try(cmd)
		if line == nil {
			return
		}

		path := append(strings.Fields(cmd.CommandPath())[len(strings.Fields(root.CommandPath())):], line...)
		see := func(f *pflag.Flag) {
			if secret.KindOf(f) == secret.Open {
				return
			}

			hidden := samples[tried%len(samples)]
			value := hidden
			if f.Name == "user" {
				value = "root:" + hidden
			}

			format := []string{"--progress=plain", asJSON}[tried%2]
			check(hidden, "", append(path, format, "--"+f.Name, value)...)
			check(hidden, "", append(path, "--"+f.Name+"="+value, "--no-such-flag")...)
			check(hidden, "", append([]string{"no-such-verb", "--" + f.Name, value}, line...)...)

			name := prefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
			t.Setenv(name, value)
			check(hidden, name, path...)
			check(hidden, name, append(path, "--help")...)
			t.Setenv(name, "")
		}

		cmd.InheritedFlags().VisitAll(see)
		cmd.NonInheritedFlags().VisitAll(see)

		for _, name := range []string{"KUBECONFIG", "AWS_SECRET_ACCESS_KEY", "AWS_CA_BUNDLE"} {
			hidden := samples[tried%len(samples)]
			t.Setenv(name, hidden)
			check(hidden, name, path...)
			t.Setenv(name, "")
		}
	})

	if tried < 100 {
		t.Errorf("only %d command lines were tried", tried)
	}
}

func each(cmd *cobra.Command, see func(*cobra.Command)) {
	see(cmd)
	for _, sub := range cmd.Commands() {
		each(sub, see)
	}
}

// Tells reports whether text contains eight consecutive characters of a secret.
func Tells(text, hidden string) bool {
	for i := range len(hidden) - 7 {
		if strings.Contains(text, hidden[i:i+8]) {
			return true
		}
	}
	return false
}

// Decided returns the names of all flags that are secret, or whose value can be a key instead of its file.
func Decided(root *cobra.Command) (names []string) {
	each(root, func(cmd *cobra.Command) {
		see := func(f *pflag.Flag) {
			if secret.KindOf(f) != secret.Open {
				names = append(names, f.Name)
			}
		}
		cmd.PersistentFlags().VisitAll(see)
		cmd.Flags().VisitAll(see)
	})
	slices.Sort(names)
	return slices.Compact(names)
}
