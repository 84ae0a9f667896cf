package nodeserver

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

func (s Server) keys(ctx context.Context, r nodeapi.KeysRequest) ([]byte, error) {
	answer, err := s.askEtcd(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	return answer.Pack()
}

func (s Server) objects(ctx context.Context, r nodeapi.ObjectsRequest) (*kubediff.RestoreSummary, error) {
	file, err := snapshot.OpenContext(ctx, s.Locate(r.Path))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	index, _, err := kubeobject.IndexOf(ctx, file, kubeobject.Options{})
	if err != nil {
		return nil, err
	}
	return kubediff.CompareKeys(ctx, index, func(ctx context.Context, q kubediff.Question) (kubediff.Answer, error) {
		return s.askEtcd(ctx, nodeapi.KeysRequest{Question: q, Limit: r.Limit}, r.Endpoints)
	})
}

// askEtcd compares keys with the member at the endpoints, or with the node's own one.
func (s Server) askEtcd(ctx context.Context, r nodeapi.KeysRequest, endpoints []string) (a kubediff.Answer, err error) {
	s.RootFS = "" // a confined helper pod only needs it for the user's files
	facts, err := s.Look(ctx)
	if err != nil {
		return a, err
	}

	config, err := facts.EtcdClient(s.Node())
	if err != nil {
		return a, err
	}
	if len(endpoints) > 0 {
		config.Endpoints = endpoints
	}

	client, err := etcdclient.Dial(ctx, config)
	if err != nil {
		return a, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeoutCause(ctx, r.Limit, fmt.Errorf("it took longer than %s", r.Limit))
	defer cancel()
	return kubediff.Etcd{Client: client, Endpoint: config.Endpoints[0]}.Answer(ctx, r.Question), nil
}

func (s Server) nodesBefore(ctx context.Context, id string) (contents.NodeStates, error) {
	runs, err := journal.List(s.StateDir)
	if err != nil {
		return nil, err
	}
	for _, run := range runs {
		if plan, err := noderestore.Decode(run.Plan); err == nil && plan.Decision.ID == id && run.State.Committed {
			return plan.NodesBefore(ctx, s.Locate)
		}
	}
	return nil, fmt.Errorf("%w: %s", journal.ErrNoRun, id)
}
