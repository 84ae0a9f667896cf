package restore

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Plan describes a restore, before or after it is done.
type Plan struct {
	Snapshot  Snapshot `json:"snapshot"`
	ClusterID string   `json:"clusterID"` // in hexadecimal, as etcd prints it
	Token     string   `json:"initialClusterToken"`
	Members   []Member `json:"members"` // members that are restored here
	Revision  Revision `json:"revision"`
	Version   string   `json:"targetVersion,omitempty"`
	Compact   bool     `json:"compact"`
	Space     []Space  `json:"space,omitempty"`
	Notes     []string `json:"notes"` // decisions and problems that the user should know

	OldMembers []schema.Member `json:"-"` // members that the snapshot lists
}

// Snapshot describes the snapshot that is restored.
type Snapshot struct {
	Path       string           `json:"path"`
	Size       int64            `json:"size"` // of the database, in bytes; -1: not known yet
	Kubernetes bool             `json:"kubernetes"`
	SHA256     string           `json:"sha256,omitempty"`
	Trailer    snapshot.Trailer `json:"trailer,omitempty"`
	Locked     bool             `json:"locked,omitempty"`  // it had the lock of an unfinished restore, which is not copied
	Corrupt    bool             `json:"corrupt,omitempty"` // it has the alarm CORRUPT, which the user has accepted

	APISIX bool `json:"-"` // it has keys of APISIX; only checked for BumpAuto, if the data is not from Kubernetes
}

// Member describes a restored member of the new cluster.
type Member struct {
	Name     string   `json:"name"`
	ID       string   `json:"id"` // in hexadecimal, as etcd prints it
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"learner"`
	DataDir  string   `json:"dataDir"`
	WALDir   string   `json:"walDir,omitempty"` // "": in the data directory
	Size     int64    `json:"size"`             // of its db, in bytes; -1: not known yet
}

// Revision proves that no client sees a lower revision than before.
type Revision struct {
	revision.Proof
	Restored  int64 `json:"restored"`  // revision at which the new cluster starts
	Compacted int64 `json:"compacted"` // watches and reads of older revisions fail with "compacted"
}

// Space is the space that a restore needs on a file system.
type Space struct {
	Dir  string `json:"dir"`
	Need int64  `json:"need"` // in bytes, if blocks cannot be shared
	Free int64  `json:"free"`
}

// decision contains the settings that depend on the content of the snapshot.
type decision struct {
	kubernetes bool
	apisix     bool
	proof      revision.Proof
	mark       bool  // mark everything up to the restored revision as compacted
	compacted  int64 // compacted revision of the new cluster
	locked     bool  // the snapshot has the lock of an unfinished restore
	state      soundness.State
	oldMembers []schema.Member
	notes      []string
}

// restored returns the revision at which the new cluster starts.
func (d decision) restored() int64 { return d.proof.Snapshot + int64(d.proof.Bump) }

// kubernetesCheck reports whether API servers have written some of the data. (*snapshot.File).Kubernetes reads
// all records if necessary, (*snapshot.File).BeginsAsKubernetes only the first ones.
type kubernetesCheck func(*snapshot.File) (bool, error)

// decide is like choose, but returns an error if f must not be restored.
func (c *Config) decide(f *snapshot.File, now time.Time, kubernetes kubernetesCheck) (decision, error) {
	d, err := c.choose(f, now, kubernetes)
	if err != nil || c.KeepAlarms { // etcd serves no data until the user disarms the alarm CORRUPT
		return d, err
	}
	return d, d.state.Check(soundness.Restore)
}

// choose determines the revision and the compaction for the snapshot f (I5).
func (c *Config) choose(f *snapshot.File, now time.Time, kubernetes kubernetesCheck) (decision, error) {
	base, err := evidence.Of(f) // this also checks the buckets that the edits will empty
	if err != nil {
		return decision{}, err
	}

	d := decision{mark: c.MarkCompacted || c.Bump.Mode == BumpByData, compacted: base.Compacted(), notes: evidence.Notes(base, c.Seen)}
	if d.kubernetes, err = kubernetes(f); err != nil {
		return decision{}, err
	}
	if c.Bump.Mode == BumpAuto && !d.kubernetes {
		if d.apisix, err = hasAPISIX(f); err != nil {
			return decision{}, err
		}
	}

	facts, err := f.Facts()
	if err != nil {
		return decision{}, err
	}
	d.state = soundness.State{Name: c.Path, Alarms: facts.Alarms, Member: c.Member, AllowCorrupt: c.AllowCorrupt}
	d.oldMembers = facts.Members
	d.locked = facts.Auth.Lock
	if d.locked {
		d.notes = append(d.notes, schema.LockRemoved)
	}

	if facts.Loss != nil {
		d.notes = append(d.notes, facts.Loss.Warning())
		d.notes = append(d.notes, facts.Loss.Details()...)
	}
	if n := len(c.Cluster.Learners()); n > 1 && !notation.IsMinorBefore(c.TargetVersion, "3.6") {
		d.notes = append(d.notes, fmt.Sprintf("there are %d learners: etcd 3.6 and later do not start with more than one, unless every member has --max-learners=%d", n, n))
	}

	mode := c.Bump.Mode
	if mode == BumpByData && d.kubernetes {
		mode = BumpAuto
	}

	switch mode {
	case BumpAuto:
		d.proof, err = evidence.Auto(base, c.Seen, now)
	case BumpShort, BumpByData:
		d.proof, err = evidence.Short(base, c.Seen, now)
	default:
		d.proof, err = evidence.Fixed(base, c.Bump.By, c.Seen)
		if !d.kubernetes {
			err = hint.New(err, "let the program choose the bump: --bump-revision=short")
		}
	}
	if err != nil {
		return decision{}, err
	}

	if d.proof.Bump > 0 && !d.mark {
		return decision{}, hint.New(fmt.Errorf("%w: if the revision is raised, but not marked as compacted, old watches would wait forever for the missing revisions", ErrConfig),
			"add --mark-compacted")
	}
	if d.mark || c.Compact {
		d.compacted = d.restored()
	}
	return d, nil
}

// hasAPISIX reports whether f has keys below the default prefix of APISIX, which cannot watch from a revision of 16 digits.
func hasAPISIX(f *snapshot.File) (bool, error) {
	view, err := f.Keyspace()
	if err != nil {
		return false, err
	}
	return view.Any(context.Background(), func(kv schema.KeyValue) bool { return bytes.HasPrefix(kv.Key, []byte("/apisix/")) })
}

// describe returns a plan with everything that is known from the configuration alone.
func (c *Config) describe() *Plan {
	p := &Plan{
		Snapshot:  Snapshot{Path: c.Path, Size: -1},
		ClusterID: strconv.FormatUint(c.Cluster.ID, 16),
		Token:     c.Cluster.Token,
		Version:   c.TargetVersion,
		Compact:   c.Compact,
		Notes:     []string{},
	}
	for _, t := range c.Targets {
		m, _ := c.Cluster.Member(t.Member)
		p.Members = append(p.Members, plannedMember(m, t))
	}
	return p
}

func plannedMember(m membership.Member, t Target) Member {
	return Member{
		Name: m.Name, ID: strconv.FormatUint(m.ID, 16), PeerURLs: m.PeerURLs, Learner: m.Learner,
		DataDir: t.DataDir, WALDir: t.WALDir, Size: -1,
	}
}

// setDecision sets the fields that depend on the content of the snapshot f.
func (p *Plan) setDecision(f *snapshot.File, d decision) {
	p.Snapshot.Size = f.Size()
	p.Snapshot.Kubernetes = d.kubernetes
	p.Snapshot.APISIX = d.apisix
	p.Snapshot.Locked = d.locked
	p.Snapshot.Corrupt = d.state.Corrupt()
	p.Revision = Revision{Proof: d.proof, Restored: d.restored(), Compacted: d.compacted}
	p.Notes = append([]string{}, d.notes...)
	p.OldMembers = d.oldMembers
}
