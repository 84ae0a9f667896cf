package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// snapshotContents describes the content of a snapshot, or why it is not known.
type snapshotContents struct {
	size  int64
	whole bool // the file is an uncompressed copy of the database
	facts snapshot.Facts

	authorities []string // digests of the cluster's CAs; empty if they are not known
	revision    int64    // of the last change
	ownUsers    bool     // etcd has users, so the restore does not lock the data

	report *snapshot.Report
	err    error

	encrypted    *contents.EncryptionResult // nil if it was not checked
	encryptedErr error                      // why encrypted is nil
}

// contents reads the snapshot only once, because it is large and may be compressed.
func (s *subject) contents(ctx context.Context) *snapshotContents {
	if s.file == nil {
		s.file = &snapshotContents{}
		if s.Snapshot.Elsewhere {
			s.file.size = s.Snapshot.Size
			s.file.whole = true
			s.file.err = errElsewhere
			s.file.encrypted, s.file.encryptedErr = s.tryExcerpt()
		} else {
			s.file.err = s.read(ctx)
		}
	}
	return s.file
}

// errElsewhere is returned for a snapshot that is not on this node yet.
var errElsewhere = errors.New("the snapshot is not on this node yet")

func (s *subject) read(ctx context.Context) error {
	c := s.file
	from := s.Snapshot
	f, err := from.Input.Open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	c.size = f.Size()
	if info, err := os.Stat(from.Path); err == nil {
		onlyTrailerFollows := f.HasTrailer() && info.Size() == c.size+snapshot.TrailerSize
		c.whole = info.Size() == c.size || onlyTrailerFollows
	}

	if c.report, err = f.Verify(ctx, from.Progress); err != nil {
		return err
	}
	if !c.report.OK() {
		return nil
	}

	c.encrypted, c.encryptedErr = s.survey(ctx, f)
	if c.ownUsers, err = f.HasOwnUsers(); err != nil {
		return err
	}

	view, err := f.Keyspace()
	if err != nil {
		return err
	}
	c.revision = cmp.Or(view.RaisedFrom(), view.Revision())
	if len(s.Facts.Authorities) > 0 {
		if c.authorities, err = authoritiesIn(ctx, view, s.prefix()); err != nil {
			return err
		}
	}

	if c.facts, err = f.Facts(); err != nil {
		return err
	}
	if len(s.report().OldMembers()) > 0 {
		return nil
	}
	c.facts.Members, err = contents.Members(ctx, f) // no other data here contains the members
	return err
}

// maxListed is the maximum number of listed findings of a snapshot.
const maxListed = 5

// snapshotIntegrity reads the complete file and checks its hash, pages and records.
func (s *subject) snapshotIntegrity(ctx context.Context) []Finding {
	c := s.contents(ctx)
	switch {
	case s.Snapshot.Excerpt != nil: // it was verified on the other machine
		return nil
	case s.Snapshot.Elsewhere:
		return skip("%w", errElsewhere)
	}

	if c.err != nil {
		return bad(hint.Default(c.err, "give the path of a snapshot that can be read here: ls -l %s", hint.Path(s.Snapshot.Path)))
	}

	var found []Finding
	for i, f := range c.report.Findings {
		err := fmt.Errorf("%s: %s: %s", s.Snapshot.Path, f.Where, f.What)
		switch {
		case f.Where == "trailer": // reported below
			continue
		case i >= maxListed:
			return append(found, bad(s.corrupt(fmt.Errorf("and %d more findings", len(c.report.Findings)-i)))...)
		case f.Severity == snapshot.Error:
			found = append(found, bad(s.corrupt(err))...)
		default:
			found = append(found, warn(err)...)
		}
	}

	if c.report.Trailer != snapshot.TrailerMissing || !s.Snapshot.Input.SkipHashCheck {
		found = append(found, bad(snapshot.TrailerError(s.Snapshot.Path, c.report.Trailer))...)
	}

	if want := s.Snapshot.SHA256; want != "" && !strings.EqualFold(want, c.report.SHA256) {
		found = append(found, bad(hint.New(fmt.Errorf("%w: the SHA-256 of %s is %s, the plan says %s", restore.ErrOther, s.Snapshot.Path, c.report.SHA256, want),
			"all members must be restored from the same file: copy it here from the host where the plan was made"))...)
	}
	return found
}

func (s *subject) corrupt(err error) error {
	return hint.New(fmt.Errorf("%w: %w", snapshot.ErrCorrupt, err), "use another snapshot, or copy this one again from its source")
}

// usable returns the snapshot, or why a check has to be skipped.
func (s *subject) usable(ctx context.Context) (*snapshotContents, error) {
	c := s.contents(ctx)
	switch {
	case s.Snapshot.Elsewhere:
		return nil, errElsewhere
	case c.err != nil || !c.report.OK():
		return nil, errors.New("the snapshot cannot be read, see SnapshotIntegrity")
	}
	return c, nil
}

// sized returns the snapshot with at least its size, or why a check has to be skipped.
func (s *subject) sized(ctx context.Context) (*snapshotContents, error) {
	if s.Snapshot.Elsewhere {
		return s.contents(ctx), nil
	}
	return s.usable(ctx)
}

// quota compares the size of the snapshot with etcd's limit.
func (s *subject) quota(ctx context.Context) []Finding {
	e := s.nextEtcd()
	if e.Err != nil || e.Quota == 0 {
		return skip("the quota is not known, see EtcdFlags")
	}

	c, err := s.sized(ctx)
	if err != nil {
		return skip("%w", err)
	}
	warning, err := safety.FitsQuota(c.size, e.Quota, hint.Path(e.File.Path))
	return append(bad(err), warn(warning)...)
}

// etcdVersion checks the version of the etcd that will serve the restored data.
func (s *subject) etcdVersion(context.Context) []Finding {
	e := s.nextEtcd()
	switch {
	case e.Err != nil:
		return skip("there is no etcd to check, see EtcdManifest")
	case e.VersionErr != nil:
		return s.unknownVersion(&e)
	}

	v := e.Version
	if v.Major != 3 || v.Minor < 4 {
		return bad(hint.New(fmt.Errorf("%w: the node runs etcd %s; the supported versions are %s to %s", safety.ErrVersion, v, restore.Versions()[0], safety.NewestEtcd),
			"change the image in %s first", hint.Path(e.File.Path)))
	}
	if !s.Bump {
		return bad(safety.NotTooNew(v))
	}
	return bad(safety.SuitsRestore(v, hint.Path(e.File.Path)))
}

// unknownVersion says on which evidence a restore rests if neither the image nor a running etcd shows the version.
func (s *subject) unknownVersion(e *node.Etcd) []Finding {
	if err := safety.MinorNotTooNew("the data of etcd "+e.DataVersion, e.DataVersion); err != nil {
		return bad(err)
	}

	basis := "this node's data does not show it either, so the restore relies on the other members, or else on the snapshot"
	if e.DataVersion != "" {
		basis = "the restore relies on this node's data, which is from etcd " + e.DataVersion
	}
	return warn(hint.New(versionPostponedError{fmt.Errorf("%w; %s", e.VersionErr, basis)},
		"the restore checks the version when etcd has started, and rolls back unless it is at least 3.4.32, 3.5.14 or 3.6.0: older versions can lose the raised revision in a crash"))
}

// versionPostponedError is the finding of EtcdVersion if only the new etcd can report its version.
type versionPostponedError struct{ error }

func (e versionPostponedError) Unwrap() error { return e.error }

// PostponesVersion reports whether the restore has to check the version of the new etcd, because the check EtcdVersion
// could not, and the user does not ignore it. r may be nil.
func (r *Report) PostponesVersion() bool {
	return r != nil && slices.ContainsFunc(r.Results, func(result Result) bool {
		return result.Check == "EtcdVersion" && result.Severity == Warning && !result.Ignored
	})
}

// snapshotVersion compares the version of the snapshot with the version of the node's etcd. etcd
// refuses data from a later version, and this would only show after everything was stopped.
func (s *subject) snapshotVersion(ctx context.Context) []Finding {
	server := s.nextEtcd().Version
	if server == nil {
		return skip("the version of etcd is not known, see EtcdVersion")
	}
	if s.TargetVersion != "" {
		return bad(tooNew("the restore is made for", s.TargetVersion+".0", server))
	}

	c, err := s.usable(ctx)
	if err != nil {
		return skip("%w", err)
	}

	found := bad(tooNew("the snapshot has storage version", c.facts.StorageVersion, server))
	if len(found) == 0 {
		found = bad(tooNew("the snapshot is from a cluster at version", c.facts.ClusterVersion, server))
	}
	if c.facts.Downgrading && len(found) == 0 {
		found = warn(fmt.Errorf("the snapshot was taken while its cluster was being downgraded; the restored cluster is not in a downgrade"))
	}
	return found
}

func tooNew(what, version string, server *semver.Version) error {
	if version == "" { // only databases of etcd 3.6 and later have it
		return nil
	}
	v, err := semver.NewVersion(version)
	if err != nil {
		return hint.New(fmt.Errorf("%w: %s %q, which is not a version", safety.ErrVersion, what, version), "inspect it: %s", hint.SnapshotX("status", "SNAPSHOT").Flag("w", "json"))
	}
	if cmp.Or(cmp.Compare(v.Major, server.Major), cmp.Compare(v.Minor, server.Minor)) <= 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s %s, and etcd %s would not start on it", safety.ErrVersion, what, notation.MinorVersion(v), server),
		"make a new plan for the installed version %s, or change the image to %s first", notation.MinorVersion(server), notation.MinorVersion(v))
}
