package snapshotx

import (
	"context"
	"errors"
	"os"
	"os/user"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// request returns the restore that the flags ask for, with its snapshot ready to be read. The caller must close the Input of
// its configuration.
func (o *RestoreOptions) request(ctx context.Context) (*identity.Request, error) {
	cfg, err := o.config(ctx)
	if err != nil {
		return nil, err
	}
	r := &identity.Request{
		Config: cfg, Token: o.Token, Source: o.source(), Listed: o.InitialCluster != "", AllMembers: o.AllMembers,
		Records: identity.Records{Dir: recordsDir()}, Probe: identity.Probe{Timeout: o.DialTimeout},
	}

	past := o.Archives.Past(o.File)
	switch {
	case past != nil && o.direct(cfg):
		r.Config.Make = past.Make
	case o.File == stdin && r.NeedsFile():
		r.Config.Stream = nil
		r.Config.Path, err = o.Archives.File(ctx, stdin)
	default:
		err = o.Archives.Write(ctx, o.File)
	}
	r.Config.Input = &snapshot.Input{Path: r.Config.Path}
	return r, err
}

// source returns the kind of the argument.
func (o *RestoreOptions) source() identity.Source {
	switch {
	case o.Archives.Past(o.File) == nil:
		return identity.File
	case o.Archives.Pin(o.File).Moving:
		return identity.MovingArchive
	}
	return identity.Archive
}

// recordsDir returns the directory for the records of restored members, or "" if the user has no home directory.
func recordsDir() string {
	const name = "etcd-restore/restored"
	if state := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, name)
	}

	home, err := os.UserHomeDir()
	if err != nil { // a systemd unit has no HOME
		account, err := user.Current()
		if err != nil {
			return ""
		}
		home = account.HomeDir
	}
	if !filepath.IsAbs(home) {
		return ""
	}
	return filepath.Join(home, ".local", "state", name)
}

// refuse returns the refusal with the commands for all members. If a dry run only lacks flags, it prints these commands as its
// result instead.
func (o *RestoreOptions) refuse(cfg restore.Config, refusal *identity.Refusal) error {
	plan := refusal.Plan
	commands := o.commands(cfg.Cluster.Members, plan)
	lacksFlags := errors.Is(refusal, identity.ErrSplit)
	if lacksFlags && o.DryRun {
		o.annotate(cfg, plan)
		result := planResult(plan, true, nil)
		result.Simple = attemptText(plan, commands)
		return result.Print(o.streams.Out, o.Format)
	}

	advice := o.playbookAdvice(cfg, refusal)
	if lacksFlags && o.File == stdin {
		return output.WithHint(refusal, "%ssave the snapshot to a file, and run this command again on the file to get the commands for all members", advice)
	}

	o.warnOfDigits(cfg, plan)
	if errors.Is(refusal, identity.ErrRepeated) {
		advice = "nothing was changed. If another host has accepted this command, move its new directory away. Then "
	}
	return output.WithHint(refusal, "%suse --all-members once and copy the directories, or %s\n%s", advice, useOneList, lines(commands))
}
