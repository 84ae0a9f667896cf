package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

var (
	// ErrSplit is returned for one member of several if the same command can give another host a different token or revision.
	ErrSplit = reason.New(reason.HostsDiffer, "token, revision and snapshot must be the same for all members")
	// ErrMoving is returned for one member of several if the point in time depends on when the command runs.
	ErrMoving = reason.New(reason.MovingTime, "this point in time selects another state on each host")
	// ErrRepeated is returned if an earlier restore on this machine may have served with the same IDs or revisions.
	ErrRepeated = reason.New(reason.RestoredBefore, "this machine has restored the member before")
)

// Source is the kind of input of a restore.
type Source int

// The kinds of input.
const (
	File          Source = iota // a snapshot, also from a pipe
	Archive                     // a state of an archive
	MovingArchive               // a state of an archive at a time that is relative to the clock, such as @-10s
)

// Request is a restore with the token and the bump that the user has given.
type Request struct {
	Config restore.Config // its Cluster is the result of [New]; unless it has a Stream, it needs an Input
	Token  string         // "": the user has given none
	Source Source

	Listed     bool // the user has listed the new members
	AllMembers bool // the user will copy the directories to other hosts

	Records Records
	Probe   Probe
}

// Refusal is an error for one member of several. Its plan is a restore that all hosts can carry out instead.
type Refusal struct {
	error
	Plan *restore.Plan // has a token that no other attempt has

	// Earlier is set if an earlier restore on this machine has reached the revision that the usual fixed bump gives.
	Earlier bool
}

// Unwrap returns ErrSplit, ErrMoving or ErrRepeated, with the details.
func (r *Refusal) Unwrap() error { return r.error }

// OneOfSeveral reports whether other calls restore the other members.
func (r *Request) OneOfSeveral() bool { return len(r.Config.Targets) < len(r.Config.Cluster.Members) }

// NeedsFile reports whether Decide reads the snapshot before the restore does. Config must then have no Stream.
func (r *Request) NeedsFile() bool {
	fixed := r.hasNumber() || r.Config.Bump.Mode == restore.BumpByData
	return r.OneOfSeveral() && r.Token != "" && fixed && !r.likeEtcdutl()
}

// hasNumber reports whether the user has given the bump as a number.
func (r *Request) hasNumber() bool { return r.Config.Bump.Mode == restore.BumpBy }

// likeEtcdutl reports whether the user has determined the IDs and the revision, which is the exception to I4 and I5.
func (r *Request) likeEtcdutl() bool { return r.Token != "" && r.hasNumber() && r.Source == File }

// Decide returns the configuration with its final token and bump, and with a check for old members that still run.
// For one member of several, the error can be a [Refusal]. Call [Request.Remember] after the restore.
func (r *Request) Decide(ctx context.Context) (cfg restore.Config, err error) {
	cfg = r.Config
	cfg.Accept = r.checkOldMembers
	switch {
	case r.likeEtcdutl():
		return r.asGiven(ctx, cfg)
	case r.NeedsFile():
		return r.forOneHost(ctx, cfg)
	case r.OneOfSeveral():
		err = r.refuse(ctx, cfg, r.inDetail(ErrSplit))
	case r.Token != "":
		cfg.Cluster, err = r.wholeCluster(ctx)
	}
	return cfg, err
}

// asGiven returns cfg with the user's token. If this program has printed that token in its commands for all hosts, the user has
// not chosen the exception to I4, so a second use is refused.
func (r *Request) asGiven(ctx context.Context, cfg restore.Config) (restore.Config, error) {
	given, err := withToken(cfg.Cluster, r.Token)
	if err != nil {
		return cfg, err
	}
	if r.OneOfSeveral() && isPrinted(r.Token) {
		if repeated := r.checkIDs(ctx, given); repeated != nil {
			return cfg, r.refuse(ctx, cfg, repeated)
		}
	}
	cfg.Cluster = given
	return cfg, nil
}

// uniqueToken returns a token that no other restore has. It begins with the user's token, if there is one.
func (r *Request) uniqueToken() string {
	if r.Token == "" {
		return r.Config.Cluster.Token
	}
	return r.Token + "-" + r.Config.Cluster.Token
}

// wholeCluster returns the IDs for a call that restores all members. No other host has to agree, so a doubtful token gets a
// random suffix instead of a refusal.
func (r *Request) wholeCluster(ctx context.Context) (*membership.Cluster, error) {
	given, err := withToken(r.Config.Cluster, r.Token)
	if err != nil {
		return nil, err
	}

	onlyMember := len(given.Members) == 1 && r.Source == File
	fromDryRun := r.hasNumber() && randomToken.MatchString(r.Token)
	if (onlyMember || fromDryRun) && !r.isUsed(ctx, given) {
		return given, nil
	}
	return withToken(given, r.uniqueToken())
}

// isUsed reports whether this machine has given the IDs of c to other data, or to a member that may have served.
func (r *Request) isUsed(ctx context.Context, c *membership.Cluster) bool {
	earlier := r.Records.ofCluster(c)
	if len(earlier) == 0 {
		return false
	}
	sum := r.sha256(ctx)
	return sum == "" || slices.ContainsFunc(earlier, func(e record) bool { return e.SHA256 != sum || e.inspect(ctx).mayHaveServed })
}

// sha256 returns the SHA-256 of the snapshot, or "" if it is not known before the restore. The restore reports why a
// file cannot be read.
func (r *Request) sha256(ctx context.Context) string {
	if r.Config.Stream != nil || r.Config.Make != nil {
		return ""
	}
	f, err := r.Config.Input.Open(ctx)
	if err != nil {
		return ""
	}
	defer f.Close()
	sum, _, err := f.Digest(ctx)
	if err != nil {
		return ""
	}
	return sum
}

// forOneHost returns cfg with a fixed bump, because the clocks of the hosts would give different revisions, and with a token
// that depends on the data. The default is the bump of etcd's recovery guide, which may be too low for Kubernetes data.
func (r *Request) forOneHost(ctx context.Context, cfg restore.Config) (restore.Config, error) {
	f, err := cfg.Input.Open(ctx)
	if err != nil {
		return cfg, err
	}
	defer f.Close()

	fixed := cfg
	byDefault := !r.hasNumber()
	if byDefault {
		fixed.Bump = restore.Bump{Mode: restore.BumpBy, By: revision.Margin}
	}
	plan, err := restore.Decide(f, fixed, time.Now())
	switch {
	case byDefault && errors.Is(err, revision.ErrNotCleared):
		return cfg, r.refuse(ctx, cfg, r.inDetail(ErrSplit))
	case err != nil:
		return cfg, err
	case byDefault && plan.Snapshot.Kubernetes:
		return cfg, r.refuse(ctx, cfg, r.inDetail(ErrSplit))
	case r.Source == MovingArchive:
		return cfg, r.refuse(ctx, cfg, r.inDetail(ErrMoving))
	}

	token, err := dataToken(ctx, r.Token, f, fixed, plan)
	if err != nil {
		return cfg, err
	}
	if fixed.Cluster, err = withToken(cfg.Cluster, token); err != nil {
		return cfg, err
	}
	if repeated := r.checkRecords(ctx, fixed.Cluster, plan); repeated != nil {
		return cfg, r.refuse(ctx, cfg, repeated)
	}
	return fixed, nil
}

// inDetail adds the member to the cause of a refusal.
func (r *Request) inDetail(cause error) error {
	return fmt.Errorf("%w: %s is one of %d", cause, r.Config.Targets[0].Member, len(r.Config.Cluster.Members))
}

// checkIDs returns ErrRepeated if an earlier result may have served with the IDs of c.
func (r *Request) checkIDs(ctx context.Context, c *membership.Cluster) error {
	member, _ := c.Member(r.Config.Targets[0].Member)
	for _, e := range r.Records.ofCluster(c) {
		if e.MemberID == schema.MemberKey(member.ID) && e.inspect(ctx).mayHaveServed {
			return fmt.Errorf("%w: %s had the same data and IDs, and may have served, so its members could join with other data", ErrRepeated, e)
		}
	}
	return nil
}

// checkRecords returns ErrRepeated if an earlier result may have served with the IDs of c, or with the revisions of plan.
func (r *Request) checkRecords(ctx context.Context, c *membership.Cluster, plan *restore.Plan) error {
	if err := r.checkIDs(ctx, c); err != nil {
		return err
	}
	if err := checkCleared(r.reached(ctx, plan), plan.Revision.Restored); err != nil {
		return fmt.Errorf("%w: %w", ErrRepeated, err)
	}
	return nil
}

// reached returns the revisions that earlier restores of the same old cluster may have served at the member's address. It
// returns none if the user has chosen a number for a file, or wants to keep the revision.
func (r *Request) reached(ctx context.Context, plan *restore.Plan) (seen []revision.Evidence) {
	chosen := r.Source == File && !isPrinted(r.Token)
	if r.hasNumber() && (chosen || r.Config.Bump.By == 0) {
		return nil
	}
	member, _ := r.Config.Cluster.Member(r.Config.Targets[0].Member)
	for _, e := range r.Records.read() {
		if !e.precedes(member, plan) {
			continue
		}
		if result := e.inspect(ctx); result.mayHaveServed {
			seen = append(seen, revision.Evidence{Source: e.String(), Revision: result.revision})
		}
	}
	return seen
}

// checkCleared returns an error if a cluster that starts at revision first could repeat a revision in seen.
func checkCleared(seen []revision.Evidence, first int64) error {
	for _, e := range seen {
		if err := e.ClearedBy(first); err != nil {
			return err
		}
	}
	return nil
}

// refuse returns a [Refusal] with a cause, or the error that any restore of cfg would have.
func (r *Request) refuse(ctx context.Context, cfg restore.Config, cause error) error {
	if cfg.Stream != nil {
		cfg.Stream = snapshot.Interruptible(ctx, cfg.Stream)
	}
	plan, err := restore.Prepare(ctx, cfg)
	if err != nil {
		return err
	}

	reached := r.reached(ctx, plan)
	if cfg.Stream == nil && checkCleared(reached, plan.Revision.Restored) != nil {
		cfg.Seen = slices.Concat(cfg.Seen, reached)
		if r.hasNumber() {
			cfg.Bump = restore.Bump{Mode: restore.BumpByData}
		}
		if plan, err = restore.Prepare(ctx, cfg); err != nil {
			return err
		}
	}

	plan.Token = r.uniqueToken()
	earlier := checkCleared(reached, plan.Revision.Snapshot+revision.Margin) != nil
	return &Refusal{error: cause, Plan: plan, Earlier: earlier}
}

// Remember records the members of a finished restore. If that fails and a second restore would depend on the record, it adds
// a note to the plan. It never fails, because the restored data is complete.
func (r *Request) Remember(plan *restore.Plan) {
	err := r.Records.write(plan, r.AllMembers)
	if err != nil && r.Token != "" && !r.likeEtcdutl() {
		plan.Notes = append(plan.Notes, fmt.Sprintf("this machine has no record of the restore, so the same command could give the same IDs and revision again. "+
			"Next time, use another token and --bump-revision=short (%v)", err))
	}
}
