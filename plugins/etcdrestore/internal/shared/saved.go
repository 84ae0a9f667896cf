package shared

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Sources of a snapshot.
const (
	FromLive    = "live"     // a serving member
	FromDataDir = "data-dir" // the data directory of a stopped member
)

// Tails returns the values of --tail.
func Tails() []string { return []string{string(salvage.TailInclude), string(salvage.TailCommitted)} }

// ReadStatus reads the status of a snapshot whose hash was already checked.
func ReadStatus(ctx context.Context, file string) (*snapshot.Status, error) {
	f, err := snapshot.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadStatus(ctx, snapshot.StatusOptions{})
}

// SavedReport is the output of node save -o json.
type SavedReport struct {
	TypeMeta
	Path       string `json:"path"`
	From       string `json:"from"` // live or data-dir
	Revision   int64  `json:"revision"`
	TotalKey   int    `json:"totalKey"`
	Size       int64  `json:"sizeBytes"` // of the database
	SHA256     string `json:"sha256"`    // of the database, stored at the end of the file
	Kubernetes bool   `json:"kubernetes"`

	Complete bool     `json:"complete"` // it contains every write that was acknowledged before
	Warnings []string `json:"warnings"` // for a live member: possible gaps, and problems of the cluster

	Endpoint      string `json:"endpoint,omitempty"` // of the live member
	ServerVersion string `json:"serverVersion,omitempty"`
	MemberID      string `json:"memberID"` // hexadecimal
	MemberName    string `json:"memberName"`
	ClusterID     string `json:"clusterID"` // hexadecimal

	Salvage *salvageReport `json:"salvage,omitempty"` // if From is data-dir
	File    *LentFile      `json:"file,omitempty"`    // for a workstation to download

	Program string `json:"-"` // name of the program for the user
	Managed bool   `json:"-"` // a distribution manages etcd, so its own command restores the snapshot
	NoEtcd  bool   `json:"-"` // etcd runs on other hosts, so this node cannot restore the snapshot
}

// Words returns the result as text for the user.
func (r SavedReport) Words() string {
	var p Page
	p.Line("Snapshot saved at %s", r.Path)
	from := "the live member at " + r.Endpoint
	if r.Salvage != nil {
		from = "the data directory " + r.Salvage.Dir + " of a member that is not running"
	}
	p.Fact("from", "%s", from)
	p.Fact("member", "%s", Joined(" ", r.MemberName, Parens(r.MemberID)))
	p.Fact("revision", "%d, %s, %s", r.Revision, Count(r.TotalKey, "key"), output.Size(r.Size))
	p.Fact("db sha256", "%s", r.SHA256)
	if !r.Kubernetes {
		p.Fact("note", "it has no Kubernetes keys")
	}
	if r.Salvage != nil {
		r.Salvage.Words(&p)
	}
	r.ManagedWords(&p)
	if r.NoEtcd && !r.Managed {
		p.Fact("restore", "from a workstation that can log in to the hosts of etcd, with a copy of the file")
		return p.String()
	}
	p.Line("next:")
	if r.Managed {
		p.Command(SafeCopy(r.Path))
	} else {
		p.Command(fmt.Sprintf("%s node plan %s", r.Program, output.Quote(r.Path)))
	}
	return p.String()
}

// ManagedWords adds a note if the distribution's own command has to restore the snapshot.
func (r SavedReport) ManagedWords(p *Page) {
	if r.Managed {
		p.Fact("restore", "with the distribution's own command, from a copy whose revision is raised")
	}
}

// SafeCopy returns the command that copies a snapshot for the restore command of a distribution.
func SafeCopy(file string) string {
	return "etcdctl-snapshot-x save safe.db --from " + output.Quote(file) + " --bump-revision=auto"
}

// salvageReport describes a salvaged snapshot.
type salvageReport struct {
	Dir      string `json:"dir"`
	Complete bool   `json:"complete"` // it contains every acknowledged write
	Voters   int    `json:"voters"`
	Given    int    `json:"given"` // number of compared voters
	Replayed uint64 `json:"entriesReplayed"`
	Unproven uint64 `json:"entriesUnproven"` // not known to be committed
	Tail     string `json:"tail"`            // include or committed: whether the unproven entries are included
	Lost     string `json:"lost,omitempty"`  // damaged part of the log
	Term     uint64 `json:"lastTerm"`        // of the last entry of the log
	Index    uint64 `json:"lastIndex"`
	V2Keys   bool   `json:"v2Keys,omitempty"` // the directory has keys of etcd's v2 API, which a snapshot cannot contain

	Notes []string `json:"notes"`
}

// NewSalvageReport returns the result of salvaging a directory.
func NewSalvageReport(dir string, r *salvage.Report) *salvageReport {
	s := &salvageReport{
		Dir: dir, Complete: r.Complete, V2Keys: r.V2Keys, Replayed: r.Replayed, Unproven: r.Unproven, Tail: string(r.Tail), Notes: jsonfield.List(r.Notes),
	}
	if len(r.Directories) > 0 {
		s.Term, s.Index = r.Directories[0].Term, r.Directories[0].LastIndex
	}
	if n := len(r.Configurations); n > 0 {
		s.Voters, s.Given = len(r.Configurations[n-1].Voters), r.Configurations[n-1].Given
	}
	if r.Lost != nil {
		s.Lost = fmt.Sprintf("the log after entry %d: %s, %s", r.Lost.After, r.Lost.At, r.Lost.Why)
	}
	return s
}

func (s *salvageReport) Words(p *Page) {
	switch {
	case s.Complete:
		p.Fact("complete", "yes: it has every acknowledged write, if the directory has not changed since the member stopped")
	case s.V2Keys && s.Given > s.Voters/2:
		p.Fact("complete", "NO: it has no keys of etcd's v2 API")
	default:
		p.Fact("complete", "NOT PROVEN: only %d of %d voters was compared, the other voters may have acknowledged more writes", s.Given, s.Voters)
	}
	text := fmt.Sprintf("%d entries beyond the database replayed", s.Replayed)
	if s.Unproven > 0 {
		text += fmt.Sprintf("; %d not known to be committed: %s", s.Unproven, map[string]string{"include": "included", "committed": "left out"}[s.Tail])
	}
	p.Fact("log", "%s", text)
	p.Fact("lost", "%s", s.Lost)
	for _, n := range s.Notes {
		p.Fact("note", "%s", n)
	}
}

// LentFile is a file for a workstation to download.
type LentFile struct {
	Path   string `json:"path"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"` // of the whole file
}
