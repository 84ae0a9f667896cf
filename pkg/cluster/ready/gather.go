package ready

import (
	"cmp"
	"context"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Request contains the choices of the user.
type Request struct {
	Backup   string        // URL of an archive, or path of a snapshot; "": the archive of the cluster
	PKI      string        // file of archive keep-pki; "": the files in the archive
	Copy     string        // URL of a copy of the archive; "": the one that the CronJob writes
	MaxAge   time.Duration // age at which a backup is too old
	Accepted []string      // disasters whose answers do not count for Report.Err
}

// Sources gives access to the stores and the API server with the user's flags and credentials.
type Sources interface {
	// IsArchive reports whether url is a bucket, or a directory of this machine with an archive.
	IsArchive(url string) bool
	// Attach lets Fetch read an archive on a node. It returns an error if name is not one.
	Attach(ctx context.Context, plane *topology.ControlPlane, name string) (attached string, err error)
	// CheckChoice returns an error if the nodes have separate archives, and the user has to choose one.
	CheckChoice(ctx context.Context, plane *topology.ControlPlane) error
	// Fetch returns a snapshot file, or the newest state of an archive.
	Fetch(ctx context.Context, name string) (Stored, error)
	// FetchCopy returns the newest state of the copy of an archive.
	FetchCopy(ctx context.Context, archive, copy string) (Stored, error)
	// PKI returns the files that a rebuild from the snapshot at path would use. Dir is "" if there are none.
	PKI(ctx context.Context, path string) (PKI, error)
	// JobStates returns the CronJobs of the archive, or why they are not known.
	JobStates(ctx context.Context, plane *topology.ControlPlane) (states []archivepods.JobState, unknown string)
	// Holders returns the public keys for which the archivers encrypt.
	Holders(ctx context.Context) ([]string, error)
	// Plan does what the command plan does. It also returns the plan if its checks fail. It does not check a downgrade,
	// because the nodes would refuse one before the upgrade.
	Plan(context.Context, *fleet.Fleet, clusterrestore.Request) (*clusterrestore.Plan, error)
}

// Stored is a snapshot on this machine, with its origin.
type Stored struct {
	Path      string
	State     *archive.State    // nil if the snapshot is not from an archive
	Encrypted bool              // the archive needs a key
	Settings  map[string]string // environment variables that select the store
	Drilled   time.Time         // last restore test; zero if there is none
	DrillErr  error             // why Drilled is not known
	LastPKI   string            // digest of the archive's newest PKI backup; "" if there is none
}

// PKI describes the files of archive keep-pki.
type PKI struct {
	archive.PKI
	Dir string // temporary directory with the files
}

// Backup is the result of reading a backup completely.
type Backup struct {
	Stored
	Name    string        // "" if there is no backup
	Err     error         // why it cannot be restored
	Until   time.Time     // it contains the changes up to this time
	Undated bool          // Until is only the time of the file
	Took    time.Duration // to read and check it
	Members []uint64      // IDs of the members in the snapshot

	Attached bool // it is an archive that this machine reads through a node
}

// Facts contains the results of all attempts. The results that need a backup are only set if it could be read.
type Facts struct {
	Request  Request
	Commands Commands
	Plane    *topology.ControlPlane
	InPods   []string // hosts that are only reached through helper pods
	Hostname string   // of this machine
	Archive  *archivers.Status
	Known    inventory.KnownBackup // what the nodes know about the backup; zero if they do not write it

	InSet        bool  // etcd runs in a StatefulSet
	NoKubeconfig bool  // the user has configured no API server
	HasKey       bool  // keep-pki finds a key on this machine
	ConnectErr   error // why no node could be reached; nil if one could

	Backup, Copy Backup
	Source       *Stored // the archive from which Copy is made, if that is another node's than Backup

	Plan         *clusterrestore.Plan // nil if no plan could be made
	PlanErr      error
	DowngradeErr error

	PKI        PKI
	PKIErr     error
	Needs      noderebuild.Needs
	RebuildErr error
	Encrypted  int // number of values that the API server has encrypted
	KeysErr    error

	Jobs        []archivepods.JobState
	JobsUnknown string // why Jobs is not known
	Holders     []string
	HoldersErr  error
}

// Gather tries all preparations. A failed attempt is a fact, and not an error.
func Gather(ctx context.Context, nodes *fleet.Fleet, sources Sources, r Request) (*Facts, error) {
	plane, err := nodes.Survey(ctx, fleet.SurveyRequest{Compare: true})
	if err != nil {
		return nil, err
	}

	f := &Facts{Request: r, Plane: plane, Archive: archivers.StatusOf(plane), ConnectErr: nodes.Why, InSet: nodes.Set != nil}
	f.Hostname, _ = os.Hostname() // without it, no node counts as this machine
	for _, n := range nodes.All {
		if _, is := n.(*helperpod.Node); is {
			f.InPods = append(f.InPods, n.Name())
		}
	}

	f.chooseBackup(ctx, sources)
	if f.Backup.Name == "" || f.Backup.Err != nil {
		return f, nil
	}
	source := f.readBackup(ctx, nodes, sources)
	if f.Backup.Err != nil {
		return f, ctx.Err()
	}
	defer source.Close()

	f.Plan, f.PlanErr = sources.Plan(ctx, nodes, clusterrestore.Request{Source: source})
	if f.Plan != nil {
		estimateErr := f.Plan.EstimateTransfer(ctx, nodes)
		if f.PlanErr == nil {
			f.PlanErr = estimateErr
		}
	}
	if f.Plan != nil && f.isKubeadm() {
		_, f.DowngradeErr = sources.Plan(ctx, nodes, clusterrestore.Request{Source: source, Downgrade: true})
	}

	if f.hasKubernetes() {
		f.tryRebuild(ctx, sources, source.File)
	}
	if f.Backup.State != nil {
		f.tryArchive(ctx, sources)
	}
	return f, ctx.Err()
}

// readBackup verifies the backup. It returns the open snapshot, or nil if it has set Err.
func (f *Facts) readBackup(ctx context.Context, nodes *fleet.Fleet, sources Sources) *clusterrestore.Source {
	b := &f.Backup
	fetch := func() (Stored, error) { return sources.Fetch(ctx, b.Name) }
	if b.node() == "" {
		return b.read(ctx, fetch)
	}

	attached, err := sources.Attach(ctx, f.Plane, b.Name)
	switch {
	case err == nil:
		b.Name = attached
		b.Attached = true
		return b.read(ctx, fetch)
	case f.Known.By != "":
		b.Err = err
		return nil
	}
	return b.readOnNode(ctx, nodes, f.Plane)
}

// read fetches and verifies the backup. It returns the open snapshot, or nil if it has set Err.
func (b *Backup) read(ctx context.Context, fetch func() (Stored, error)) *clusterrestore.Source {
	begun := time.Now()
	if b.Stored, b.Err = fetch(); b.Err != nil {
		return nil
	}

	source := clusterrestore.NewSource(snapshot.Input{Path: b.Path}, nil)
	if b.Err = source.Open(ctx, nil); b.Err == nil {
		b.Err = cmp.Or(source.CheckSound(), b.describe(source.File))
	}
	if b.Err != nil {
		source.Close()
		return nil
	}
	b.Took = time.Since(begun)
	return source
}

// describe sets Members and Until.
func (b *Backup) describe(file *snapshot.File) error {
	facts, err := file.Facts()
	if err != nil {
		return err
	}

	for _, m := range facts.Members {
		b.Members = append(b.Members, m.ID)
	}
	if b.State != nil {
		b.Until = b.State.Until
		return nil
	}

	info, err := os.Stat(b.Path)
	if err == nil {
		b.Until, b.Undated = contents.TimeOf(file, info)
	}
	return err
}

// tryRebuild checks the files for new machines against the snapshot.
func (f *Facts) tryRebuild(ctx context.Context, sources Sources, file *snapshot.File) {
	if f.PKI, f.PKIErr = sources.PKI(ctx, f.Backup.Path); f.PKIErr != nil {
		return
	}
	if file == nil {
		f.KeysErr = errOnNode
		f.RebuildErr = errOnNode
		return
	}
	f.Encrypted, f.KeysErr = noderebuild.CheckKeys(ctx, file, f.PKI.Dir)
	if f.PKI.Dir != "" && f.isStacked() {
		f.Needs, f.RebuildErr = noderebuild.CheckBackup(ctx, file, f.PKI.Dir)
	}
}

// tryArchive asks for the CronJobs and the key holders, and reads the copy.
func (f *Facts) tryArchive(ctx context.Context, sources Sources) {
	f.JobsUnknown = "only the CronJobs of the installed archive are checked"
	if f.InSet {
		f.JobsUnknown = "a StatefulSet has no CronJobs for its archive"
	} else if f.byCron() {
		f.JobsUnknown = "it is not checked what the cron job deletes"
	} else if f.isInstalled() && f.Archive.Nodes[0].Pod {
		f.Jobs, f.JobsUnknown = sources.JobStates(ctx, f.Plane)
	}

	if f.isInstalled() && f.Backup.Encrypted {
		f.Holders, f.HoldersErr = sources.Holders(ctx)
	}

	f.Copy.Name = f.Request.Copy
	if job := f.job(archivepods.CopyJob); job != nil {
		f.Copy.Name = cmp.Or(f.Copy.Name, job.To)
	}
	if f.Copy.Name == "" {
		return
	}
	if source := f.Copy.read(ctx, func() (Stored, error) { return sources.FetchCopy(ctx, f.Backup.Name, f.Copy.Name) }); source != nil {
		source.Close()
	}
	if name := f.copySource(); name != f.Backup.Name {
		f.Source = f.fetchOnNode(ctx, sources, name)
	}
}

// fetchOnNode returns the newest state of an archive on a node, or nil if it cannot be read.
func (f *Facts) fetchOnNode(ctx context.Context, sources Sources, name string) *Stored {
	name, err := sources.Attach(ctx, f.Plane, name)
	if err != nil {
		return nil
	}
	stored, err := sources.Fetch(ctx, name)
	if err != nil {
		return nil
	}
	return &stored
}

// job returns the CronJob of a kind, or nil. If each node has one, it returns the worst.
func (f *Facts) job(kind archivepods.JobKind) *archivepods.JobState {
	if jobs := archivepods.OfKind(f.Jobs, kind, f.backupURL()); len(jobs) > 0 {
		return &jobs[0]
	}
	return nil
}

// installedURL returns the URL to which the archivers write, or "".
func (f *Facts) installedURL() string {
	if f.Archive == nil {
		return ""
	}
	return f.Archive.URL
}

// isInstalled reports whether the backup is the archive to which the archivers write.
func (f *Facts) isInstalled() bool {
	return f.installedURL() != "" && archivepods.NormalURL(f.installedURL()) == archivepods.NormalURL(f.backupURL())
}

// anyNode reports whether the report of a node matches.
func (f *Facts) anyNode(matches func(*topology.Report) bool) bool {
	return slices.ContainsFunc(f.Plane.Nodes, func(n topology.Node) bool { return n.Report != nil && matches(n.Report) })
}

// nodeAnswered reports whether at least one node has answered.
func (f *Facts) nodeAnswered() bool { return f.anyNode(func(*topology.Report) bool { return true }) }

// nothingAnswered reports whether neither a node nor an API server has answered.
func (f *Facts) nothingAnswered() bool { return !f.nodeAnswered() && f.Plane.Kubernetes == nil }

// hasKubernetes reports whether API servers may use this etcd.
func (f *Facts) hasKubernetes() bool {
	if f.InSet { // the API servers of a hosted control plane are not known
		return false
	}
	return !f.nodeAnswered() || f.hasAPI() || f.anyNode(func(r *topology.Report) bool { return r.Role.HasAPIServer() || r.System != "" })
}

// hasAPI reports whether an API server of this cluster has answered.
func (f *Facts) hasAPI() bool { return f.Plane.Kubernetes != nil && !f.Plane.Kubernetes.Unproven }

// isKubeadm reports whether the API servers are static pods of kubeadm.
func (f *Facts) isKubeadm() bool {
	return f.anyNode(func(r *topology.Report) bool { return r.Role.HasAPIServer() && !r.Bare() }) && !fleet.Managed(f.Plane)
}

// isStacked reports whether kubeadm runs etcd on the control-plane nodes.
func (f *Facts) isStacked() bool {
	return f.isKubeadm() && !f.anyNode(func(r *topology.Report) bool {
		return !r.Role.HasEtcd() || !r.Role.HasAPIServer() || !r.Etcd.Runner().LikeKubeadm()
	})
}
