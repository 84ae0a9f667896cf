// Package secret removes secrets from all free text that is printed. These are the values of secret flags,
// such as a password, and keys that were given instead of the name of a key file, as CI systems do.
//
// Names, paths and URLs without credentials stay exact, even if they resemble a secret, because programs and pasted
// commands act on them.
package secret

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Kind specifies whether the value of a flag can be printed. Flags without a kind are secret, so that new
// flags are secret by default.
type Kind string

// The kinds of flags that are not secret.
const (
	Open Kind = "open" // can be printed
	File Kind = "file" // can be printed if it is the name of a file, and not the content of one
)

const annotation = "secret"

// Mark sets the kind of flags of root and its subcommands.
func Mark(root *cobra.Command, kind Kind, names ...string) {
	visit(root, func(f *pflag.Flag) {
		if slices.Contains(names, f.Name) {
			if f.Annotations == nil {
				f.Annotations = map[string][]string{}
			}
			f.Annotations[annotation] = []string{string(kind)}
		}
	})
}

// KindOf returns the kind of a flag, or "" if it is secret.
func KindOf(f *pflag.Flag) Kind {
	switch {
	case f.Annotations[annotation] != nil:
		return Kind(f.Annotations[annotation][0])
	case !strings.HasPrefix(f.Value.Type(), "string"): // a number, a duration, a word from a list
		return Open
	}
	return ""
}

// visit calls see for all flags of a command and its subcommands.
func visit(cmd *cobra.Command, see func(*pflag.Flag)) {
	cmd.PersistentFlags().VisitAll(see)
	cmd.Flags().VisitAll(see)
	for _, sub := range cmd.Commands() {
		visit(sub, see)
	}
}

// In returns the secrets in a command line. The command line does not have to be valid.
func In(root *cobra.Command, line []string) (secrets []string) {
	secrets, _ = separate(root, line)
	return secrets
}

// takesValue reports whether a flag needs a value. f is nil for an unknown flag, which is assumed to need one if its
// name suggests a secret.
func takesValue(f *pflag.Flag, name string) bool {
	if f == nil {
		return secretFlagPattern.MatchString(name)
	}
	return f.NoOptDefVal == ""
}

// separate returns the secrets in a command line, and the arguments that are not secret.
func separate(root *cobra.Command, line []string) (secrets, open []string) {
	known := flags(root)
	for i := 0; i < len(line); i++ {
		arg := line[i]
		secrets = append(secrets, embeddedSecrets(arg)...)
		name := strings.TrimLeft(arg, "-")
		if name == arg || name == "" {
			open = append(open, arg)
			continue
		}

		name, value, has := strings.Cut(name, "=")
		f := known[name]
		if short := known[arg[:2]]; f == nil && short != nil {
			f = short
			value = arg[2:]
			has = len(arg) > 2
		}
		if !has && i+1 < len(line) && takesValue(f, name) {
			i++
			value = line[i]
		}

		switch {
		case f != nil:
			secrets = append(secrets, inFlag(f, value)...)
			open = append(open, openInFlag(f, value)...)
		case has || secretFlagPattern.MatchString(name):
			secrets = append(secrets, value)
		}
	}

	secrets = slices.DeleteFunc(secrets, func(s string) bool { return s == "" })
	return secrets, slices.DeleteFunc(open, func(s string) bool {
		return hasCredentials(s) || slices.Contains(secrets, s)
	})
}

// secretFlagPattern matches unknown flags whose value is probably a secret.
var secretFlagPattern = regexp.MustCompile(`(?i)pas+w|pwd|tok|secret|key|cred|auth`)

// flags returns all flags of root and its subcommands by name, and by "-" and their letter. If several
// flags have the same name, it prefers a secret one.
func flags(root *cobra.Command) map[string]*pflag.Flag {
	known := map[string]*pflag.Flag{}
	visit(root, func(f *pflag.Flag) {
		for _, name := range []string{f.Name, "-" + f.Shorthand} {
			if known[name] == nil || KindOf(f) != Open {
				known[name] = f
			}
		}
	})
	return known
}

func inFlag(f *pflag.Flag, value string) []string {
	secrets := embeddedSecrets(value)
	switch KindOf(f) {
	case Open:
		if !strings.HasPrefix(f.Value.Type(), "string") && strings.IndexFunc(value, unicode.IsLetter) == 0 && len(value) >= size {
			secrets = append(secrets, value) // not a plausible value for this flag
		}
	case File:
		secrets = append(secrets, nonFilePart(value))
	default:
		if _, password, login := strings.Cut(value, ":"); f.Name == "user" {
			value = password
			if !login {
				value = ""
			}
		}
		secrets = append(secrets, value)
	}
	return secrets
}

// openInFlag returns the value of a flag, alone and as in a printed command, unless it contains a secret.
func openInFlag(f *pflag.Flag, value string) []string {
	if value == "" || strings.Join(inFlag(f, value), "") != "" {
		return nil
	}
	if strings.ContainsFunc(value, unicode.IsSpace) { // such as the command of a hook
		return []string{value}
	}
	return []string{value, "--" + f.Name + " " + value}
}

// embeddedSecrets returns the secrets in a value that is not secret as a whole: passwords in URLs, and keys.
func embeddedSecrets(value string) (secrets []string) {
	parts := strings.Split(value, "://")
	for i, part := range parts[1:] {
		end := strings.LastIndexByte(part, '@')
		if end < 0 {
			continue
		}
		_, password, has := strings.Cut(part[:end], ":")
		if !has && strings.Contains(parts[i], "http") {
			password = part[:end]
		}
		secrets = append(secrets, password)
	}

	if strings.Contains(value, "PRIVATE KEY-----") || strings.Contains(value, "AGE-SECRET-KEY-1") {
		secrets = append(secrets, value)
	}
	return secrets
}

// nonFilePart returns the part of a value that is not the name of an existing file or directory.
func nonFilePart(value string) string {
	if looksLikeFileName(value) {
		return ""
	}
	for path := filepath.Clean(value); ; path = filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			return strings.TrimPrefix(value, path)
		}
		if path == filepath.Dir(path) {
			return value
		}
	}
}

// looksLikeFileName reports whether a value looks like the name of a file, even if it does not exist.
// Its pattern is too large to compile at each start of the program.
func looksLikeFileName(name string) bool {
	form := regexp.MustCompile(`^[^\r\n]{0,200}\.(key|pem|crt|cer|txt|age|conf|config|ya?ml|json|db)$`)
	return form.MatchString(name)
}

// inEnvironment returns the secrets in environment variables: in variables for flags, for AWS and for
// kubectl, and in all others with a name such as TOKEN. open contains the values for flags that are not secret.
func inEnvironment(root *cobra.Command, environment []string) (secrets, open []string) {
	known := flags(root)
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		if value == "" {
			continue
		}

		name = strings.TrimPrefix(name, "TO_") // for the destination of archive copy
		flag := strings.TrimPrefix(strings.TrimPrefix(name, "ETCDCTL_"), "ETCD_RESTORE_")
		f := known[strings.ToLower(strings.ReplaceAll(flag, "_", "-"))]
		switch {
		case f != nil && flag != name:
			secrets = append(secrets, inFlag(f, value)...)
			open = append(open, openInFlag(f, value)...)
		case name == "KUBECONFIG" && !strings.Contains(value, "\n"):
			for _, path := range filepath.SplitList(value) {
				secrets = append(secrets, nonFilePart(path))
			}
		case slices.Contains(publicVariables, name):
		case len(value) >= size && (secretNamePattern.MatchString(name) || name == "KUBECONFIG"):
			secrets = append(secrets, nonFilePart(value))
		default:
			secrets = append(secrets, embeddedSecrets(value)...)
		}
	}
	return secrets, open
}

// publicVariables are not secret, although their names match secretNamePattern.
var publicVariables = []string{
	"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", // identify a user
	"ETCD_INITIAL_CLUSTER_TOKEN", // distinguishes clusters, and grants no access
	"ETCD_AUTH_TOKEN",            // the kind of etcd's tokens, and the paths of their keys
	"ETCD_RESTORE_SECRETS",       // the directories in which a work pod has Secrets
}

// secretNamePattern matches names of variables that contain a secret, or the name of a file with one.
var secretNamePattern = regexp.MustCompile(`(^|_)(PASS|PASSWORD|PASSWD|PASSPHRASE|TOKEN|SECRETS?|KEY|CREDENTIALS?|AUTH|AUTHORIZATION|BUNDLE)(_|$)|^AWS_.*_FILE$`)
