package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// useCredentials sets the credentials of the archivers, and reports whether they are this machine's. Installed ones are only
// replaced by those that a variable selects.
func (o *ArchiveInstallOptions) useCredentials(ctx context.Context, cfg *archivepods.Config, before archivepods.Installation) (given bool, err error) {
	if cfg.Directory != "" {
		return false, nil
	}

	installed := o.hasIdentity(before)
	named := bucket.HasLogin(o.URL, os.Getenv)
	if installed && !named {
		return false, o.keepCredentials(ctx, cfg, before)
	}

	data, identity, err := identityData(ctx, o.URL, os.Getenv)
	switch {
	case identity.Own && installed:
		return false, o.keepCredentials(ctx, cfg, before)
	case identity.Own && err != nil:
		return false, exitcode.Usage(err)
	case err != nil:
		return false, err
	case identity.Own:
		o.Say("this machine has no storage credentials: the archivers use the cloud identity of their nodes")
	case identity.Session:
		return false, exitcode.Usage(output.WithHint(errors.New("nothing was changed: these credentials have a session token, so they expire within hours, and the backup would stop"),
			"set permanent credentials for the cluster, or give a Secret that you renew with --secret. Without any credentials on this machine, the archivers keep theirs, or use the cloud identity of their nodes"))
	case !named:
		err = o.confirmProfile(ctx)
	case installed && !sameCredentials(data, before.Data):
		err = o.confirmReplacement(ctx)
	}
	if err != nil {
		return false, err
	}

	if identity.Temporary {
		o.Say("warning: these credentials are temporary: create permanent credentials for the cluster")
	}
	maps.Copy(cfg.Data, data)
	return !identity.Own, nil
}

// identityData returns the identity that getenv selects in the store at url, and its entries in a Secret.
func identityData(ctx context.Context, url string, getenv func(string) string) (map[string][]byte, bucket.Identity, error) {
	identity, err := bucket.IdentityFor(ctx, url, getenv)
	data := map[string][]byte{}
	maps.Copy(data, identity.Files)
	for name, value := range identity.Variables {
		data[name] = []byte(value)
	}
	return data, identity, err
}

// hasIdentity reports whether the installed archivers have an identity for the store: credentials in the Secret that this
// command has created, or for the same URL the cloud identity of their nodes.
func (o *ArchiveInstallOptions) hasIdentity(before archivepods.Installation) bool {
	sameKind := !before.Exists || bucket.NamesFor(before.URL).Prefix == bucket.NamesFor(o.URL).Prefix
	hasSecret := slices.ContainsFunc(slices.Collect(maps.Keys(before.Data)), func(name string) bool {
		return belongsToIdentity(name) && !archivepods.IsCA(name)
	})
	return sameKind && hasSecret || o.continues(before) && before.Secret == ""
}

// belongsToIdentity reports whether an entry of the archivers' Secret has credentials, or the CA of the store.
func belongsToIdentity(name string) bool {
	return !slices.Contains([]string{archivecmd.CustomerKeyVariable, archivepods.KeyName, archivepods.HeartbeatName}, name)
}

// keepCredentials sets the installed credentials and the settings of their store.
func (o *ArchiveInstallOptions) keepCredentials(ctx context.Context, cfg *archivepods.Config, before archivepods.Installation) error {
	data, identity, err := identityData(ctx, o.URL, bucket.WithoutProfiles(os.Getenv)) // it can only have a CA
	if err != nil && !identity.Own {
		return err
	}

	for name, value := range before.Data {
		if belongsToIdentity(name) {
			cfg.Data[name] = value
		}
	}
	maps.Copy(cfg.Data, data)
	o.Say("the archivers keep their credentials, because no variable selects others")
	return o.keepStore(cfg, before)
}

// keepStore sets the installed settings of the store, except those that a variable changes. The default profile of this
// machine changes none, because the archivers would send their credentials to its endpoint.
func (o *ArchiveInstallOptions) keepStore(cfg *archivepods.Config, before archivepods.Installation) (err error) {
	if !bucket.HasLogin(o.URL, os.Getenv) {
		if cfg.Settings, err = bucket.SettingsFor(o.URL, bucket.WithoutProfiles(os.Getenv)); err != nil {
			return err
		}
		dropPaths(cfg.Settings)
	}
	for name, value := range before.Settings {
		cfg.Settings[name] = cmp.Or(cfg.Settings[name], value)
	}
	return nil
}

// dropPaths deletes the settings that are paths on this machine, and not on the nodes.
func dropPaths(settings map[string]string) {
	for _, file := range bucket.SecretFiles() {
		delete(settings, file.Variable)
	}
}

// confirmProfile asks before the key of a profile that the user has not named leaves this machine. --yes does not agree.
func (o *ArchiveInstallOptions) confirmProfile(ctx context.Context) error {
	if o.DryRun == dryRunClient && o.Format == cli.Text { // it only prints the names of the objects
		return nil
	}

	profile := cmp.Or(os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	if !o.yes {
		question := fmt.Sprintf("The AWS profile %q may have your personal key. Put it into the archivers' Secret?", profile)
		if err := output.Confirm(ctx, o.Streams, output.Clean(question)); !errors.Is(err, output.ErrNoTerminal) {
			return err
		}
	}
	return output.WithHint(fmt.Errorf("nothing was changed: %w: the AWS profile %q may have your personal key, which would go into the archivers' Secret", secretpath.ErrExposed, profile),
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key for the archivers, or name the profile: export AWS_PROFILE=%s", output.Quote(profile))
}

// confirmReplacement asks at a terminal before installed credentials are replaced, because a shell may have the variables
// for another purpose. Elsewhere, the variables are the request.
func (o *ArchiveInstallOptions) confirmReplacement(ctx context.Context) error {
	if o.yes || o.DryRun != dryRunNone || !output.CanAsk(o.Streams) {
		o.Say("the credentials that your variables select replace those of the archivers")
		return nil
	}
	err := output.Confirm(ctx, o.Streams, "Your variables select other credentials than the archivers have. Replace theirs?")
	return output.WithHint(err, "to keep them, run this command without the variables %s", notation.List(bucket.NamesFor(o.URL).Login))
}
