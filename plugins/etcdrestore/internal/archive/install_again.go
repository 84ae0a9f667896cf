package archive

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// takeRemovals notes the flags with the value none, and clears them.
func (o *ArchiveInstallOptions) takeRemovals() {
	for name, value := range map[string]*string{
		"sse": &o.Archives.SSE, "sse-kms-key-id": &o.Archives.SSEKeyID,
		"sse-c-key": &o.Archives.CustomerKeyFile, "limit-upload": &o.Archives.LimitUpload,
		"image": &o.Image,
	} {
		if *value == removal {
			*value = ""
			o.removed = append(o.removed, name)
		}
	}
}

// removal is the value of a flag that removes an installed setting. An empty value does not, because it can come
// from a variable that is not set.
const removal = "none"

// keepInstalled takes the settings that the user has not given from the installed archivers, if they write to the same
// URL. Their credentials and key are kept by useSecrets, and the CronJobs by describeJobs.
func (o *ArchiveInstallOptions) keepInstalled(in *installation) error {
	before := in.Before
	if !o.continues(before) {
		return nil
	}

	kept, err := o.keepArguments(in)
	if err != nil {
		return err
	}
	layout, err := o.keepLayout(in)
	if err != nil {
		return err
	}
	kept = append(kept, layout...)

	if before.KeepPKI && !o.own.Changed("keep-pki") && !o.Unencrypted {
		o.keepPKI = true
		kept = append(kept, "--keep-pki")
	}
	if o.keepHeartbeat(before) {
		kept = append(kept, "--heartbeat")
	}

	if len(kept) > 0 {
		o.Say("the archivers keep %s", notation.List(kept))
	}
	in.Config.Secret = o.Secret
	in.Config.Arguments = o.archiverArguments()
	return nil
}

// keepArguments is the part of keepInstalled for the archivers' arguments, their Secret, and the key of --sse-c-key. It returns
// the flags that it has kept.
func (o *ArchiveInstallOptions) keepArguments(in *installation) (kept []string, err error) {
	before := in.Before
	customerKey, err := o.Archives.CustomerKey()
	if err != nil {
		return nil, err
	}
	fromUser := o.Archives.Arguments() // includes the environment variables
	given := func(name string) bool {
		return slices.Contains(o.removed, name) || slices.Contains(fromUser, "--"+name)
	}
	otherSSE := given("sse") && archivepods.FlagIn(fromUser, "sse") != archivepods.FlagIn(before.Arguments, "sse")

	for _, setting := range []struct {
		name     string
		replaced bool
	}{
		{"interval", o.own.Changed("interval")},
		{"metrics", o.own.Changed("metrics") || in.set != ""},
		{"sse", given("sse") || customerKey != nil},
		{"sse-kms-key-id", given("sse-kms-key-id") || otherSSE || customerKey != nil},
		{"limit-upload", given("limit-upload")},
	} {
		flag := o.own.Lookup(setting.name)
		value := archivepods.FlagIn(before.Arguments, setting.name)
		if setting.replaced || value == "" || value == flag.Value.String() {
			continue
		}
		if err := o.own.Set(setting.name, value); err != nil {
			return nil, exitcode.Usage(output.WithHint(fmt.Errorf("nothing was changed: the installed archivers have an %w", err), "give a valid --%s", setting.name))
		}
		kept = append(kept, "--"+setting.name+" "+value)
	}

	ownKeys := o.Archives.KeyFile != "" || o.Archives.CustomerKeyFile != "" // they need a Secret that install creates
	if before.Secret != "" && !o.own.Changed("secret") && !ownKeys {
		o.Secret = before.Secret
		kept = append(kept, "--secret "+o.Secret)
	}

	installedKey := before.Data[archivecmd.CustomerKeyVariable]
	ownSecret := before.Secret == "" && o.Secret == ""
	otherEncryption := customerKey != nil || given("sse-c-key") || archivepods.FlagIn(fromUser, "sse") != ""
	if installedKey != nil && ownSecret && !otherEncryption {
		o.Archives.CustomerKeyFile = string(installedKey) // it accepts the key instead of a path
		kept = append(kept, "--sse-c-key")
	}
	return kept, nil
}

// keepEncryption keeps how the installed job has its copy encrypted, if it only gets new credentials. getenv has the
// variables that the user has given; the value none removes a setting.
func (p *jobPlan) keepEncryption(getenv func(string) string) func(string) string {
	same := p.before != nil && archivepods.NormalURL(p.before.To) == archivepods.NormalURL(p.job.To)
	return func(name string) string {
		value := getenv(name)
		switch {
		case !slices.Contains(append(archivecmd.WritingVariables(), archivecmd.CustomerKeyVariable), name):
			return value
		case value == removal:
			return ""
		case value != "" || !same:
			return value
		case name == archivecmd.CustomerKeyVariable:
			return string(p.before.Data[name])
		}
		return p.before.Settings[name]
	}
}
