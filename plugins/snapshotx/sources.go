package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// splitDataDir splits DIR,WAL-DIR. If value is an existing directory, a comma in it is part of its name.
func splitDataDir(value string) (dir, walDir string) {
	if info, err := os.Stat(value); err == nil && info.IsDir() {
		return value, ""
	}
	dir, walDir, _ = strings.Cut(value, ",")
	return dir, walDir
}

// readDataDir reads the highest revision from the data directory of a stopped member, given as DIR or
// DIR,WAL-DIR.
func readDataDir(ctx context.Context, value string) (evidence.Source, error) {
	dir, walDir := splitDataDir(value)
	s, err := evidence.FromDataDir(ctx, dir, walDir)
	switch {
	case errors.Is(err, snapshot.ErrCorrupt), errors.Is(err, snapshot.ErrNotSnapshot), // their own hints are for snapshot files
		errors.Is(err, datadir.ErrCorrupt), errors.Is(err, datadir.ErrIncomplete):
		err = output.WithHint(err, "copy it again from its source, or leave it out: the revision is then computed from the clock")
	case err == nil || errors.As(err, new(interface{ Hint() string })):
	case errors.Is(err, datadir.ErrNotDataDir):
		err = output.WithHint(err, "give the directory that was the old member's --data-dir; if it is lost, leave it out")
	}
	return s, err
}

// readNumbers parses the values of --seen-revision.
func readNumbers(values []string) ([]evidence.Source, error) {
	var sources []evidence.Source
	for _, text := range values {
		rev, err := strconv.ParseInt(text, 10, 64)
		if err != nil || rev <= 0 {
			return nil, exitcode.Usage(output.WithHint(fmt.Errorf("--seen-revision must be a positive number, got %q", text),
				"take it from a response header or a metric of the old cluster"))
		}
		sources = append(sources, evidence.Source{Kind: evidence.Number, Name: "--seen-revision", Proven: rev, Open: evidence.OpenTold})
	}
	return sources, nil
}

// later returns the last revision of an archive as a source, if the snapshot at path is an earlier state
// from that archive.
func (o *Options) later(path string) []evidence.Source {
	rev := o.Archives.Later(path)
	if rev == 0 {
		return nil
	}
	return []evidence.Source{{Kind: evidence.Number, Name: "the archive", Proven: rev, Open: evidence.OpenTold}}
}

// askMembers returns the status of the members at endpoints, in this order. It asks no other members.
func askMembers(ctx context.Context, conn Connection, streams Streams, endpoints []string) ([]etcdclient.MemberStatus, error) {
	conn.Endpoints = endpoints
	conn.DiscoverySRV = ""
	cfg, err := conn.Config(ctx, streams)
	if err != nil {
		return nil, err
	}

	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	members := client.Members(ctx)
	for i, m := range members {
		members[i].Err = inPlace(m.Endpoint, m.Err)
	}
	return members, nil
}

// inPlace changes a hint to add --endpoints. The endpoint is an argument or the value of another flag, which
// another one has to replace.
func inPlace(endpoint string, err error) error {
	var advised interface{ Advice() (what, flags string) }
	if !errors.As(err, &advised) {
		return err
	}
	what, flags := advised.Advice()
	flags, found := strings.CutPrefix(flags, "--endpoints ")
	if !found {
		return err
	}
	return output.WithHint(err, "%s, in place of %s: %s", what, endpoint, flags)
}

// memberSource returns the revision in the status of a live member. Entries that are committed but not
// applied yet by this member are included in Ahead, because clients may have read them from other members.
func memberSource(m etcdclient.MemberStatus) evidence.Source {
	s := evidence.Source{
		Kind: evidence.Member, Name: m.Endpoint, Proven: m.Revision, Open: evidence.OpenRunning,
		ConsistentIndex: m.AppliedIndex, MemberID: m.MemberID, ClusterID: m.ClusterID,
	}
	if m.RaftIndex > m.AppliedIndex {
		s.Ahead = int64(min(m.RaftIndex-m.AppliedIndex, math.MaxInt64))
	}
	return s
}
