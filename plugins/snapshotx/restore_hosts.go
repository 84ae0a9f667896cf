package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// sameOnAllHosts returns cfg with a token and a bump with which the members of several calls cannot form one cluster at
// different revisions. The user's token alone does not ensure that, unless the user has also given a fixed bump.
func (o *RestoreOptions) sameOnAllHosts(ctx context.Context, cfg restore.Config) (restore.Config, error) {
	if o.Token == "" || cfg.Bump.Mode == restore.BumpBy || len(cfg.Cluster.Members) == 1 {
		return cfg, nil
	}

	if o.AllMembers {
		token, err := uniqueToken(o.Token)
		if err != nil {
			return cfg, err
		}
		cfg.Cluster, err = o.clusterWith(token)
		return cfg, err
	}

	if cfg.Bump.Mode == restore.BumpByData {
		return o.withFixedBump(ctx, cfg)
	}
	return cfg, nil
}

// withFixedBump returns cfg with the bump of etcd's recovery guide, because the clocks of the hosts would give
// different revisions. The token then names the new revision and the compaction, so that a member from etcdutl or from
// another snapshot gets another cluster ID.
//
// For Kubernetes data, and for known revisions above that bump, it leaves the bump and the token to refuseSplit.
func (o *RestoreOptions) withFixedBump(ctx context.Context, cfg restore.Config) (_ restore.Config, err error) {
	if cfg.Stream != nil { // the snapshot is read twice
		cfg.Stream = nil
		if cfg.Path, err = o.Archives.File(ctx, stdin); err != nil {
			return cfg, err
		}
	}

	cfg.Input = &snapshot.Input{Path: cfg.Path}
	f, err := cfg.Input.Open(ctx)
	if err != nil {
		return cfg, err
	}
	defer f.Close()

	fixed := cfg
	fixed.Bump = restore.Bump{Mode: restore.BumpBy, By: revision.Margin}
	plan, err := restore.Decide(f, fixed, time.Now())
	switch {
	case errors.Is(err, revision.ErrNotCleared):
		return cfg, nil
	case err != nil:
		return cfg, err
	case plan.Snapshot.Kubernetes:
		return cfg, nil
	}

	fixed.Cluster, err = o.clusterWith(fmt.Sprintf("%s-compacted-at-%d", o.Token, plan.Revision.Restored))
	return fixed, err
}

// refuseSplit returns errSplit if one member of a larger cluster would get a random token or a computed
// revision: the other members would get different ones. The hint has the commands for all members.
func (o *RestoreOptions) refuseSplit(ctx context.Context, cfg restore.Config) error {
	if !o.differsByHost(cfg) {
		return nil
	}

	if cfg.Stream != nil {
		cfg.Stream = snapshot.Interruptible(ctx, cfg.Stream)
	}
	plan, err := restore.Prepare(ctx, cfg)
	if err != nil {
		return err
	}

	split := fmt.Errorf("%w: %s is one of %d", errSplit, o.Name, len(cfg.Cluster.Members))
	if o.File == stdin {
		return output.WithHint(split, "%ssave the snapshot to a file, and run this command again on the file to get the commands for all members",
			o.playbookAdvice(cfg, plan))
	}

	o.warnOfDigits(cfg, plan)
	commands, err := o.attempt(cfg, *plan)
	if err != nil {
		return err
	}
	return output.WithHint(split, "%suse --all-members once and copy the directories, or %s\n%s", o.playbookAdvice(cfg, plan), useOneList, lines(commands))
}

// differsByHost reports whether the call is for one member of several, and the same command line can result in another
// token or revision on another host.
func (o *RestoreOptions) differsByHost(cfg restore.Config) bool {
	oneOfSeveral := !o.AllMembers && len(cfg.Cluster.Members) > 1
	return oneOfSeveral && (o.Token == "" || cfg.Bump.Mode != restore.BumpBy)
}

// attempt returns the commands for all members, with a token that no other attempt has. With only the user's token,
// members from different attempts would form one cluster, although their revisions differ.
func (o *RestoreOptions) attempt(cfg restore.Config, plan restore.Plan) (_ []string, err error) {
	if o.Token != "" {
		if plan.Token, err = uniqueToken(o.Token); err != nil {
			return nil, err
		}
	}
	return o.commands(cfg.Cluster.Members, &plan), nil
}

// uniqueToken returns token with a random suffix.
func uniqueToken(token string) (string, error) {
	random, err := membership.NewToken()
	return token + "-" + random, err
}
