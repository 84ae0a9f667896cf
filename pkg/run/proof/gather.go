package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Request specifies what to gather.
type Request struct {
	Facts       *node.Facts
	Node        kubeadm.Node
	Run         string   // name or decision ID of a run; "" means the newest committed one
	Kubeconfigs []string // with credentials for the API server; kubeadm's if empty
	// HashRevision is the revision at which this member is hashed. It is sent after all nodes have
	// reported their revisions. 0 means no hash.
	HashRevision int64
	// Alone means that this node hashes all members, at a revision that all have.
	Alone bool
	// Memory has the hashes of earlier rounds with Alone. It may be nil.
	Memory *HashMemory
	// SkipNodes omits the Nodes and their leases, because another node lists them.
	SkipNodes bool
	// TryPod creates a pod as a dry run.
	TryPod bool
}

// Selector finds the pods of this program.
const Selector = "app.kubernetes.io/name=etcd-restore"

// Gather collects all facts on this node concurrently. It returns an error if the run does not exist.
// All other errors are stored in the facts.
func Gather(ctx context.Context, r Request) (Facts, error) {
	name := r.Facts.Etcd.Name
	if !r.Facts.Etcd.Runner().LikeKubeadm() {
		name = r.Facts.Hostname
	}
	f := Facts{
		Node: cmp.Or(name, r.Facts.Hostname), Time: time.Now().UTC(),
		API: emptyAPI(), Hashes: []Hash{}, Open: []string{},
		Files: filesOf(r.Facts), ForceNewCluster: r.Facts.Etcd.ForceNewCluster, GoneFiles: r.Facts.GoneFiles,
	}

	if err := f.history(r); err != nil {
		return f, err
	}

	if r.Facts.Etcd.Err == nil && r.Facts.Etcd.StorageErr == nil {
		f.DataDir = r.Facts.Etcd.Storage.Data.HostPath()
	}
	role := r.Facts.Role()
	f.Role = &role
	if d := &r.Facts.Data; role.Etcd {
		f.Disk = d.Dir.Disk().Shortage()
		if f.Disk == "" && d.WAL != nil {
			f.Disk = d.WAL.Disk().Shortage()
		}
	}

	if role.APIServer {
		f.KubeNode = r.Facts.Setup.OrDefault().Kubelet.Node
		f.Setup = r.Facts.Setup
		f.Controllers = controllersOf(r.Facts)
	}

	var parts sync.WaitGroup
	parts.Go(func() { f.Etcd, f.Hashes = gatherEtcd(ctx, r, f.Run) })
	switch {
	case !role.APIServer:
		f.API.Error = "no API server runs here"
		f.API.Reason = reason.NoAPIServer
	case r.HashRevision == 0: // otherwise the other facts are known already
		parts.Go(func() { f.API = gatherAPI(ctx, r, f.Run) })
	}
	parts.Wait()

	if noted := f.API.DataDir; noted != "" && f.DataDir != "" {
		f.Patched = noted != f.DataDir && !datadir.Strays(noted, f.DataDir)
		f.Other = r.Facts.OtherData(r.Node, noted)
	}
	if f.Rejoin != nil && f.Rejoin.ClusterID == f.Etcd.ClusterID {
		f.Rejoin.MemberID = f.Etcd.MemberID
	}
	if r.Run == "" && f.restoredSince() {
		f.Run = nil
	}

	return f, ctx.Err()
}

// restoredSince reports whether another restore has followed the node's last one, for example by hand. Neither the old
// data nor an empty cluster can have such a revision (I5).
func (f *Facts) restoredSince() bool {
	return f.Run != nil && f.Run.State == string(journal.Complete) && f.Etcd.ClusterID != f.Run.ClusterID && f.Etcd.Revision > f.Run.Revision
}

func gatherEtcd(ctx context.Context, r Request, run *Run) (Etcd, []Hash) {
	e := Etcd{Alarms: []string{}, Members: []Member{}}
	hashes := []Hash{}

	client, err := dialEtcd(ctx, r)
	if err != nil {
		e.Error = err.Error()
		e.Reason = reason.OfRequest(err)
		return e, hashes
	}
	defer client.Close()

	statuses := client.Members(ctx)
	serving := slices.IndexFunc(statuses, func(s etcdclient.MemberStatus) bool { return s.Err == nil && s.Leader != 0 })
	s := statuses[max(serving, 0)]
	endpoint := s.Endpoint
	if s.Err != nil {
		e.Error = s.Err.Error()
		e.Reason = reason.OfRequest(s.Err)
		return e, hashes
	}

	e.MemberID = notation.IDField(s.MemberID)
	e.ClusterID = notation.IDField(s.ClusterID)
	e.Leader = notation.IDField(s.Leader)
	e.Term = s.Term
	e.RaftIndex = s.RaftIndex
	e.Revision = s.Revision
	e.Learner = s.Learner
	e.Alarms = append(e.Alarms, s.Alarms...)

	members, err := client.MemberList(ctx, endpoint)
	e.MembersError = notation.ErrorField(err)
	for _, m := range members {
		e.Members = append(e.Members, Member{notation.IDField(m.ID), m.Name, notation.ListField(m.PeerURLs), notation.ListField(m.ClientURLs), m.Learner})
	}

	if run != nil && run.Highest > 0 {
		e.Compacted, err = client.Compacted(ctx, endpoint, run.Highest)
		e.CompactedError = notation.ErrorField(err)
	}

	switch {
	case r.HashRevision > 0 && !r.Facts.Role().Etcd: // the other host hashes its member itself
	case r.HashRevision > 0:
		hashes = append(hashes, collect.HashOf(ctx, client, endpoint, e.MemberID, r.HashRevision))
	case r.Alone:
		hashes = hashAll(ctx, r, e)
	}
	return e, hashes
}

func dialEtcd(ctx context.Context, r Request, endpoints ...string) (*etcdclient.Client, error) {
	cfg, err := r.Facts.EtcdClient(r.Node)
	if err != nil {
		return nil, err
	}
	if len(endpoints) > 0 {
		cfg.Endpoints = endpoints
	}
	return etcdclient.Dial(ctx, cfg)
}

// hashAll hashes every member at its client URL.
func hashAll(ctx context.Context, r Request, e Etcd) []Hash {
	var endpoints, ids []string
	for _, m := range e.Members {
		if len(m.Clients) > 0 && !m.Learner {
			endpoints = append(endpoints, m.Clients[0])
			ids = append(ids, m.ID)
		}
	}
	if len(endpoints) == 0 {
		return nil
	}

	if len(e.Members) == 1 && r.Facts.Role().Etcd { // after a change of its address, its certificate may only be valid for localhost
		endpoints = nil
	}
	client, err := dialEtcd(ctx, r, endpoints...)
	if err != nil {
		return []Hash{{Member: e.MemberID, Error: err.Error()}}
	}
	defer client.Close()
	return r.Memory.Hashes(ids, func() []Hash { return collect.HashesOfAll(ctx, client, ids) })
}

// emptyAPI returns an API without answers.
func emptyAPI() API {
	return API{Controllers: []apiserver.Lease{}, Kubelets: []apiserver.Lease{}, Nodes: []apiserver.Node{}, Helpers: []apiserver.Pod{}}
}

func gatherAPI(ctx context.Context, r Request, run *Run) API {
	a := emptyAPI()
	client, err := dialAPI(ctx, r, &a)
	if err != nil {
		a.Error = err.Error()
		a.Reason = reason.OfRequest(err)
		a.Next = hint.TargetOf(ctx).Hint(err)
		return a
	}
	defer client.Close()

	a.Stale = r.Facts.Readiness.Stale
	a.Revision, err = client.Revision(ctx)
	a.RevisionError = notation.ErrorField(err)
	if run != nil && run.Highest > 0 {
		err = client.Canary(ctx, run.Highest)
		a.Expired = err == nil
		a.ExpiredError = notation.ErrorField(err)
		a.ExpiredReason = reason.Of(err)
	}

	a.Controllers, err = leasesOf(ctx, client, controllersOf(r.Facts))
	a.ControllersError = notation.ErrorField(err)

	if r.SkipNodes {
		a.NodesError = "it was not asked for the Nodes"
	} else {
		a.Nodes, err = client.Nodes(ctx)
		if err == nil {
			a.Kubelets, err = client.NodeLeases(ctx)
		}
		a.NodesError = notation.ErrorField(err)
	}

	if r.TryPod {
		a.Admission = tryPod(ctx, client)
	}

	a.Helpers, err = client.SystemPods(ctx, Selector)
	a.HelpersError = notation.ErrorField(err)

	a.DataDir, err = client.DataDir(ctx)
	a.NoConfig = errors.Is(err, apiserver.ErrNoConfig) || errors.Is(err, kubeadm.ErrExternal)
	if !a.NoConfig {
		a.DataDirError = notation.ErrorField(err)
		a.DataDirNext = hint.TargetOf(ctx).Hint(err)
	}
	return a
}

// unready is how long an API server must be unready before it is reported. The kubelet waits about as
// long before it restarts it.
const unready = 15 * time.Second

// refusalTime is how long an API server without its etcd may take to refuse a request, which gives a more exact error. If
// it has started without etcd, it accepts requests, but never answers.
const refusalTime = 300 * time.Millisecond

// awaitReady returns nil if the API server of the node with these facts is ready, or soon becomes ready. It does not wait
// if the only etcd of that API server refuses connections.
func awaitReady(ctx context.Context, client *apiserver.Client, f *node.Facts) error {
	if !f.Readiness.NoEtcd || f.Live.Err == nil { // an election may end soon
		return client.ReadyWithin(ctx, unready)
	}
	limited, cancel := context.WithTimeout(ctx, refusalTime)
	defer cancel()
	err := client.Ready(limited)
	if err != nil && limited.Err() != nil {
		return fmt.Errorf("%w: its only etcd refuses connections", apiserver.ErrNotReady)
	}
	return err
}

// dialAPI finds credentials with which the node's own API server reports that it is ready.
func dialAPI(ctx context.Context, r Request, a *API) (*apiserver.Client, error) {
	if r.Facts.Manifests.Err != nil {
		return nil, r.Facts.Manifests.Err
	}

	file, err := r.Facts.Manifests.Folder.Component("kube-apiserver")
	if unreadable := errors.As(err, new(*fs.PathError)); errors.Is(err, fs.ErrNotExist) && !unreadable {
		return nil, reason.With(err, reason.NoManifest)
	}
	if err != nil {
		return nil, err
	}
	if a.Server, err = apiserver.LocalServer(file.Manifest); err != nil {
		return nil, err
	}

	kubeconfigs := r.Kubeconfigs
	if len(kubeconfigs) == 0 {
		kubeconfigs = r.Node.AdminConfigs()
	}

	first := error(nil)
	for _, kubeconfig := range kubeconfigs {
		client, err := apiserver.Dial(kubeconfig, apiserver.Options{Server: a.Server})
		if err == nil {
			if err = awaitReady(ctx, client, r.Facts); err == nil {
				return client, nil
			}
			client.Close()
		}

		if first == nil { // the other kubeconfigs are only used if the first one has no permission
			first = err
		}
		if !errors.Is(err, apiserver.ErrForbidden) && !errors.Is(err, apiserver.ErrCredentials) {
			break
		}
	}
	return nil, first
}

// LowestRevision returns the highest revision that all answering members have.
func LowestRevision(facts []Facts) int64 {
	lowest := int64(0)
	for _, f := range facts {
		answers := f.Error == "" && f.Etcd.Error == ""
		if answers && (lowest == 0 || f.Etcd.Revision < lowest) {
			lowest = f.Etcd.Revision
		}
	}
	return lowest
}

// TakeHashes adds the hashes of a later request to the facts.
func TakeHashes(facts, later []Facts) {
	for i := range facts {
		at := slices.IndexFunc(later, func(f Facts) bool { return f.Node == facts[i].Node })
		if at >= 0 {
			facts[i].Hashes = later[at].Hashes
		}
	}
}

// history sets the restore to check, the unfinished runs, and the last rejoin of the node.
func (f *Facts) history(r Request) error {
	if r.Facts.Runs.Err != nil {
		return r.Facts.Runs.Err
	}

	known := false
	for _, s := range r.Facts.Runs.Runs {
		if s.Unfinished() != nil {
			f.Open = append(f.Open, s.Name)
		}
		if s.Err != nil {
			continue
		}

		if plan, err := noderejoin.Decode(s.Plan); err == nil {
			if s.State.Outcome == journal.Complete {
				f.Rejoin = &Rejoin{Name: s.Name, ClusterID: plan.ClusterID}
			}
			continue
		}

		plan, err := noderestore.Decode(s.Plan)
		if err != nil {
			continue
		}

		asked := r.Run == s.Name || r.Run == plan.Decision.ID
		known = known || asked
		// A run that was rolled back has restored nothing.
		byDefault := r.Run == "" && s.State.Committed
		if asked || byDefault {
			if f.Run, err = runOf(s, plan); err != nil {
				return err
			}
		}
	}

	if r.Run != "" && !known && !r.elsewhere() {
		return fmt.Errorf("%w: %s", journal.ErrNoRun, r.Run)
	}
	return nil
}

// elsewhere reports whether the run may be on other nodes. A decision is for all nodes, but not every
// node has to take part.
func (r Request) elsewhere() bool { return !r.Alone }

func runOf(s journal.Summary, plan *noderestore.Plan) (*Run, error) {
	cluster, err := plan.Decision.Cluster()
	if err != nil {
		return nil, err
	}

	run := &Run{
		Name: s.Name, Decision: plan.Decision.ID, State: string(s.State.Outcome),
		ClusterID: plan.Decision.ClusterID, Members: map[string]string{},
		Highest: plan.Decision.Proof.Highest, Revision: plan.Decision.Revision, Served: s.State.Begun,
	}
	for _, m := range cluster.Members {
		run.Members[m.Name] = notation.IDField(m.ID)
	}

	for _, rec := range s.Records {
		if rec.Step == "start/control-plane" && rec.Event == journal.Intent {
			run.Served = rec.Time.UTC()
			run.FirstServed = cmp.Or(run.FirstServed, run.Served)
		}
	}
	return run, nil
}

// filesOf returns the files of this program that are left on the node.
func filesOf(facts *node.Facts) Files {
	f := Files{Agents: []string{}, Parked: []string{}}
	if facts.Manifests.Err != nil {
		f.Error = facts.Manifests.Err.Error()
		return f
	}

	for _, file := range facts.Manifests.Folder.Files {
		if strings.Contains(file.Name, "etcd-restore") {
			f.Agents = append(f.Agents, file.Path)
		}
	}

	var err error
	if f.Parked, err = filesBelow(nodesetup.ParkedDir(disk.ForRename(facts.Manifests.Path))); err != nil {
		f.Error = err.Error()
	}

	uploads, err := filesBelow(filepath.Join(facts.Runs.Path, "uploads"))
	if err != nil {
		f.Error = err.Error()
	}
	f.Uploads = len(uploads)
	return f
}

func filesBelow(dir string) ([]string, error) {
	files := []string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case os.IsNotExist(err):
			return nil
		case err != nil:
			return err
		case !e.IsDir():
			files = append(files, path)
		}
		return nil
	})
	return files, err
}
