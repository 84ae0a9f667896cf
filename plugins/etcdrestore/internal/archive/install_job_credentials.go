package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// selectsIdentity reports whether an environment variable selects the identity in the store at url, and not the store.
func selectsIdentity(url, name string) bool {
	return slices.Contains(bucket.SecretVariables(), name) || slices.Contains(bucket.NamesFor(url).Selectors, name)
}

// withSecret returns getenv with the settings of a pod, and with the credentials in the data of its Secret.
func withSecret(url string, getenv func(string) string, settings map[string]string, data map[string][]byte) func(string) string {
	return func(name string) string {
		switch {
		case slices.Contains(bucket.SecretVariables(), name):
			return string(data[name])
		case selectsIdentity(url, name):
			return settings[name]
		case name == archivecmd.CustomerKeyVariable:
			return cmp.Or(string(data[name]), getenv(name))
		}
		return cmp.Or(settings[name], getenv(name))
	}
}

// environment returns the environment of the job on this machine. Only variables with the job's prefix select its
// identity, so that the job never gets the credentials of the archivers.
func (p *jobPlan) environment(archivers archivepods.Config) func(string) string {
	own := func(name string) string { return os.Getenv(p.flags.prefix() + name) }
	if p.job.Kind == archivepods.CopyJob {
		destination := archivecmd.DestinationEnvironment(p.job.URL, p.job.To)
		return p.keepEncryption(func(name string) string {
			if selectsIdentity(p.job.To, name) || strings.HasPrefix(name, "ETCDCTL_") {
				return own(name)
			}
			return destination(name)
		})
	}

	local, _ := bucket.SettingsFor(archivers.URL, os.Getenv) // with the paths of CA files on this machine; it has succeeded before
	return func(name string) string {
		if selectsIdentity(archivers.URL, name) {
			return own(name)
		}
		return cmp.Or(archivers.Settings[name], own(name), local[name], os.Getenv(name)) // the same store, even if a profile has named it
	}
}

// useCredentials sets the credentials of the job: the Secret or the variables that the user gives, or else the
// installed ones.
func (p *jobPlan) useCredentials(ctx context.Context, archivers archivepods.Config) (err error) {
	f := p.flags
	target := p.job.Target()
	directory, err := bucket.Directory(target)
	if err != nil {
		return err
	}

	getenv := p.environment(archivers)
	switch {
	case directory != "" && f.secret != "":
		return fmt.Errorf("--%s is for a bucket, but %s is a directory", f.flag("secret"), target)
	case directory != "":
		return nil
	case f.secret != "":
		err = p.useSettings(getenv, archivers)
		p.getenv = getenv
		p.job.Secret = f.secret
	case bucket.HasLogin(target, getenv):
		err = p.useVariables(ctx, getenv, archivers)
	case p.before != nil && archivepods.NormalURL(p.before.Target()) == archivepods.NormalURL(target):
		p.keepCredentials(archivers)
	default:
		return f.noCredentials(target)
	}

	if p.job.Secret == cmp.Or(archivers.Secret, archivepods.Name) {
		return output.WithHint(fmt.Errorf("%s is the Secret of the archivers, but archive %s needs credentials of its own", p.job.Secret, f.kind), "give another one: --%s NAME", f.flag("secret"))
	}
	return err
}

// noCredentials returns the error for a job without credentials for the store at url.
func (f *jobFlags) noCredentials(url string) error {
	variables := fmt.Sprintf(bucket.NamesFor(url).Usual, f.prefix())
	return output.WithHint(fmt.Errorf("%s needs credentials of its own for %s", f.request(), url), "set %s; or give a Secret: --%s NAME", variables, f.flag("secret"))
}

// useSettings sets the variables with which the pods find the store.
func (p *jobPlan) useSettings(getenv func(string) string, archivers archivepods.Config) (err error) {
	target := p.job.Target()
	if _, line := archive.SplitLine(target); line != "" {
		return fmt.Errorf("%w: %s is one timeline of an archive", bucket.ErrURL, target)
	}
	if err := bucket.Check(target, bucket.S3Options{Getenv: getenv}); err != nil {
		return fmt.Errorf("the %s variables: %w", p.flags.prefix(), err)
	}

	if p.job.Settings, err = bucket.SettingsFor(target, getenv); err != nil {
		return err
	}
	dropPaths(p.job.Settings)

	if p.job.Kind != archivepods.CopyJob {
		return nil
	}

	differs := func(name string) bool { return p.job.Settings[name] != archivers.Settings[name] }
	if overlap(p.job.To, p.job.URL) && !slices.ContainsFunc(bucket.NamesFor(target).Endpoint, differs) {
		return output.WithHint(fmt.Errorf("--copy-to %s is the archive itself, or one is inside the other", target), "use another URL or endpoint: export TO_AWS_ENDPOINT_URL=https://HOST")
	}
	return nil
}

// useVariables sets the credentials in the environment.
func (p *jobPlan) useVariables(ctx context.Context, getenv func(string) string, archivers archivepods.Config) error {
	if err := p.useSettings(getenv, archivers); err != nil {
		return err
	}

	identity, err := bucket.IdentityFor(ctx, p.job.Target(), getenv)
	if err != nil {
		return fmt.Errorf("the %s variables: %w", p.flags.prefix(), err)
	}
	if identity.Own {
		return p.flags.noCredentials(p.job.Target())
	}

	p.getenv = getenv
	p.temporary = identity.Temporary
	p.job.Data = map[string][]byte{}
	for name, content := range identity.Files {
		if p.job.Kind == archivepods.CopyJob || !archivepods.IsCA(name) || archivers.Data[name] == nil { // else the pod gets the archivers' file
			p.job.Data[name] = content
		}
	}
	for name, value := range identity.Variables {
		p.job.Data[name] = []byte(value)
	}
	return nil
}

// keepCredentials sets the installed credentials. The job that prunes follows the archivers to a new endpoint.
func (p *jobPlan) keepCredentials(archivers archivepods.Config) {
	p.kept = true
	p.job.Settings = maps.Clone(p.before.Settings)
	p.job.Secret = p.before.Secret
	p.job.Data = maps.Clone(p.before.Data)
	for name, value := range archivers.Settings {
		if p.job.Kind == archivepods.PruneJob && !selectsIdentity(archivers.URL, name) {
			p.job.Settings[name] = value
		}
	}
}

// sameCredentials reports whether the data of two Secrets contains the same key, token or role.
func sameCredentials(a, b map[string][]byte) bool {
	if string(a[archivepods.ConfigName]) != string(b[archivepods.ConfigName]) {
		return false
	}
	return slices.ContainsFunc(append(bucket.SecretVariables(), archivepods.ConfigName), func(name string) bool { return len(a[name]) > 0 }) &&
		!slices.ContainsFunc(bucket.SecretVariables(), func(name string) bool { return string(a[name]) != string(b[name]) })
}
