package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

var (
	// ErrTarget is returned for a target that is not an empty directory, or cannot be used.
	ErrTarget = reason.New(reason.TargetNotEmpty, "the target is not an empty directory")
	// ErrSpace is returned if there is not enough free space for the targets.
	ErrSpace = reason.New(reason.NoSpaceForRestore, "not enough free space")
	// ErrOther is returned if the snapshot is not the expected one.
	ErrOther = errors.New("this is another snapshot")
	// ErrConfig is returned for invalid or conflicting settings.
	ErrConfig = errors.New("invalid settings")
)

// Config describes a restore.
type Config struct {
	Path   string    // of the snapshot file; if Stream is set, only used in messages
	Stream io.Reader // read the snapshot from here instead

	Input *snapshot.Input // the snapshot at Path, if an earlier step may have unwrapped it; may be nil

	// Make, if set, creates the database instead of a snapshot: it writes the content to w, which appends to
	// the empty file. Such a database has no SHA-256, and cannot be compacted.
	Make func(ctx context.Context, w io.Writer, file *os.File) error

	Cluster *membership.Cluster
	Targets []Target // the members to restore here; other members of the cluster are restored elsewhere
	Parent  string   // if set, the parent directory of all data directories; if it does not exist, it is created with all of them in one step

	ExpectSHA256  string // expected SHA-256 of the database, in hexadecimal; "": any
	SkipHashCheck bool   // accept a snapshot without a trailer or with a wrong one, after a check of its structure
	AllowCorrupt  bool   // accept a snapshot with the alarm CORRUPT
	Member        uint64 // ID of the member that the snapshot is from; 0: not known

	Bump          Bump
	MarkCompacted bool                // mark all revisions of the old cluster as compacted, so that old watches end
	Seen          []revision.Evidence // known revisions of the old cluster

	Compact       bool   // only write the live revisions
	KeepAlarms    bool   // do not remove the alarms in the snapshot; after the alarm CORRUPT, etcd then refuses requests
	ResetAuth     bool   // remove all users and roles, and disable authentication
	Lock          bool   // refuse all clients but the nodes of the restore, until it is committed: see schema.SetLock
	TargetVersion string // minor version of etcd that will run, such as "3.6"; "": keep the version in the snapshot

	// Accept, if set, is called once with the plan, as soon as the snapshot's members are known, and before any
	// target appears. Its error ends the restore.
	Accept func(context.Context, *Plan) error

	Progress Progress
	FS       durable.FS
}

// Target is a member to restore, and its directories.
type Target struct {
	Member  string // name of the member in the cluster
	DataDir string
	WALDir  string // "": member/wal in DataDir

	// Like is a directory whose owner and SELinux label are used for all new files and directories. DataDir
	// also gets its permissions. "": use the defaults of the user who runs the restore. With Like, DataDir
	// and WALDir must not exist, because existing directories keep their owner.
	Like string
}

// BumpMode selects how the revision is raised.
type BumpMode int

// The bump modes.
const (
	BumpByData BumpMode = iota // with Kubernetes data: BumpAuto; otherwise: BumpShort; both with MarkCompacted
	BumpBy                     // by Bump.By revisions; 0: not raised
	BumpAuto                   // by enough revisions to exceed the evidence
	BumpShort                  // like BumpAuto, but to at most 14 digits, see [revision.Short]
)

// Bump raises the revision of the restored cluster above the revision of the snapshot.
type Bump struct {
	Mode BumpMode
	By   uint64 // number of revisions, only for BumpBy
}

// Progress receives the progress of long operations, in bytes. It may be nil. Add may be called by several
// goroutines at the same time.
type Progress interface {
	Start(what string, total int64) // total is -1 if it is not known
	Add(n int64)
	Finish()
}

func (c *Config) validate() error {
	switch {
	case len(c.Targets) == 0:
		return fmt.Errorf("%w: no member to restore", ErrConfig)
	case c.Make != nil && (c.Compact || c.ExpectSHA256 != ""):
		return fmt.Errorf("%w: only a snapshot can be compacted, or compared by its SHA-256", ErrConfig)
	}
	return c.validateCluster()
}

// validateCluster is like validate, but only checks the settings that Decide needs.
func (c *Config) validateCluster() error {
	switch {
	case c.Cluster == nil:
		return fmt.Errorf("%w: no member to restore", ErrConfig)
	case c.TargetVersion != "" && !slices.Contains(Versions(), c.TargetVersion):
		return hint.New(fmt.Errorf("%w: unknown target version %q", ErrConfig, c.TargetVersion), "choose one of %s", strings.Join(Versions(), ", "))
	}
	return nil
}

// Versions returns the etcd versions for which a restore can be made, the oldest first.
func Versions() []string { return []string{"3.4", "3.5", "3.6", safety.NewestEtcd} }

// VersionFor returns for which of [Versions] a restore must be made if an etcd of this minor version will
// run. For a later version that is the newest one, because etcd can upgrade from it.
func VersionFor(server string) string {
	versions := Versions()
	if newest := versions[len(versions)-1]; notation.IsMinorBefore(newest, server) {
		return newest
	}
	return server
}
