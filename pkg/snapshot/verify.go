package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// Severity is the severity of a finding. Only errors forbid a restore.
type Severity string

// The severities.
const (
	Error   Severity = "error"   // do not restore this file
	Warning Severity = "warning" // it can be restored, but the user should know this
)

// Finding is a problem that Verify has found.
type Finding struct {
	Severity Severity `json:"severity"`
	Where    string   `json:"where"` // "trailer", "page 17", "bucket key"
	What     string   `json:"what"`
}

// maxFindings limits the number of errors in a report, and the number of warnings. If there are more errors,
// Verify stops. Further warnings are omitted.
const maxFindings = 1000

// Report is the result of [File.Verify].
type Report struct {
	Findings  []Finding `json:"findings"`
	Truncated bool      `json:"truncated"` // there were too many findings to list all of them
	SHA256    string    `json:"sha256"`    // of the database, in hex
	Trailer   Trailer   `json:"trailer"`
	Records   int       `json:"records"` // entries of the key bucket
	Leases    int       `json:"leases"`

	name    string
	trailer error // nil: the SHA-256 matched
}

// OK reports whether the snapshot may be restored.
func (r *Report) OK() bool {
	for _, f := range r.Findings {
		if f.Severity == Error {
			return false
		}
	}
	return true
}

// Verdict returns the reason why the snapshot must not be restored, or nil. A snapshot without a SHA-256 may
// only be restored with skipHashCheck.
func (r *Report) Verdict(skipHashCheck bool) error {
	if err := r.TrailerError(skipHashCheck); err != nil {
		return err
	}
	for _, f := range r.Findings {
		if f.Severity == Error {
			return wrapping.Damaged(fmt.Errorf("%w: %s: %s: %s", ErrCorrupt, r.name, f.Where, f.What))
		}
	}
	return nil
}

// TrailerError returns the reason why the snapshot must not be restored because of its SHA-256, or nil.
func (r *Report) TrailerError(skipHashCheck bool) error {
	if r.Trailer == TrailerMissing && skipHashCheck {
		return nil
	}
	return r.trailer
}

// Verify checks everything that can be checked without a server: the trailer, every page and element, the
// order and format of the revision keys, that none is missing, that every value can be decoded and matches its key,
// and the small buckets. It returns an error only if the file could not be read. Everything that is wrong with the snapshot
// is in the report.
func (s *File) Verify(ctx context.Context, p Progress) (*Report, error) {
	digest := s.startDigest(ctx)
	defer digest.abort()

	report, err := s.check(ctx, p)
	if err != nil {
		return nil, s.Judge(ctx, err)
	}
	if err := digest.wait(); err != nil {
		return nil, err
	}

	report.SHA256 = digest.sum
	report.Trailer = digest.state
	report.trailer = s.TrailerError(digest.sum, digest.state)
	switch digest.state {
	case TrailerMismatched:
		report.Findings = append([]Finding{{Error, "trailer", "the SHA-256 of the database is not the one in the trailer"}}, report.Findings...)
	case TrailerMissing:
		report.Findings = append([]Finding{{Warning, "trailer", "there is none: a copy of member/snap/db, or a snapshot cut by 32 bytes; changed bits in values cannot be detected"}}, report.Findings...)
	}
	return report, s.Unchanged()
}

// CheckStructure is like [File.Verify] without the hash, for a database whose hash is known, or that has
// none. It returns an error if any finding forbids a restore.
func (s *File) CheckStructure(ctx context.Context, p Progress) error {
	report, err := s.check(ctx, p)
	if err != nil {
		return err
	}
	if err := s.Unchanged(); err != nil {
		return err
	}
	return report.Verdict(true)
}

func (s *File) check(ctx context.Context, p Progress) (*Report, error) {
	c := &checker{s: s, report: &Report{Findings: []Finding{}, name: s.name}, count: map[Severity]int{}, leases: map[int64]struct{}{}, orphans: keyspace.NewKeySet()}
	err := c.run(ctx, p)
	if errors.Is(err, errTooMany) {
		err = nil
	}
	return c.report, s.explain(err)
}

var errTooMany = errors.New("too many findings")

// checker collects the findings of one scan.
type checker struct {
	s       *File
	report  *Report
	count   map[Severity]int
	leases  map[int64]struct{}
	orphans *keyspace.KeySet // keys whose lease does not exist
	members map[uint64]bool
	reached int64 // highest revision so far that has a record or is compacted; 0: the compaction cannot be read
}

// add adds a finding. It returns errTooMany if there are too many errors. If there are too many warnings, it
// continues, because an error may still follow.
func (c *checker) add(sev Severity, where, format string, args ...any) error {
	if c.count[sev] >= maxFindings {
		c.report.Truncated = true
		if sev == Warning {
			return nil
		}
		return errTooMany
	}
	c.count[sev]++
	c.report.Findings = append(c.report.Findings, Finding{sev, where, fmt.Sprintf(format, args...)})
	return nil
}

func (c *checker) run(ctx context.Context, p Progress) error {
	if stale := c.s.db.StaleMeta(); stale != nil {
		if err := c.add(Error, "meta", "%v; etcd would open the state before the last commit", stale); err != nil {
			return err
		}
	}

	if view, err := c.s.Keyspace(); err == nil { // otherwise, the scan finds the cause
		c.reached = max(1, view.Compacted())
	}

	opts := boltfile.Scan{Damaged: func(d *boltfile.Damage) error {
		return c.add(Error, fmt.Sprintf("page %d", d.Page), "%s", d.Text)
	}}
	if p != nil {
		p.Start("verifying", c.s.db.Size())
		defer p.Finish()
		opts.Progress = p.Add
	}

	scan := c.s.db.NewScan(ctx, opts)
	buckets, err := scan.Buckets()
	if err != nil {
		return err
	}
	if err := c.missing(buckets); err != nil {
		return err
	}

	for _, b := range inOrder(buckets) {
		if err := c.bucket(scan, b); err != nil {
			return err
		}
	}
	return scan.CheckFree()
}

// inOrder returns the lease bucket first, so that the leases are known when the keys are checked.
func inOrder(buckets []boltfile.Bucket) []boltfile.Bucket {
	var first, rest []boltfile.Bucket
	for _, b := range buckets {
		if b.Name == schema.LeaseBucket {
			first = append(first, b)
		} else {
			rest = append(rest, b)
		}
	}
	return append(first, rest...)
}

// missing reports missing buckets that every etcd since 3.4 creates.
func (c *checker) missing(buckets []boltfile.Bucket) error {
	have := map[string]bool{}
	for _, b := range buckets {
		have[b.Name] = true
	}
	for _, name := range []string{schema.KeyBucket, schema.MetaBucket} {
		if !have[name] {
			if err := c.add(Error, "bucket "+name, "there is none: this is not a database of etcd 3.4 to 3.7"); err != nil {
				return err
			}
		}
	}
	return nil
}

// bucket checks every entry of b.
func (c *checker) bucket(scan *boltfile.Scan, b boltfile.Bucket) error {
	where := "bucket " + b.Name
	check := map[string]func(k, v []byte) error{
		schema.KeyBucket:            c.record,
		schema.MetaBucket:           c.meta,
		schema.LeaseBucket:          c.lease,
		schema.MembersBucket:        c.member,
		schema.MembersRemovedBucket: c.removed,
		schema.AlarmBucket:          c.alarm,
		schema.ClusterBucket:        c.cluster,
		schema.AuthBucket:           c.auth,
		schema.AuthUsersBucket:      checkUser,
		schema.AuthRolesBucket:      nothing,
		schema.LossBucket:           checkLoss,
	}[b.Name]
	if check == nil {
		if err := c.add(Warning, where, "etcd 3.4 to 3.7 have no such bucket"); err != nil {
			return err
		}
		check = nothing
	}

	err := scan.Walk(b, func(k, v []byte) error {
		if err := check(k, v); err != nil {
			if w, ok := err.(warning); ok {
				return c.add(Warning, where, "%s", string(w))
			}
			return c.add(Error, where, "%v", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.afterBucket(b.Name, where)
}

// warning is a finding that does not forbid a restore.
type warning string

func (w warning) Error() string { return string(w) }

func nothing(_, _ []byte) error { return nil }

func (c *checker) afterBucket(name, where string) error {
	switch {
	case name == schema.KeyBucket && c.orphans.Len() > 0:
		return c.add(Warning, where, "%d keys refer to a lease that does not exist, and will never expire", c.orphans.Len())
	case name == schema.MembersBucket && len(c.members) == 0:
		return c.add(Warning, where, "no members are listed")
	}
	return nil
}

// record checks an entry of the key bucket. The scan has already checked that the keys are in ascending
// order. For valid keys, that is the order of their revisions.
func (c *checker) record(k, v []byte) error {
	c.report.Records++
	rev, err := schema.ParseRevision(k)
	if err != nil {
		return err
	}

	gap := c.follows(rev.Main)
	if len(v) == 0 && !rev.Tombstone {
		return nil // the marker that a restore with a revision bump writes
	}
	if err := c.value(rev, v); err != nil {
		return err
	}
	return gap
}

// follows returns an error if revisions are missing before main. Each revision has a record until it is compacted.
// After another error, follows reports nothing, because a damaged page leaves a gap, too.
func (c *checker) follows(main int64) error {
	before := c.reached
	if before == 0 || c.count[Error] > 0 {
		return nil
	}
	c.reached = max(before, main)
	if main-before > 1 {
		return fmt.Errorf("revisions %d to %d are missing, although they are not compacted", before+1, main-1)
	}
	return nil
}

// value checks the value of a record.
func (c *checker) value(rev schema.Revision, v []byte) error {
	kv, err := rev.Record(v)
	if err != nil {
		return fmt.Errorf("revision %d_%d: %w", rev.Main, rev.Sub, err)
	}
	c.leased(kv)
	return nil
}

// leased records that the lease of a key does not exist, until a later record of the same key has a lease
// that does, or none. Older records often refer to leases that have expired.
func (c *checker) leased(kv schema.KeyValue) {
	if _, ok := c.leases[kv.Lease]; kv.Lease != 0 && !ok {
		c.orphans.Add(kv.Key)
	} else if c.orphans.Len() > 0 {
		c.orphans.Remove(kv.Key)
	}
}

func (c *checker) lease(k, v []byte) error {
	l, err := schema.ParseLease(k, v)
	if err != nil {
		return err
	}
	c.report.Leases++
	c.leases[l.ID] = struct{}{}
	if l.TTL <= 0 || l.Remaining < 0 || l.Remaining > l.TTL {
		return warning(fmt.Sprintf("lease %016x has %d of %d seconds left", l.ID, l.Remaining, l.TTL))
	}
	return nil
}

func (c *checker) meta(k, v []byte) error {
	switch name := string(k); name {
	case schema.ConsistentIndexKey, schema.TermKey:
		_, err := schema.ParseIndex(name, v)
		return err
	case schema.ScheduledCompactKey, schema.FinishedCompactKey:
		if _, err := schema.ParseRevision(v); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	case schema.ConfStateKey:
		_, err := schema.ParseConfState(v)
		return err
	case schema.StorageVersionKey:
		return checkVersion(name, v)
	default:
		return warning(fmt.Sprintf("etcd 3.4 to 3.7 have no key %q there", clip(k)))
	}
	return nil
}

func (c *checker) cluster(k, v []byte) error {
	switch name := string(k); name {
	case schema.ClusterVersionKey:
		return checkVersion(name, v)
	case schema.DowngradeKey:
		downgrading, err := schema.ParseDowngrade(v)
		if downgrading && err == nil {
			return warning("a downgrade was under way")
		}
		return err
	}
	return warning(fmt.Sprintf("etcd 3.4 to 3.7 have no key %q there", clip(k)))
}

func checkVersion(name string, v []byte) error {
	ver, err := semver.NewVersion(string(v))
	if err != nil {
		return fmt.Errorf("%s %q is not a version", name, clip(v))
	}
	if ver.Major != 3 || ver.Minor > 7 {
		return warning(fmt.Sprintf("%s %s is not one of 3.4 to 3.7", name, ver))
	}
	return nil
}

func (c *checker) member(k, v []byte) error {
	m, err := schema.ParseMember(k, v)
	if err != nil {
		return err
	}

	if c.members == nil {
		c.members = map[uint64]bool{}
	}
	c.members[m.ID] = true

	if len(m.PeerURLs) == 0 {
		return fmt.Errorf("member %x has no peer URL", m.ID)
	}
	for _, u := range m.PeerURLs {
		if _, err := url.Parse(u); err != nil {
			return fmt.Errorf("member %x: %w", m.ID, err)
		}
	}
	return nil
}

// removed checks an entry of the bucket members_removed. The bucket members has been checked before, because
// the buckets are sorted by name.
func (c *checker) removed(k, _ []byte) error {
	id, err := schema.ParseMemberKey(k)
	if err != nil {
		return err
	}
	if c.members[id] {
		return warning(fmt.Sprintf("member %x is listed as a member and as removed", id))
	}
	return nil
}

func (c *checker) alarm(k, _ []byte) error {
	a, err := schema.ParseAlarm(k)
	if err != nil {
		return err
	}
	return warning(fmt.Sprintf("alarm %s of member %x was raised", a, a.MemberID))
}

func (c *checker) auth(k, v []byte) error {
	name := string(k)
	switch {
	case name == schema.AuthEnabledKey && len(v) == 1 && v[0] <= 1:
	case name == schema.AuthRevisionKey && len(v) == 8:
	case name == schema.AuthEnabledKey || name == schema.AuthRevisionKey:
		return fmt.Errorf("%s has the value %x", name, clip(v))
	default:
		return warning(fmt.Sprintf("etcd 3.4 to 3.7 have no key %q there", clip(k)))
	}
	return nil
}

func checkUser(_, v []byte) error {
	if schema.IsLock(v) {
		return warning(schema.LockKept)
	}
	return nil
}

func checkLoss(_, v []byte) error {
	loss, err := schema.ParseLoss(v)
	if err != nil {
		return err
	}
	return warning(strings.Join(append([]string{loss.Warning()}, loss.Details()...), "; "))
}

// clip returns the beginning of a damaged entry for a message.
func clip(b []byte) []byte { return bytes.ToValidUTF8(b[:min(len(b), 64)], []byte("?")) }
