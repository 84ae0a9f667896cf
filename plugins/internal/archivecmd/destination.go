package archivecmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// toPrefix begins the environment variables that are only for the destination of a copy.
const toPrefix = "TO_"

// variables replace environment variables for one of the two archives of a copy.
type variables struct {
	hidden string            // prefix of the variables of the process that are ignored; "": none
	values map[string]string // they come first, even if they are empty
}

// getenv returns an environment variable for a store.
func (a *Access) getenv(name string) string {
	if v := a.variables; v != nil {
		if value, ok := v.values[name]; ok {
			return value
		}
		if v.hidden != "" && strings.HasPrefix(name, v.hidden) {
			return ""
		}
	}
	return os.Getenv(name)
}

// s3Prefix identifies the only store that encrypts with keys of the user.
const s3Prefix = "AWS_"

// ownVariables returns the variables of the destination that are not empty, without their prefix.
func ownVariables() map[string]string {
	own := map[string]string{}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if name, is := strings.CutPrefix(name, toPrefix); is && value != "" {
			own[name] = value
		}
	}
	return own
}

// hasAny reports whether the name of a variable begins with one of the prefixes.
func (v *variables) hasAny(prefixes ...string) bool {
	for name := range v.values {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return true
		}
	}
	return false
}

// setDefault sets a variable unless it is set.
func (v *variables) setDefault(name, value string) { v.values[name] = cmp.Or(v.values[name], value) }

// isolate hides all settings of the source from the destination at url, so that it never gets the source's
// credentials. If the destination's variables only contain credentials, they are for the same store as the source's.
func (v *variables) isolate(url string) {
	names := bucket.NamesFor(url)
	v.hidden = names.Prefix

	otherEndpoint := v.hasAny("AWS_ENDPOINT_URL")
	profile := v.hasAny("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
	if !v.hasAny(names.Elsewhere...) {
		shared, _ := bucket.SettingsFor(url, os.Getenv) // after an error, the destination reports what it lacks
		for _, name := range slices.Concat(names.Endpoint, names.Shared) {
			v.setDefault(name, shared[name])
		}
	}

	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if profile {
			v.setDefault(name, os.Getenv(name))
		} else { // the default profile belongs to the source
			v.setDefault(name, os.DevNull)
		}
	}

	if otherEndpoint { // another provider must not get the token of this machine's role
		v.setDefault("AWS_EC2_METADATA_DISABLED", "true")
	}
	v.setDefault("AWS_EC2_METADATA_DISABLED", os.Getenv("AWS_EC2_METADATA_DISABLED"))
}

// forCopy returns the settings for the source and for the destination of a copy.
func (a *Access) forCopy(from, to string) (source, destination *Access) {
	source = new(*a)
	destination = new(*a)
	source.Writing = Writing{}
	source.variables = &variables{values: map[string]string{SSEVariable: "", sseKeyVariable: ""}}

	own := &variables{values: ownVariables()}
	kind := bucket.NamesFor(to).Prefix
	destination.variables = own
	if kind != "" && own.hasAny(kind) {
		own.isolate(to)
	}

	fromS3 := bucket.NamesFor(from).Prefix == s3Prefix
	if fromS3 && (kind != s3Prefix || own.hidden != "") { // the keys with which the store encrypts are those of the source
		for _, name := range []string{SSEVariable, sseKeyVariable, CustomerKeyVariable} {
			own.setDefault(name, "")
		}
	}

	if _, decided := own.values[CustomerKeyVariable]; decided {
		destination.CustomerKeyFile = ""
	}
	if !fromS3 && kind == s3Prefix {
		source.CustomerKeyFile = ""
		source.variables.values[CustomerKeyVariable] = ""
	}
	return source, destination
}

// location returns a text that is equal for two URLs of the same place, and that begins with the text of each place
// that contains it.
func (a *Access) location(url string) (string, error) {
	if a.attachedAt(url) != nil {
		return url + "/", nil
	}

	dir, err := bucket.Directory(url)
	if err != nil {
		return "", err
	}
	if dir != "" {
		return "file:" + strings.TrimSuffix(filepath.ToSlash(disk.Resolve(dir)), "/") + "/", nil
	}

	settings, err := bucket.SettingsFor(url, a.getenv)
	text := ""
	for _, name := range bucket.NamesFor(url).Endpoint {
		text += strings.ToLower(strings.TrimRight(settings[name], "/")) + " "
	}
	return text + strings.TrimRight(url, "/") + "/", err
}

// checkApart returns an error unless the source and the destination are whole archives in separate places.
func checkApart(source, destination *Access, from, to string) error {
	for _, url := range []string{from, to} {
		if root, line := archive.SplitLine(url); line != "" {
			return output.WithHint(fmt.Errorf("%w: %s is one timeline of an archive", bucket.ErrURL, url), "give the URL of the archive: %s", output.Quote(root))
		}
	}

	a, err := source.location(from)
	if err != nil {
		return err
	}
	b, err := destination.location(to)
	if err != nil {
		return aboutDestination(to, err)
	}

	next := "give another location for the copy"
	if bucket.NamesFor(to).Prefix == s3Prefix {
		next += ". If it is in another object storage, specify that: export " + toPrefix + "AWS_ENDPOINT_URL=https://HOST"
	}
	switch {
	case a == b:
		return exitcode.Usage(output.WithHint(fmt.Errorf("%s is the archive itself", to), "%s", next))
	case strings.HasPrefix(a, b) || strings.HasPrefix(b, a):
		return exitcode.Usage(output.WithHint(fmt.Errorf("one of %s and %s is inside the other", from, to), "%s", next))
	}
	return nil
}

// aboutDestination adds to an error that it is about the destination. The hints of the stores name variables without
// the prefix.
func aboutDestination(url string, err error) error {
	kind := bucket.NamesFor(url).Prefix
	if next := output.HintOf(err); kind != "" && (&variables{values: ownVariables()}).hasAny(kind) {
		return output.WithHint(fmt.Errorf("the copy %s, which only uses variables that begin with %s: %w", url, toPrefix, err), "%s",
			cmp.Or(strings.ReplaceAll(next, " "+kind, " "+toPrefix+kind), "check the variables that begin with "+toPrefix+kind))
	}
	return fmt.Errorf("the copy %s: %w", url, err)
}
