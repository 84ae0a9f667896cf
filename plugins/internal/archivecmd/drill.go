package archivecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/drill"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// The help of archive drill.
const (
	DrillSummary = "Test whether the archive can be restored"
	DrillHelp    = `Restores the latest state, a point in time or a snapshot FILE into a temporary
etcd, compares the hash of all data, and cleans up. That etcd only accepts local
connections, and no cluster is changed. TMPDIR needs twice the database size.

The test needs no password. It fails if a restore would turn authentication off
although the cluster had it on.`
)

// Drill contains the flags of archive drill.
type Drill struct {
	Etcd string
}

// AddFlags adds the flags to fs.
func (d *Drill) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&d.Etcd, "etcd", "", "etcd `PROGRAM` for the test, of the cluster's version (default: etcd in PATH)")
}

// Run restores the snapshot, serves the data, compares it, and removes everything.
func (d *Drill) Run(ctx context.Context, access *Access, in *snapshot.Input, progress restore.Progress) (Drilled, error) {
	proven, err := drill.Run(ctx, drill.Config{Snapshot: in, Etcd: d.Etcd, Progress: progress})
	if err != nil {
		return Drilled{}, err
	}

	result := Drilled{
		Snapshot: access.Name(in.Path), Revision: proven.Revision, Keys: proven.Keys, HashKV: fmt.Sprintf("%08x", proven.HashKV),
		Version: proven.Version, Restored: proven.Restored.Seconds(), Started: proven.Started.Seconds(),
		Authentication: proven.Auth, Kubernetes: proven.Kubernetes,
	}
	if past := access.Past(in.Path); past != nil && past.Users.AuthLost {
		result.Authentication = drill.AuthLost
	}
	return result, nil
}

// Drilled is the result of a restore test.
type Drilled struct {
	Snapshot string  `json:"snapshot"` // snapshot or point in time that was restored
	Revision int64   `json:"revision"`
	Keys     int64   `json:"keys"`
	HashKV   string  `json:"hashKV"` // hash of all records, the same in the archive and the restored etcd
	Version  string  `json:"etcdVersion"`
	Restored float64 `json:"restoredSeconds"` // duration of the restore
	Started  float64 `json:"startedSeconds"`  // time until etcd served the data

	Authentication drill.Auth `json:"authentication"` // after a restore: on, off, or lost (off, although the cluster had it on)

	Kubernetes bool `json:"-"` // the data is from Kubernetes
}

// Record stores the time of the test in the archive, for its status and its metrics. It does nothing for a snapshot file.
// A state that has lost its authentication does not count.
func (d Drilled) Record(ctx context.Context, access *Access, errOut io.Writer) {
	url, _, isArchive := access.Named(d.Snapshot)
	if !isArchive || d.Err() != nil {
		return
	}

	place, err := access.Open(ctx, url)
	if err == nil {
		err = place.NoteDrill(ctx, time.Now())
	}
	if err != nil {
		fmt.Fprintf(errOut, "the archive has no record of this restore test, so its status and metrics will not show it: %v\n", err)
	}
}

// Err returns drill.ErrAuthLost if the state has lost its authentication, and nil if the test has passed.
func (d Drilled) Err() error {
	if d.Authentication != drill.AuthLost {
		return nil
	}
	return output.WithHint(drill.ErrAuthLost, "take a new snapshot while authentication is on, and test that. An archiver needs a login with the role root for it")
}

// Describe returns the result as text for the user. secrets is the result of decrypting Kubernetes' Secrets, or "".
func (d Drilled) Describe(secrets string) string {
	var p output.Page
	p.Fact("Source:", "%s, restored in %s", d.Snapshot, roundSeconds(d.Restored))
	p.Fact("Server:", "etcd %s, ready after %s", d.Version, roundSeconds(d.Started))
	p.Fact("Data:", "all keys (%d) at revision %d match the backup (hash %s)", d.Keys, d.Revision, d.HashKV)
	p.Fact("Secrets:", "%s", secrets)

	verdict := "The data of this revision can be restored."
	switch {
	case d.Authentication == drill.AuthLost:
		p.Fact("Users:", "AUTHENTICATION IS LOST: after a restore, every client could read and change all keys")
		verdict = "Only the keys of this revision can be restored."
	case d.Authentication == drill.AuthOn:
		p.Fact("Users:", "authentication stays on after a restore; no password was tested")
	case !d.Kubernetes: // its etcd relies on client certificates
		p.Fact("Users:", "authentication is off in this backup")
	}

	p.Line("%s All files of this test were removed.", verdict)
	if d.Kubernetes {
		p.Line("Other revisions, the nodes and the CAs were not tested.")
	} else {
		p.Line("Other revisions were not tested.")
	}
	return p.String()
}

func roundSeconds(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(10 * time.Millisecond)
}
