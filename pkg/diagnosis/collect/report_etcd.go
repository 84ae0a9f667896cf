package collect

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

func etcdOf(e node.Etcd) topology.Etcd {
	if e.Err != nil {
		return topology.Etcd{
			Error:            e.Err.Error(),
			Reason:           reason.Of(e.Err),
			RunBy:            e.RunBy,
			ForceNewCluster:  e.ForceNewCluster,
			PeerURLs:         []string{},
			ClientURLs:       []string{},
			ListenPeerURLs:   []string{},
			ListenClientURLs: []string{},
		}
	}

	s := topology.Etcd{
		RunBy:            e.RunBy,
		Unit:             e.Unit,
		Ended:            e.Ended,
		Image:            e.Container.Image,
		Name:             e.Name,
		PeerURLs:         notation.ListField(e.PeerURLs),
		ClientURLs:       notation.ListField(e.ClientURLs),
		ListenPeerURLs:   notation.ListField(e.ListenPeerURLs),
		ListenClientURLs: notation.ListField(e.ListenClientURLs),
		InitialCluster:   e.InitialCluster,
		Quota:            e.Quota,
		FlagsError:       notation.ErrorField(e.FlagsErr),
		Client:           e.Etcdctl,
		FromProcess:      e.FromProcess,
		Untagged:         e.Untagged,
		DataVersion:      e.DataVersion,
		ForceNewCluster:  e.ForceNewCluster,
	}

	if e.Version != nil {
		s.Version = e.Version.String()
	}
	if errors.Is(e.StorageErr, staticpod.ErrNotOnHost) {
		s.StorageError = e.StorageErr.Error()
	}
	if n := len(e.Files); n > 0 && !e.Runner().InPod() {
		s.Client = map[string]string{"cacert": e.Files[n-1].CA, "cert": e.Files[n-1].Cert, "key": e.Files[n-1].Key}
	}
	return s
}

func healthOf(f *node.Facts) topology.Health {
	l := f.Live
	h := topology.Health{
		Endpoint:      l.Endpoint,
		Error:         notation.ErrorField(l.Err),
		Reason:        reason.OfRequest(l.Err),
		Serves:        Serves(l),
		Version:       l.Status.Version,
		Revision:      l.Status.Revision,
		DBInUse:       l.Status.DBSizeInUse,
		Leader:        notation.IDField(l.Status.Leader),
		IsLeader:      l.Err == nil && l.Status.IsLeader(),
		Learner:       l.Status.Learner,
		Term:          l.Status.Term,
		Alarms:        notation.ListField(l.Status.Alarms),
		Emptied:       l.Emptied,
		OtherCA:       l.OtherCA,
		ReadError:     notation.ErrorField(l.ReadErr),
		SyncSeconds:   f.Load.Sync.Seconds(),
		WaitingWrites: f.Load.Waiting,
		Stalled:       f.Load.Stalled,
		RaftIndex:     l.Status.RaftIndex,

		QuorumRevision: l.QuorumRevision,
	}
	if l.Anew {
		h.Began = notation.TimeField(f.Data.Began)
	}
	return h
}

// Serves reports whether a member answers and has a leader.
func Serves(l node.Live) bool { return l.Err == nil && l.Status.Leader != 0 }
