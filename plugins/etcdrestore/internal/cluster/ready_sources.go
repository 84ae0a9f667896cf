package cluster

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/ready"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
)

// readySources implements ready.Sources with the functions that run and rebuild use for their arguments.
type readySources struct {
	*ReadyOptions
	onNodes *cli.NodeArchives
}

func (s readySources) IsArchive(url string) bool {
	_, _, archived := s.Archives.Named(url)
	return archived
}

func (s readySources) Attach(ctx context.Context, plane *topology.ControlPlane, name string) (string, error) {
	s.onNodes.Plane = plane
	return s.onNodes.Attach(ctx, name)
}

func (s readySources) CheckChoice(ctx context.Context, plane *topology.ControlPlane) error {
	s.onNodes.Plane = plane
	return s.onNodes.CheckChoice(ctx)
}

func (s readySources) Fetch(ctx context.Context, name string) (ready.Stored, error) {
	return fetchBackup(ctx, &s.Archives, name)
}

func (s readySources) FetchCopy(ctx context.Context, from, to string) (ready.Stored, error) {
	return fetchBackup(ctx, s.Archives.ForDestination(from, to), to)
}

func fetchBackup(ctx context.Context, archives *archivecmd.Access, name string) (s ready.Stored, err error) {
	if _, _, archived := archives.Named(name); !archived {
		return ready.Stored{Path: name}, nil
	}

	s.Settings = archives.Settings(name)
	place, err := archives.Open(ctx, name)
	if err != nil {
		return s, err
	}
	s.Encrypted = place.Key.Encrypts() || place.NeedsKey(ctx)

	if s.Path, err = archives.File(ctx, name); err != nil {
		return s, err
	}
	s.State = &archives.Past(s.Path).State
	s.Drilled, s.DrillErr = place.LastDrill(ctx)

	if all, _ := place.PKIs(ctx); len(all) > 0 { // the preparation "authorities" reports an error
		s.LastPKI = all[len(all)-1].Digest
	}
	return s, nil
}

func (s readySources) PKI(ctx context.Context, path string) (ready.PKI, error) {
	kept, err := s.storedPKI(ctx, path)
	if errors.Is(err, archivecmd.ErrNoPKI) {
		return ready.PKI{}, nil
	} else if err != nil {
		return ready.PKI{}, err
	}
	dir, err := s.Archives.Unpack(kept.Files, "the backup of keep-pki")
	return ready.PKI{PKI: archive.PKI{Time: kept.Time, Digest: kept.Digest}, Dir: dir}, err
}

func (s readySources) storedPKI(ctx context.Context, path string) (*archivecmd.PKI, error) {
	if s.Request.PKI != "" {
		return s.Archives.PKI(ctx, s.Request.PKI)
	}
	return s.Archives.PKIFor(ctx, path)
}

// holdersTimeout limits the request for the key of the archivers.
const holdersTimeout = 5 * time.Second

func (s readySources) Holders(ctx context.Context) ([]string, error) {
	config, err := s.RESTConfig()
	if err != nil {
		return nil, err
	}
	cluster, err := archivepods.Connect(config)
	if err != nil {
		return nil, err
	}

	if set := s.StatefulSet.Set(); set != nil {
		cluster = cluster.InDeployment(set.Namespace, set.Archiver().Name())
	}

	ctx, cancel := context.WithTimeout(ctx, holdersTimeout)
	defer cancel()
	data, err := cluster.Data(ctx)
	if err != nil {
		return nil, err
	}
	if data[archivepods.KeyName] == nil {
		return nil, nil
	}

	key, err := archive.ParseKey(bytes.NewReader(data[archivepods.KeyName]))
	return key.Holders(), err
}

func (s readySources) Plan(ctx context.Context, f *fleet.Fleet, request clusterrestore.Request) (*clusterrestore.Plan, error) {
	r, err := targetOf(s.ClusterOptions).plan(ctx, f, request)
	if err != nil {
		return nil, err
	}
	if request.Downgrade {
		return nil, nil
	}
	return r.report().plan, r.check(ctx, false)
}
