package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// eventsMembers is a name in Effect.Changes.
const eventsMembers = "the member list of the etcd for events"

// planEvents replaces the node's member of the etcd for events by a new one, which copies the data. It changes no flag,
// because the beginning of a WAL tells etcd which member it is. After an interruption, the member has no vote or does not start,
// so the diagnosis has this action again.
func planEvents(ctx context.Context, n *Node, _ decision.ReplaceEvents) (*Plan, error) {
	e := n.Events
	if e == nil {
		return nil, errors.New("the node has no etcd for events")
	}
	cluster, err := n.eventsCluster(ctx)
	if err != nil {
		return nil, err
	}

	promote := func(ctx context.Context) error {
		return await(ctx, func(ctx context.Context) error { return cluster.Ask(ctx, noderun.Promote) })
	}
	if e.Link.Learner && e.Link.ClusterID == cluster.ID {
		do := func(ctx context.Context, _ string) error { return promote(ctx) }
		return &Plan{Does: "give its member of the etcd for events a vote", Effect: changing(eventsMembers), Do: do}, nil
	}

	dir, err := n.eventsDir(ctx)
	if err != nil {
		return nil, err
	}
	p, err := n.planEventsStart(ctx)
	if err != nil {
		return nil, err
	}

	start := p.Do
	p.Does = "replace its member of the etcd for events, and " + p.Does
	p.Lines = []string{"the new member copies the events from the other members; old files stay in " + dir + "/member-aside-TIME"}
	p.Effect = p.with(eventsMembers, dir)
	p.Do = func(ctx context.Context, keep string) error {
		if err := n.stopEvents(ctx); err != nil {
			return err
		}
		if err := addEventsMember(ctx, cluster, dir); err != nil {
			return err
		}
		return start(ctx, keep)
	}
	return p.then(promote), nil
}

// eventsCluster returns the cluster of the node's etcd for events. It returns an error unless its other members have a quorum.
func (n *Node) eventsCluster(ctx context.Context) (noderun.ServingCluster, error) {
	e := n.Events
	cfg := e.Client(&n.Manifests, n.Host)
	cluster := noderun.ServingCluster{Config: cfg, Endpoints: n.eventsEndpoints(), PeerURLs: e.PeerURLs}
	if len(cluster.Endpoints) == 0 {
		return cluster, errors.New("the etcd for events has no other member")
	}

	isPeer := func(m etcdclient.Member) bool { return schema.SharesURL(m.PeerURLs, initialPeers(e)) }
	err := cluster.Ask(ctx, func(_ context.Context, v noderun.ClusterView) error {
		cluster.ID = notation.IDField(v.Via.ClusterID)
		switch {
		case n.ClusterID == "" || cluster.ID == n.ClusterID:
			return fmt.Errorf("%s may belong to the main etcd", v.Via.Endpoint)
		case v.Own == nil && !slices.ContainsFunc(v.Members, isPeer):
			return fmt.Errorf("%s has none of the members in this node's --initial-cluster", v.Via.Endpoint)
		case v.Own != nil && v.Own.ID == v.Via.MemberID:
			return errors.New("this member of the etcd for events serves")
		}
		return nil
	})
	return cluster, err
}

// eventsEndpoints returns the client URLs that the other members of the etcd for events may have: those in the flags of the API
// server, and the hosts of its peers with its own port.
func (n *Node) eventsEndpoints() (urls []string) {
	e := n.Events
	for _, link := range n.Links {
		if link.Resource != "" {
			urls = append(urls, link.URL)
		}
	}

	for _, raw := range initialPeers(e) {
		peer, err := url.Parse(raw)
		if err != nil || len(e.ClientURLs) == 0 {
			continue
		}
		if own, err := url.Parse(e.ClientURLs[0]); err == nil {
			own.Host = net.JoinHostPort(peer.Hostname(), own.Port())
			urls = append(urls, own.String())
		}
	}

	own := slices.Concat(e.ClientURLs, e.ListenClientURLs)
	urls = slices.DeleteFunc(urls, func(raw string) bool { return slices.Contains(own, raw) })
	return slices.Compact(slices.Sorted(slices.Values(urls)))
}

// initialPeers returns the URLs in an etcd's --initial-cluster.
func initialPeers(e *node.Events) (urls []string) {
	for entry := range strings.SplitSeq(e.InitialCluster, ",") {
		if _, raw, found := strings.Cut(entry, "="); found {
			urls = append(urls, strings.TrimSpace(raw))
		}
	}
	return urls
}

// eventsDir returns the data directory of the etcd for events. It returns an error unless the member may be replaced there.
func (n *Node) eventsDir(ctx context.Context) (string, error) {
	e := n.Events
	switch {
	case e.StorageErr != nil:
		return "", e.StorageErr
	case e.Storage.WAL != nil:
		return "", errors.New("one rename cannot move the data of the etcd for events, because of --wal-dir")
	case e.ForceNewCluster:
		return "", errors.New("the etcd for events has --force-new-cluster")
	case e.Link.ClusterID != "" && e.Link.Error == "":
		return "", errors.New("this member of the etcd for events serves")
	}

	dir := e.Storage.Data.HostPath()
	switch {
	case dir == n.Report.Data.Path:
		return "", fmt.Errorf("%s is the data directory of the main etcd", dir)
	case disk.IsHidden(n.Host.Path(dir)), len(disk.MissingMounts(ctx, n.Host.Root, dir)) > 0:
		return "", fmt.Errorf("%s is not mounted", dir)
	}
	return n.Host.Path(dir), nil
}

// planEventsStart returns the plan that starts the etcd for events with its new files.
func (n *Node) planEventsStart(ctx context.Context) (*Plan, error) {
	if unit := n.Events.Unit; unit != "" {
		return n.planUnit(ctx, unit)
	}
	restart := func(ctx context.Context, _ string) error {
		return n.replacePod(ctx, nodesetup.EventsComponent, stopGrace)
	}
	return &Plan{Does: "restart its pod", Effect: n.touching(nodesetup.EventsComponent), Do: restart}, nil
}

// stopEvents stops the unit of the etcd for events. A pod is left alone, because the kubelet would start it immediately.
func (n *Node) stopEvents(ctx context.Context) error {
	if unit := n.Events.Unit; unit != "" {
		return (&service.Systemd{Name: unit}).Stop(ctx, stopGrace)
	}
	return nil
}

// addEventsMember replaces the node's member by a learner, and prepares a data directory for that learner.
func addEventsMember(ctx context.Context, cluster noderun.ServingCluster, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	var learner datadir.Metadata
	err := cluster.Retry(ctx, func(ctx context.Context, v noderun.ClusterView) (err error) {
		learner.ClusterID = v.Via.ClusterID
		learner.MemberID, err = v.AddLearner(ctx)
		return err
	})
	if err != nil {
		return err
	}

	fresh := filepath.Join(dir, ".etcd-restore-member.part")
	if err := writeJoiningMember(fresh, learner); err != nil {
		return err
	}

	var files durable.FS
	member := filepath.Join(dir, "member")
	if noderun.IsThere(member) {
		if err := files.Rename(member, member+"-aside-"+notation.Stamp(time.Now())); err != nil {
			return err
		}
	}
	return files.Rename(fresh, member)
}

// writeJoiningMember creates a directory like etcd's "member", with the beginning of a WAL. It has the owner of its parent.
func writeJoiningMember(member string, m datadir.Metadata) error {
	log, err := datadir.EncodeJoiningWAL(m)
	if err != nil {
		return err
	}

	var files durable.FS
	dir := filepath.Dir(member)
	if err := files.Mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if files.Owner, err = durable.OwnerOf(dir); err != nil {
		return err
	}
	if err := files.RemoveAll(member); err != nil { // of an interrupted action
		return err
	}

	wal := filepath.Join(member, "wal")
	for _, path := range []string{member, wal} {
		if err := files.Mkdir(path); err != nil {
			return err
		}
	}
	if err := files.WriteFile(filepath.Join(wal, datadir.WALName(0, 0)), log); err != nil {
		return err
	}
	return files.SyncTree(member)
}
