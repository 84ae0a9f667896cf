package repair

import (
	"bytes"
	"maps"
	"slices"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// valid reports whether etcd can have written an entry into a bucket. Unlike verify, it also refuses unknown names,
// because they are the result of a torn page here.
func valid(bucket, k string, v []byte) bool {
	var err error
	switch bucket {
	case schema.LeaseBucket:
		_, err = schema.ParseLease([]byte(k), v)
	case schema.MembersBucket:
		m, err := schema.ParseMember([]byte(k), v)
		return err == nil && len(m.PeerURLs) > 0
	case schema.MembersRemovedBucket:
		_, err = schema.ParseMemberKey([]byte(k))
	case schema.AlarmBucket:
		_, err = schema.ParseAlarm([]byte(k))
	case schema.LossBucket:
		_, err = schema.ParseLoss(v)
	case schema.AuthUsersBucket:
		_, err = logcheck.ParseUser([]byte(k), v)
	case schema.AuthRolesBucket:
		_, err = logcheck.ParseRole([]byte(k), v)
	default:
		return validSetting(k, v)
	}
	return err == nil
}

// validSetting is valid for the buckets meta, cluster and auth.
func validSetting(name string, v []byte) bool {
	var err error
	switch name {
	case schema.ConsistentIndexKey, schema.TermKey, schema.AuthRevisionKey:
		_, err = schema.ParseIndex(name, v)
	case schema.ScheduledCompactKey, schema.FinishedCompactKey:
		_, err = schema.ParseRevision(v)
	case schema.ConfStateKey:
		_, err = schema.ParseConfState(v)
	case schema.StorageVersionKey, schema.ClusterVersionKey:
		_, err = semver.NewVersion(string(v))
	case schema.DowngradeKey:
		_, err = schema.ParseDowngrade(v)
	default:
		return name == schema.AuthEnabledKey && len(v) == 1 && v[0] <= 1
	}
	return err == nil
}

// readBuckets reads the small buckets of the plan's root, except the leases. It takes a damaged one from another root
// with the same content, and otherwise keeps the readable entries.
func (p *Plan) readBuckets() {
	p.buckets = map[string]bucket{}
	for _, name := range []string{
		schema.MetaBucket, schema.AlarmBucket, schema.ClusterBucket, schema.MembersBucket, schema.MembersRemovedBucket,
		schema.AuthBucket, schema.AuthUsersBucket, schema.AuthRolesBucket, schema.LossBucket,
	} {
		b, whole := p.root.bucket(name)
		for _, other := range p.roots {
			if !whole && p.sameIn(other, name) {
				if same, ok := other.bucket(name); ok {
					b = same
					whole = true
				}
			}
		}

		p.buckets[name] = b
		if !whole {
			p.damaged = append(p.damaged, name)
		}
		if slices.Contains(witnessed(), name) {
			p.doubtDisputed(p.root, name, b)
		}
	}
}

// sameIn reports whether another root can replace a bucket. The replay corrects the members.
func (p *Plan) sameIn(other *root, name string) bool {
	switch name {
	case schema.AuthUsersBucket, schema.AuthRolesBucket:
		return other.authRevision() == p.root.authRevision()
	case schema.MembersBucket, schema.MembersRemovedBucket, schema.LossBucket:
		return p.log.continues(other)
	}
	return false
}

func (p *Plan) authEnabled() bool {
	return bytes.Equal(p.buckets[schema.AuthBucket][schema.AuthEnabledKey], []byte{1})
}

// unlock turns authentication off if the user root is lost, because then no user could repair the other ones.
func (p *Plan) unlock() {
	user, err := logcheck.ParseUser([]byte("root"), p.buckets[schema.AuthUsersBucket]["root"])
	locked := p.authEnabled() && (err != nil || !slices.Contains(user.Roles, "root"))
	settingLost := !p.authEnabled() && slices.Contains(p.damaged, schema.AuthBucket)
	p.authLost = locked || settingLost
	if p.authLost {
		p.buckets[schema.AuthBucket][schema.AuthEnabledKey] = []byte{0}
	}
}

// entries visits the entries of all small buckets.
func (p *Plan) entries(visit func(bucket string, k, v []byte) error) error {
	for _, name := range slices.Sorted(maps.Keys(p.buckets)) {
		for _, k := range slices.Sorted(maps.Keys(p.buckets[name])) {
			if err := visit(name, []byte(k), p.buckets[name][k]); err != nil {
				return err
			}
		}
	}
	return nil
}

// facts returns those that a comparison with the log needs.
func (p *Plan) facts() snapshot.Facts {
	facts := snapshot.Facts{
		Auth:            snapshot.Auth{Enabled: p.authEnabled(), Revision: p.root.authRevision()},
		ConsistentIndex: p.keysAt, Term: p.root.term,
		ClusterVersion: string(p.buckets[schema.ClusterBucket][schema.ClusterVersionKey]),
	}
	for k := range p.buckets[schema.AlarmBucket] {
		a, _ := schema.ParseAlarm([]byte(k)) // valid has checked it
		facts.Alarms = append(facts.Alarms, snapshot.Alarm{MemberID: a.MemberID, Alarm: a.String()})
	}
	return facts
}
