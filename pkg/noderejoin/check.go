package noderejoin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/internal/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/internal/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/node"
)

// Check returns an error if the rejoin would fail after it has removed the old member, which cannot be undone. Call it
// between [Make] and [Run]. It stops nothing, and may add notes to the plan. It listens on etcd's free ports for a
// moment.
func (p *Plan) Check(ctx context.Context, facts *node.Facts, host kubeadm.Node) error {
	cfg, err := facts.EtcdClient(host)
	if err != nil {
		return err
	}
	members, peers, err := cluster{config: cfg, plan: p}.peers(ctx)
	if err != nil {
		return err
	}
	e := &facts.Etcd
	if err := cmp.Or(p.checkManifest(e), checkServerCertificate(facts, host), checkVersion(e, peers), p.checkLearners(e, members), p.checkSpace(host, peers)); err != nil {
		return err
	}
	for _, m := range members {
		if _, own := p.own([]etcdclient.Member{m}); !own && !m.Learner && !slices.ContainsFunc(peers, func(other peer) bool { return other.ID == m.ID }) {
			p.Notes = append(p.Notes, fmt.Sprintf("member %s does not answer. Older versions of etcd add no member then, and the rejoin would fail after it has removed the old one: start that member first, or remove it",
				cmp.Or(m.Name, jsonfield.ID(m.ID))))
		}
	}
	if err := checkOutbound(ctx, e, host, peers); err != nil {
		return err
	}
	if facts.Data.Running || facts.Live.Err == nil { // the old etcd has the ports, so the run checks them when it has stopped
		return nil
	}
	_, known := p.own(members)
	if err := checkPorts(ctx, e, known); !errors.Is(err, errEtcdListens) {
		return err
	}
	return nil
}

// peer is another voter that answers.
type peer struct {
	etcdclient.Member
	status etcdclient.MemberStatus
}

// peers returns all members, and the other voters that answer.
func (c cluster) peers(ctx context.Context) (members []etcdclient.Member, peers []peer, err error) {
	err = c.ask(ctx, func(ctx context.Context, client *etcdclient.Client, s etcdclient.MemberStatus) (err error) {
		members, err = client.MemberList(ctx, s.Endpoint)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	own, _ := c.plan.own(members)
	cfg := c.config
	cfg.Endpoints = slices.Clone(c.plan.Endpoints) // the addresses in the member list may not be reachable from here
	for _, m := range members {
		if m.ID != own.ID && len(m.ClientURLs) > 0 && !slices.Contains(cfg.Endpoints, m.ClientURLs[0]) {
			cfg.Endpoints = append(cfg.Endpoints, m.ClientURLs[0])
		}
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	statuses := client.Members(ctx)
	for _, m := range members {
		at := slices.IndexFunc(statuses, func(s etcdclient.MemberStatus) bool {
			return s.Err == nil && s.MemberID == m.ID && jsonfield.ID(s.ClusterID) == c.plan.ClusterID
		})
		if at >= 0 && m.ID != own.ID && !m.Learner {
			peers = append(peers, peer{m, statuses[at]})
		}
	}
	return members, peers, ctx.Err()
}

// checkManifest tries the changes of etcd's manifest in memory.
func (p *Plan) checkManifest(e *node.Etcd) error {
	if !e.Runner().HasManifest() {
		return nil
	}
	edited, err := e.File.Manifest.Apply(p.Node.Edits...)
	for _, f := range joinFlags(p.Node.Member + "=" + p.PeerURLs[0]) {
		if err == nil {
			edited, err = edited.SetEtcdFlag(f.Name, f.Value, f.After)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %s cannot be changed: %w", ErrNode, e.File.Path, err)
	}
	return nil
}

// checkServerCertificate returns an error if the certificate that etcd shows to its clients is not valid.
func checkServerCertificate(facts *node.Facts, host kubeadm.Node) error {
	used := flagFile(&facts.Etcd, host, "cert-file")
	for _, c := range facts.Certificates {
		if c.Cert == used && c.Bad != nil {
			return fmt.Errorf("%w: %w", ErrNode, c.Bad)
		}
	}
	return nil
}

// flagFile returns the path of the file in a flag of etcd, or "" if the flag is not set or the file is not on the node.
func flagFile(e *node.Etcd, host kubeadm.Node, name string) string {
	flag, err := e.Flags.Get(name)
	if err != nil || flag.Value == "" {
		return ""
	}
	path, err := e.File.Manifest.HostPath(e.Container, flag.Value)
	if err != nil {
		return ""
	}
	return host.Path(path)
}

// checkVersion returns an error if all other members have a later minor version. The cluster has their version as soon
// as the old member is removed, and then refuses an older etcd.
func checkVersion(e *node.Etcd, peers []peer) error {
	if e.Version == nil || len(peers) == 0 {
		return nil
	}
	for _, other := range peers {
		if v, err := semver.NewVersion(other.status.Version); err != nil || v.Major != e.Version.Major || v.Minor <= e.Version.Minor {
			return nil //nolint:nilerr // an unknown version is no reason to refuse
		}
	}
	return hint.New(fmt.Errorf("%w: its etcd has version %s, and cannot join members with version %s", ErrNode, e.Version, peers[0].status.Version),
		"give it the version of the other members, in %s", hint.Path(e.File.Path))
}

// checkLearners returns an error if the cluster has no room for another learner. It assumes that all members have the
// same limit as this node.
func (p *Plan) checkLearners(e *node.Etcd, members []etcdclient.Member) error {
	limit := 1
	for _, name := range []string{"experimental-max-learners", "max-learners"} {
		flag, _ := e.Flags.Get(name) // an unknown value is empty
		if n, err := strconv.Atoi(flag.Value); err == nil {
			limit = n
		}
	}
	own, _ := p.own(members)
	others := slices.DeleteFunc(slices.Clone(members), func(m etcdclient.Member) bool { return !m.Learner || m.ID == own.ID })
	if len(others) == 0 || len(others) < limit {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the cluster accepts no further learner, because it already has one at %s", ErrNode, strings.Join(others[0].PeerURLs, ",")),
		"wait until that member has joined, or remove it on another node: crictl exec $(crictl ps -q --name '^etcd$') %s", kubeadm.Etcdctl("member remove "+jsonfield.ID(others[0].ID)))
}

// logSpace is the space for the two log files that etcd allocates at its start, in bytes.
const logSpace = 128_000_000

// checkSpace returns an error if the disk has no room for a copy of the cluster's database.
func (p *Plan) checkSpace(host kubeadm.Node, peers []peer) error {
	var need int64
	for _, other := range peers {
		if other.status.IsLeader() { // it sends its file
			need = other.status.DBSize
		}
	}
	if p.wal() == "" {
		need += logSpace
	}
	dir := host.Path(p.DataDir())
	for !noderun.IsThere(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	if free, _, err := durable.Space(dir); err == nil && free < need {
		return hint.New(fmt.Errorf("%w: the copy of the data needs %d bytes in %s, and %d are free", ErrNode, need, dir, free),
			"the old data is kept, so free some space there: df -h %s", hint.Path(dir))
	}
	return nil
}
