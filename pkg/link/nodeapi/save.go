package nodeapi

import (
	"context"
	"fmt"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// SaveRequest lets a node make a snapshot for a workstation.
type SaveRequest struct {
	Name          string // of the copy on the node, for Drop
	From          string // FromLive or FromDataDir; "" with OldDataOf
	Path          string // data directory or snapshot on the node, instead of the member's data
	OldDataOf     string // name of a run whose old data is saved
	Tail          string // for a salvage: include or committed; "" needs a complete log
	Base          string // for a salvage: path of a snapshot on the node that replaces or completes a damaged database
	AllowPartial  bool   // for a salvage: accept a damaged log
	AllowDataLoss bool   // for a salvage: accept a database that cannot be repaired completely
}

// Save makes a snapshot, which stays on the node until Drop. The node prints its warnings to warnings, which may be nil.
func (c Client) Save(ctx context.Context, r SaveRequest, warnings io.Writer) (Saved, error) {
	args := command("save", "--progress", "none").json().flag("lend", r.Name).flag("source", r.From).flag("old-data-of", r.OldDataOf)
	args = args.flag("tail", r.Tail).flag("base", r.Base).when(r.AllowPartial, "allow-partial").when(r.AllowDataLoss, "allow-data-loss")
	if r.Path != "" {
		args = args.flag("snapshot", r.Path).root(c.node)
	}

	saved, err := invoke[Saved](ctx, c, invocation{args: args, stderr: warnings, timeout: workTimeout, repeat: replayOrRestart})
	if err != nil {
		return saved, err
	}

	lacksSalvage := r.OldDataOf != "" && saved.Salvage == nil
	if saved.File == nil || lacksSalvage {
		return saved, fmt.Errorf("%s: invalid report about the saved snapshot: %w", c.node.Name(), transport.ErrProgram)
	}
	return saved, nil
}

// DropRequest has the name in a SaveRequest.
type DropRequest struct{ Name string }

// Drop removes a snapshot that Save has made.
func (c Client) Drop(ctx context.Context, name string) error {
	return c.do(ctx, request{name: "drop", input: DropRequest{name}, timeout: Timeout})
}

// Sources of a snapshot.
const (
	FromLive    = "live"     // a serving member
	FromDataDir = "data-dir" // the data directory of a stopped member
)

// Saved describes a snapshot that a node has made.
type Saved struct {
	Path       string `json:"path"`
	From       string `json:"from"` // live, data-dir or file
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

	Salvage *Salvage  `json:"salvage,omitempty"` // if From is data-dir
	File    *LentFile `json:"file,omitempty"`    // for a workstation to download
}

// Salvage describes a salvaged snapshot.
type Salvage struct {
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
	V2Keys   bool   `json:"v2Keys,omitempty"` // the directory has or may have keys of etcd's v2 API, which a snapshot cannot contain
	Named    bool   `json:"named,omitempty"`  // the user has named the directory, so it may be an old copy
	Doubt    string `json:"doubt,omitempty"`  // why the directory may not have the member's current data

	Settled bool `json:"settled,omitempty"` // the WAL is whole, and no change of the voters at its end needs further WALs

	Notes []string `json:"notes"`

	Damage string       `json:"damage,omitempty"` // of a database that was repaired
	Loss   *schema.Loss `json:"loss,omitempty"`   // of a partial result
}

// NewSalvage returns the result of salvaging a directory.
func NewSalvage(dir string, r *salvage.Report) *Salvage {
	s := &Salvage{
		Dir: dir, Complete: r.Complete, Doubt: r.Doubt, V2Keys: r.V2Keys, Replayed: r.Replayed, Unproven: r.Unproven, Tail: string(r.Tail), Notes: notation.ListField(r.Notes),
	}

	if len(r.Directories) > 0 {
		s.Term = r.Directories[0].Term
		s.Index = r.Directories[0].LastIndex
	}
	if n := len(r.Configurations); n > 0 {
		last := r.Configurations[n-1]
		s.Voters = len(last.Voters)
		s.Given = last.Given
		s.Settled = r.Majority || n == 1 && last.Given > 0
	}

	if r.Repair != nil {
		s.Damage = r.Repair.Damage
	}
	if r.Loss != nil {
		s.Loss = r.Loss.Short()
	}
	if r.Lost != nil {
		s.Lost = fmt.Sprintf("the WAL after entry %d: %s, %s", r.Lost.After, r.Lost.At, r.Lost.Why)
	}
	return s
}

// LentFile is a file for a workstation to download.
type LentFile struct {
	Path   string `json:"path"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"` // of the whole file
}
