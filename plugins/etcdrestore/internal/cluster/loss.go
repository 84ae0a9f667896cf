package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// compareLimit returns the time limit for the comparison of a snapshot's objects. The comparison is only information, and must
// not delay a restore.
func compareLimit(size int64) time.Duration {
	return 30*time.Second + time.Duration(size/(10<<20))*time.Second
}

// objectLoss describes how a restore would change the current objects.
type objectLoss struct {
	kubediff.RestoreSummary
	more string // command that shows the details

	byArchive bool // the current objects were read from an archive, not from etcd
}

// compareObjects compares the snapshot with etcd. If that fails and the snapshot is a point in time of an archive, it compares it
// with the newest state of the archive. It returns nil if nothing shows that there are objects.
func (r *plannedRestore) compareObjects(ctx context.Context) *objectLoss {
	if !r.hasObjects() {
		return nil
	}
	l, err := r.compareWithEtcd(ctx)
	if err != nil && !r.source.OnNode() && r.Plane.Verdict.State != topology.StateLost && r.cluster.Archives.Later(r.source.Input.Path) > 0 {
		l, err = r.compareWithArchive(ctx)
	}
	if err != nil {
		return &objectLoss{RestoreSummary: kubediff.RestoreSummary{Unknown: err.Error()}}
	}
	return l
}

// hasObjects reports whether the snapshot or the nodes show Kubernetes.
func (r *plannedRestore) hasObjects() bool {
	return r.Decision.Snapshot.Kubernetes != "" || !withoutKubernetes(r.Plane)
}

// servingMember returns the member with which to compare. It prefers the node that has the snapshot.
func (r *plannedRestore) servingMember() (chosen *topology.Node, err error) {
	if r.Plane.Verdict.State == topology.StateLost {
		return nil, errors.New("they are missing in etcd, and the API server may answer from its cache")
	}

	for i, n := range r.Plane.Nodes {
		usable := n.Voter() && n.State == topology.Serving && !n.Excluded && n.Report != nil
		hasFile := r.source.OnNode() && r.source.Node.Name() == n.Host
		if usable && (chosen == nil || hasFile) {
			chosen = &r.Plane.Nodes[i]
		}
	}

	if chosen == nil {
		return nil, errors.New("no etcd member is healthy")
	}
	return chosen, nil
}

func (r *plannedRestore) compareWithEtcd(ctx context.Context) (*objectLoss, error) {
	member, err := r.servingMember()
	if err != nil {
		return nil, err
	}
	return r.compareWithMember(ctx, member)
}

func (r *plannedRestore) compareWithMember(ctx context.Context, member *topology.Node) (*objectLoss, error) {
	limit := compareLimit(r.Decision.Snapshot.Size)
	ctx, cancel := withLimit(ctx, 2*limit) // the node needs time to send what it has found
	defer cancel()

	compare := r.compareLocal
	if r.source.OnNode() {
		compare = r.compareRemote
	}

	l, err := compare(ctx, member, limit)
	if err != nil {
		return nil, causeOr(ctx, err)
	}
	l.With = "etcd on " + member.Name
	return l, nil
}

func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("it took longer than %s", limit))
}

// compareLocal compares a snapshot on this machine.
func (r *plannedRestore) compareLocal(ctx context.Context, member *topology.Node, limit time.Duration) (l *objectLoss, err error) {
	err = withIndex(ctx, r.source.File.Again, func(index *kubeobject.Index) error {
		summary, err := kubediff.CompareKeys(ctx, index, func(ctx context.Context, q kubediff.Question) (kubediff.Answer, error) {
			return nodeapi.On(r.fleet.Named(member.Host)).Keys(ctx, nodeapi.KeysRequest{Question: q, Limit: limit})
		})
		if err == nil {
			l = &objectLoss{RestoreSummary: *summary, more: r.diffCommand(r.sourceName())}
		}
		return err
	})
	return l, err
}

// compareRemote lets the node with the snapshot compare it.
func (r *plannedRestore) compareRemote(ctx context.Context, member *topology.Node, limit time.Duration) (_ *objectLoss, err error) {
	l := &objectLoss{}
	request := nodeapi.ObjectsRequest{Path: r.source.Input.Path, Limit: limit}
	if member.Host != r.source.Node.Name() {
		request.Endpoints = member.Report.Etcd.ClientURLs
	}
	if r.source.Loan == nil {
		save, file := cli.Download(r.source.At)
		l.more = save.For(r.cluster) + " && " + r.diffCommand(file)
	}
	l.RestoreSummary, err = nodeapi.On(r.source.Node).Objects(ctx, request)
	return l, err
}

func (r *plannedRestore) compareWithArchive(ctx context.Context) (*objectLoss, error) {
	ctx, cancel := withLimit(ctx, compareLimit(r.Decision.Snapshot.Size))
	defer cancel()
	url, _ := archive.SplitMoment(r.cluster.Archives.Name(r.source.Input.Path))
	openNewest := func() (*snapshot.File, error) {
		path, err := r.cluster.Archives.File(ctx, url)
		if err != nil {
			return nil, err
		}
		return snapshot.OpenContext(ctx, path)
	}

	var changes kubediff.RestoreCounter
	err := withIndex(ctx, r.source.File.Again, func(index *kubeobject.Index) error {
		return withIndex(ctx, openNewest, func(newest *kubeobject.Index) error {
			return kubediff.Compare(ctx, index, newest, kubediff.Options{}, func(c kubediff.Change) error {
				changes.Add(c)
				return nil
			})
		})
	})

	l := &objectLoss{RestoreSummary: *changes.Summary(), byArchive: true, more: hint.Plugin("diff", r.sourceName(), url).For(r.cluster)}
	if err != nil {
		err = causeOr(ctx, err)
		if len(l.Resources) == 0 {
			return nil, err
		}
	}

	l.With = "the newest state in the archive"
	l.Unknown = notation.ErrorField(err)
	return l, nil
}

// causeOr returns why ctx has ended, or err if it has not ended.
func causeOr(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// withIndex opens a snapshot, and calls use with its index.
func withIndex(ctx context.Context, open func() (*snapshot.File, error), use func(*kubeobject.Index) error) error {
	f, err := open()
	if err != nil {
		return err
	}
	defer f.Close()
	index, _, err := kubeobject.IndexOf(ctx, f, kubeobject.Options{})
	if err != nil {
		return err
	}
	return use(index)
}

// sourceName returns the local snapshot as an argument. An archive on a node has its own name, so that the command gets
// the flags for that node.
func (r *plannedRestore) sourceName() string {
	if name := r.cluster.Archives.Name(r.source.Input.Path); notation.IsNodePath(name) {
		return name
	}
	return r.source.Input.Path
}

// diffCommand returns the commands that name the objects. Without a direct way to the API server, they need a second snapshot.
func (r *plannedRestore) diffCommand(file string) string {
	o := r.cluster
	diff := hint.Plugin("diff", file)
	if k := r.Plane.Kubernetes; k != nil && k.Through == "" {
		return diff.Switch("live").Via(o.Connection()).For(o)
	}
	now := "before-" + r.ID() + ".db"
	return hint.Plugin("save", now).For(o) + " && " + diff.With(now).For(o)
}
