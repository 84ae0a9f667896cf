package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/base/runner"
	"github.com/etcd-restore/etcd-restore/pkg/archiverstatus"
	"github.com/etcd-restore/etcd-restore/pkg/cri"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/internal/db/repair"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/systemd"
	"github.com/etcd-restore/etcd-restore/pkg/internal/kube/components"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/pkg/revision"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/staticpod"
)

// Report contains what a control-plane node knows about itself. Each fact that could not be determined
// has an error field.
type Report struct {
	Time     time.Time `json:"time"`
	Hostname string    `json:"hostname"`
	Root     bool      `json:"root"` // the program ran as root, or in a work pod as the user of etcd

	Layout *layout.Layout `json:"layout,omitempty"` // program that runs the control plane or etcd here; nil in reports of older versions
	Role   *layout.Role   `json:"role,omitempty"`   // whether this host runs etcd, an API server, or both; older versions omit it, and then it is both

	Manifests    Manifests     `json:"manifests"`
	Etcd         Etcd          `json:"etcd"`
	APIServer    APIServer     `json:"apiServer"`
	Data         Data          `json:"data"`
	Health       Health        `json:"health"`
	Kubelet      Kubelet       `json:"kubelet"`
	Runtime      Runtime       `json:"runtime"`
	Certificates []Certificate `json:"certificates"`
	PKIDigest    string        `json:"pkiDigest,omitempty"`  // of the files that a new machine needs besides the data
	PKIContent   string        `json:"pkiContent,omitempty"` // like pkiDigest, but without the modes of the files
	Backups      []string      `json:"backups"`              // of etcd's data, made by kubeadm's upgrades
	BackupData   []Found       `json:"backupData,omitempty"` // the data directories in Backups, if no etcd serves the data
	Restored     *Restored     `json:"restored,omitempty"`
	RunsError    string        `json:"-"` // why the restores of the node, and so Restored, are not known

	Archiver *archiverstatus.Status `json:"archiver,omitempty"` // if an archiver runs on the node
	Archive  string                 `json:"archive,omitempty"`  // URL of the last archive that was written from this node

	Evidence []revision.Evidence `json:"evidence"` // known revisions of the cluster

	Unmounted []Unmounted `json:"unmounted,omitempty"` // missing files may be on these file systems
	Reset     bool        `json:"reset,omitempty"`     // kubeadm reset was run here; false if that is not known

	System      string   `json:"system,omitempty"`      // UID of the namespace kube-system, if etcd serves
	Authorities []string `json:"authorities,omitempty"` // SHA-256 of the public keys of the cluster's CAs
}

// Manifests are the static pods of the node.
type Manifests struct {
	Path       string      `json:"path"`
	Error      string      `json:"error,omitempty"`
	Components []Component `json:"components"` // without etcd, if a systemd unit runs it
	Stray      []Stray     `json:"stray"`
}

// Component is one of the four static pods of a control plane.
type Component struct {
	Name      string     `json:"name"`
	File      string     `json:"file,omitempty"`
	Error     string     `json:"error,omitempty"`     // why it has no file
	Changed   *time.Time `json:"changed,omitempty"`   // when the file was changed
	Unit      string     `json:"unit,omitempty"`      // systemd unit that runs it instead of a static pod
	Container *Container `json:"container,omitempty"` // for a systemd unit, the state in the form of a container
}

// Runner returns what runs the component.
func (c Component) Runner() runner.Runner { return runner.New("", c.Unit) }

// Container is the newest container of a component.
type Container struct {
	ID       string     `json:"id"`
	Image    string     `json:"image"`
	State    string     `json:"state"` // created, running, exited, unknown
	Restarts uint32     `json:"restarts"`
	Started  *time.Time `json:"started,omitempty"`
	Finished *time.Time `json:"finished,omitempty"`
	ExitCode int32      `json:"exitCode"`
	Reason   string     `json:"reason,omitempty"`

	LastWords string `json:"lastWords,omitempty"` // last log lines that show why it has ended
}

// Stray is a file in the manifest directory that does not belong there.
type Stray struct {
	File    string `json:"file"`
	Problem string `json:"problem"`
	Detail  string `json:"detail"`
	Idle    bool   `json:"idle,omitempty"`  // the kubelet would run the same pods without the file
	Other   string `json:"other,omitempty"` // another file that defines the same pod
}

// Etcd contains the settings of etcd in its manifest or systemd unit.
type Etcd struct {
	Error            string      `json:"error,omitempty"`
	Reason           reason.Code `json:"reason,omitempty"` // of Error
	RunBy            runner.Kind `json:"runBy,omitempty"`  // static-pod, unit, wrapped-unit, distribution, distribution-unit, statefulset or unknown; absent in reports of older versions
	Unit             string      `json:"unit,omitempty"`   // systemd unit that runs etcd; "" if a static pod does
	Ended            string      `json:"ended,omitempty"`  // the error with which that unit or the pod of a StatefulSet has ended; "" if it runs
	Image            string      `json:"image,omitempty"`
	Version          string      `json:"version,omitempty"`
	Name             string      `json:"name,omitempty"`
	PeerURLs         []string    `json:"peerURLs"`
	ClientURLs       []string    `json:"clientURLs"`
	ListenPeerURLs   []string    `json:"listenPeerURLs"`
	ListenClientURLs []string    `json:"listenClientURLs"`
	InitialCluster   string      `json:"initialCluster,omitempty"`
	Quota            int64       `json:"quotaBytes"`
	FlagsError       string      `json:"flagsError,omitempty"`
	StorageError     string      `json:"storageError,omitempty"` // why the data is not on the node, and is lost with the container

	ForceNewCluster bool `json:"forceNewCluster,omitempty"` // --force-new-cluster is set, so each start removes all other members

	Client map[string]string `json:"client,omitempty"` // for a systemd unit or a StatefulSet: the flags of etcdctl, such as cacert, cert and key; no passwords
}

// Runner returns what runs etcd.
func (e Etcd) Runner() runner.Runner { return runner.New(e.RunBy, e.Unit) }

// APIServer contains the settings in the manifest of the node's API server, and its readiness.
type APIServer struct {
	EtcdServers []string `json:"etcdServers"`       // client URLs of etcd
	Version     string   `json:"version,omitempty"` // of the image in the manifest; "" if it is not known
	Error       string   `json:"error,omitempty"`

	Ready      *bool  `json:"ready,omitempty"`      // according to /readyz; absent if it was not asked, or if that is not known
	ReadyError string `json:"readyError,omitempty"` // why it is not ready, or why that is not known

	Stale      string `json:"stale,omitempty"`      // how its cache differs from etcd; absent if no difference was found
	StaleError string `json:"staleError,omitempty"` // why they could not be compared
}

// Data describes the data directory and its database.
type Data struct {
	Error      string  `json:"error,omitempty"`
	Path       string  `json:"path,omitempty"`
	WALPath    string  `json:"walPath,omitempty"` // "" if the log is in Path
	Assumed    bool    `json:"assumed,omitempty"` // there is no manifest: Path is the directory where etcd wrote last, or kubeadm's default
	Guessed    bool    `json:"guessed,omitempty"` // Path is assumed, and one of Others may have the current data instead
	Others     []Found `json:"others,omitempty"`  // other directories with data of etcd, the highest revision first
	MountPoint bool    `json:"mountPoint"`
	Size       int64   `json:"sizeBytes"` // all files
	DBSize     int64   `json:"dbSizeBytes"`
	QuotaUse   float64 `json:"quotaUse"` // 1 means that the quota is used up
	Free       int64   `json:"freeBytes"`
	WALFree    int64   `json:"walFreeBytes,omitempty"`
	NoFiles    bool    `json:"noFiles,omitempty"` // the file system of the data or of the log has no free inodes
	UID        int     `json:"uid"`
	GID        int     `json:"gid"`
	Mode       string  `json:"mode,omitempty"`
	InUse      bool    `json:"inUse"`             // an etcd has locked it
	Missing    bool    `json:"missing,omitempty"` // the directory does not exist, or contains no files of etcd
	NoLog      bool    `json:"noLog,omitempty"`   // only the database exists

	FreeUnknown    bool `json:"freeUnknown,omitempty"`    // the free space of Path is not known; otherwise, 0 bytes are a full disk
	WALFreeUnknown bool `json:"walFreeUnknown,omitempty"` // the free space of WALPath is not known; otherwise, 0 bytes are a full disk

	DatabaseError   string   `json:"databaseError,omitempty"`
	Unread          bool     `json:"unread,omitempty"`    // the operating system denied access, so the state of the data is unknown
	Unchecked       string   `json:"unchecked,omitempty"` // why the database of a stopped member was not checked completely
	Revision        int64    `json:"revision"`            // of the database
	HighestRevision int64    `json:"highestRevision"`     // including the log; equal to Revision if etcd is running
	ConsistentIndex uint64   `json:"consistentIndex"`
	MemberID        string   `json:"memberID,omitempty"`  // hexadecimal
	ClusterID       string   `json:"clusterID,omitempty"` // hexadecimal
	Members         []Member `json:"members"`
	Removed         []string `json:"removed,omitempty"` // IDs of the members that the cluster has removed
	Log             *Log     `json:"log,omitempty"`     // of a stopped etcd, if the log is complete
	Remains         *Remains `json:"remains,omitempty"` // if the database is damaged, outdated or missing

	Began     *time.Time `json:"began,omitempty"`     // when etcd created the data
	ShortLog  bool       `json:"shortLog,omitempty"`  // pages of the database show writes that the log has lost
	EmptyTerm uint64     `json:"emptyTerm,omitempty"` // raft term of an etcd that hangs, if its log has no entry of that term
	Forgotten bool       `json:"forgotten,omitempty"` // the member had other data before, and continues without it

	Barrier   string   `json:"barrier,omitempty"`   // Path or WALPath, if a barrier keeps etcd from starting there
	MovedTo   string   `json:"movedTo,omitempty"`   // if there is a barrier: the directory with the current data; "" if it is not known
	NoBarrier []string `json:"noBarrier,omitempty"` // paths that etcd had before a run, and at which it could start

	UpgradeData string `json:"upgradeData,omitempty"` // directory with older data that the next kubeadm upgrade may use; absent if none is known

	// StaleFiles are old files of other programs at earlier paths, if the data directory has such files, too.
	StaleFiles []string `json:"staleFiles,omitempty"`
}

// Log describes the end of a member's log. Among stopped members, the member whose log reaches furthest
// has every acknowledged write of the other ones.
type Log struct {
	LastTerm  uint64 `json:"lastTerm"`
	LastIndex uint64 `json:"lastIndex"`
	Commit    uint64 `json:"commit"` // the last entry that is marked as committed in the log itself
}

// Member is a member in the database's list.
type Member struct {
	ID       string   `json:"id"` // hexadecimal
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"learner"`
}

// Health is the status of the running member. On a host without etcd, it is the status of the first etcd of the other hosts
// that has a leader.
type Health struct {
	Endpoint string      `json:"endpoint,omitempty"`
	Error    string      `json:"error,omitempty"`
	Reason   reason.Code `json:"reason,omitempty"` // of Error
	Serves   bool        `json:"serves"`           // it answers and has a leader
	Version  string      `json:"version,omitempty"`
	Revision int64       `json:"revision"`
	DBInUse  int64       `json:"dbInUseBytes,omitempty"` // without free pages, which only a defragmentation returns
	Leader   string      `json:"leader,omitempty"`       // hexadecimal
	IsLeader bool        `json:"isLeader"`
	Learner  bool        `json:"learner"`
	Term     uint64      `json:"term"`
	Alarms   []string    `json:"alarms"`

	RaftIndex uint64 `json:"raftIndex,omitempty"` // last committed entry

	SyncSeconds   float64 `json:"syncSeconds,omitempty"`   // mean duration of a sync of its log, according to its metrics
	WaitingWrites int64   `json:"waitingWrites,omitempty"` // not applied yet; the lower of two readings
	Stalled       bool    `json:"stalled,omitempty"`       // it has a leader, and has applied none of them between the readings

	OtherCA bool `json:"otherCA,omitempty"` // the certificates on the disk are valid, and the running etcd does not accept them

	Emptied bool       `json:"emptied,omitempty"` // it serves, and the data of kubeadm's cluster was deleted from it
	Began   *time.Time `json:"began,omitempty"`   // when etcd started an empty cluster, if it found no data
}

// Kubelet is the kubelet of the node.
type Kubelet struct {
	Running     bool        `json:"running"`
	Healthy     bool        `json:"healthy"`
	PID         int         `json:"pid,omitempty"`
	Started     *time.Time  `json:"started,omitempty"`
	Error       string      `json:"error,omitempty"`
	Reason      reason.Code `json:"reason,omitempty"` // of Error
	ConfigError string      `json:"configError,omitempty"`

	FormerHostname string `json:"formerHostname,omitempty"` // name of its Node, if the host name has changed, and no flag overrides it
}

// Runtime is the container runtime of the node.
type Runtime struct {
	Endpoint string `json:"endpoint"`
	Name     string `json:"name,omitempty"`
	Version  string `json:"version,omitempty"`
	Error    string `json:"error,omitempty"`
}

// Certificate is a certificate that the control plane needs.
type Certificate struct {
	Name    string     `json:"name"`
	File    string     `json:"file"`
	State   string     `json:"state"` // good, bad, unreadable
	Expires *time.Time `json:"expires,omitempty"`
	Error   string     `json:"error,omitempty"` // why State is not "good"
	Renew   string     `json:"renew,omitempty"` // command that renews it

	// RenewNote is what the user has to do besides that command, because the key of the CA is on another host.
	RenewNote   string      `json:"renewNote,omitempty"`
	RenewReason reason.Code `json:"renewReason,omitempty"` // why there is a RenewNote

	ValidFrom *time.Time `json:"validFrom,omitempty"` // only if it is not valid yet, by the clock of the node

	AuthorityExpired bool `json:"authorityExpired,omitempty"` // the CA certificate has expired, so renewing this certificate does not help

	LacksHost string `json:"lacksHost,omitempty"` // host that etcd advertises with this certificate, if it is not valid for that host
}

// NewReport returns the report of a node from its facts.
func NewReport(f *node.Facts, evidence []revision.Evidence) Report {
	kubeletErr := cmp.Or(f.Kubelet.Err, f.Kubelet.State.Healthy)
	r := Report{
		Time: f.Time.UTC().Truncate(time.Second), Hostname: f.Hostname, Root: f.Root,
		Manifests: manifestsOf(f),
		Etcd:      etcdOf(f.Etcd),
		APIServer: apiServerOf(f),
		Data:      dataOf(f),
		Health:    healthOf(f),
		Kubelet: Kubelet{
			Running: f.Kubelet.Err == nil, Healthy: f.Kubelet.Err == nil && f.Kubelet.State.Healthy == nil,
			PID: f.Kubelet.State.PID, Started: jsonfield.Time(f.Kubelet.State.Started),
			Error: jsonfield.Error(kubeletErr), Reason: reason.Of(kubeletErr), ConfigError: jsonfield.Error(f.Kubelet.ConfigErr),
			FormerHostname: f.Kubelet.FormerHostname,
		},
		Runtime:      Runtime{f.Runtime.Endpoint, f.Runtime.Name, f.Runtime.Version, jsonfield.Error(f.Runtime.Err)},
		Certificates: []Certificate{},
		Backups:      jsonfield.List(f.Backups.Paths),
		BackupData:   othersOf(f.Backups.Found, ""),
		Evidence:     evidence,
		RunsError:    jsonfield.Error(f.Runs.Err),
	}
	if r.Evidence == nil {
		r.Evidence = []revision.Evidence{}
	}
	role := f.Role()
	r.Role = &role
	if !role.Etcd {
		r.Etcd.Error = "no etcd runs here: the API server uses the etcds of other hosts"
		r.Etcd.Reason = reason.Other
		// Without the API server's URLs, only kubeadm's default address was asked, where no etcd of this cluster listens.
		if r.APIServer.Error != "" {
			r.Health = Health{Error: "the etcds of the other hosts are not known: " + r.APIServer.Error, Reason: reason.Other, Alarms: []string{}}
		}
	}
	if f.Layout.Name != "" {
		r.Layout = &f.Layout
	}
	r.Archiver = archiverOf(f)
	r.Archive = f.Archiver.Last
	r.PKIDigest = f.PKIDigest
	r.PKIContent = f.PKIContent
	r.Unmounted = unmountedOf(f)
	r.Reset = f.Reset
	r.System = f.System
	r.Authorities = f.Authorities
	for _, c := range f.Certificates {
		reported := certificateOf(c, f.Time)
		reported.LacksHost = lackedHost(c, r.Etcd)
		r.Certificates = append(r.Certificates, reported)
	}
	return r
}

// archiverOf returns the status of the archiver on the node, even if it does not answer, or nil if
// there is none.
func archiverOf(f *node.Facts) *archiverstatus.Status {
	if f.Archiver.Err == nil && f.Archiver.Status.URL != "" {
		return &f.Archiver.Status
	}
	for _, p := range f.Runtime.Pods {
		if !strings.HasPrefix(p.Name, "etcd-archive-") || !p.Ready {
			continue
		}
		state := "has no container"
		if len(p.Containers) > 0 {
			state = "is " + string(p.Containers[0].State)
		}
		return &archiverstatus.Status{Pod: true, Trouble: "the archiver does not answer; it " + state + ": see kubectl -n kube-system logs " + p.Name}
	}
	if err := f.Archiver.Err; err != nil && f.Archiver.Last != "" && !errors.Is(err, syscall.ECONNREFUSED) {
		return &archiverstatus.Status{URL: f.Archiver.Last, Trouble: "it is not known whether an archiver runs: " + err.Error()}
	}
	return nil
}

func etcdOf(e node.Etcd) Etcd {
	if e.Err != nil {
		return Etcd{
			Error: e.Err.Error(), Reason: reason.Of(e.Err), RunBy: e.RunBy, ForceNewCluster: e.ForceNewCluster,
			PeerURLs: []string{}, ClientURLs: []string{}, ListenPeerURLs: []string{}, ListenClientURLs: []string{},
		}
	}
	s := Etcd{
		RunBy: e.RunBy, Unit: e.Unit, Ended: e.Ended, Image: e.Container.Image, Name: e.Name,
		PeerURLs: jsonfield.List(e.PeerURLs), ClientURLs: jsonfield.List(e.ClientURLs),
		ListenPeerURLs: jsonfield.List(e.ListenPeerURLs), ListenClientURLs: jsonfield.List(e.ListenClientURLs),
		InitialCluster: e.InitialCluster, Quota: e.Quota, FlagsError: jsonfield.Error(e.FlagsErr), Client: e.Etcdctl,
		ForceNewCluster: e.ForceNewCluster,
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

func apiServerOf(f *node.Facts) APIServer {
	urls, err := f.Manifests.EtcdServers()
	s := APIServer{EtcdServers: jsonfield.List(urls), Error: jsonfield.Error(err), ReadyError: jsonfield.Error(f.Readiness.Err)}
	s.Version = serverVersion(f)
	s.Stale = f.Readiness.Stale
	s.StaleError = jsonfield.Error(f.Readiness.StaleErr)
	if f.Readiness.Known {
		s.Ready = new(f.Readiness.Err == nil)
	}
	return s
}

// serverVersion returns the version of the image in the API server's manifest, or "".
func serverVersion(f *node.Facts) string {
	file, _, err := f.Component(components.APIServer)
	if err != nil {
		return ""
	}
	container, err := file.Manifest.Program(components.APIServer)
	if err != nil {
		return ""
	}
	version, err := kubeadm.ImageVersion(container.Image)
	if err != nil {
		return ""
	}
	return version.String()
}

func healthOf(f *node.Facts) Health {
	l := f.Live
	h := Health{
		Endpoint: l.Endpoint, Error: jsonfield.Error(l.Err), Reason: reason.OfRequest(l.Err), Serves: Serves(l),
		Version: l.Status.Version, Revision: l.Status.Revision, DBInUse: l.Status.DBSizeInUse,
		Leader: jsonfield.ID(l.Status.Leader), IsLeader: l.Err == nil && l.Status.IsLeader(),
		Learner: l.Status.Learner, Term: l.Status.Term, Alarms: jsonfield.List(l.Status.Alarms), Emptied: l.Emptied, OtherCA: l.OtherCA,
		SyncSeconds: f.Load.Sync.Seconds(), WaitingWrites: f.Load.Waiting, Stalled: f.Load.Stalled, RaftIndex: l.Status.RaftIndex,
	}
	if l.Anew {
		h.Began = jsonfield.Time(f.Data.Began)
	}
	return h
}

const renewOne = "kubeadm certs renew "

func certificateOf(c node.Certificate, now time.Time) Certificate {
	s := Certificate{Name: c.Name, File: c.Cert, State: "good", Error: jsonfield.Error(cmp.Or(c.Err, c.Bad))}
	if c.Certificate != nil {
		s.Expires = jsonfield.Time(c.Certificate.Leaf.NotAfter)
		s.AuthorityExpired = c.Certificate.Outlived(now)
		if from := c.Certificate.Leaf.NotBefore; now.Before(from) {
			s.ValidFrom = jsonfield.Time(from)
		}
	}
	switch {
	case errors.Is(c.Err, kubeadm.ErrCertificate), c.Bad != nil:
		s.State = "bad"
	case c.Err != nil:
		s.State = "unreadable"
	}
	var renewable interface {
		Renewal() (command, note string, why reason.Code)
	}
	if errors.As(cmp.Or(c.Err, c.Bad), &renewable) {
		s.Renew, s.RenewNote, s.RenewReason = renewable.Renewal()
	}
	return s
}

// Components are the static pods of kubeadm's control plane.
func Components() []string {
	return append([]string{components.Etcd}, components.Clients()...)
}

func manifestsOf(f *node.Facts) Manifests {
	m := Manifests{Path: f.Manifests.Path, Error: jsonfield.Error(f.Manifests.Err), Components: []Component{}, Stray: []Stray{}}
	for _, finding := range f.Manifests.Findings {
		m.Stray = append(m.Stray, Stray{finding.File, string(finding.Problem), finding.Detail, finding.Idle, finding.Other})
	}
	_, managed := layout.Named(f.Layout.Name)
	role := f.Role()
	components := slices.DeleteFunc(Components(), func(name string) bool {
		if name == "etcd" {
			return !role.Etcd
		}
		return !role.APIServer || managed
	})
	for _, name := range components {
		if name == "etcd" && !f.Etcd.Runner().HasManifest() {
			continue
		}
		c := Component{Name: name, Container: ContainerOf(f.Runtime.Pods, name)}
		if state, service := f.Manifests.Services[name]; service {
			file, _, _ := f.Component(name) // it was found
			c.Unit = file.Name
			c.Container = inContainer(state)
		} else if f.Manifests.Folder != nil {
			file, err := f.Manifests.Folder.Component(name)
			if !managed { // the folder cannot always distinguish etcd from one for events
				file, _, err = f.Component(name)
			}
			if err == nil {
				c.Container = ContainerOf(slices.DeleteFunc(slices.Clone(f.Runtime.Pods), func(p cri.Pod) bool { return !f.Manifests.Folder.Has(file, p.Name) }), name)
			}
			c.File = file.Name
			c.Error = jsonfield.Error(err)
			c.Changed = jsonfield.Time(file.Changed)
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, staticpod.ErrNoEtcd) {
				c.Container = ContainerOf(withoutManifest(f), name)
				c.Error = "no manifest"
			}
		}
		m.Components = append(m.Components, c)
	}
	return m
}

// withoutManifest returns the pods that belong to no manifest in the folder.
func withoutManifest(f *node.Facts) []cri.Pod {
	folder := f.Manifests.Folder
	return slices.DeleteFunc(slices.Clone(f.Runtime.Pods), func(p cri.Pod) bool {
		return slices.ContainsFunc(folder.Files, func(file staticpod.File) bool { return file.Manifest != nil && folder.Has(file, p.Name) })
	})
}

// inContainer returns the state of a service in the form of a container.
func inContainer(s systemd.State) *Container {
	c := &Container{State: "running", Restarts: s.Restarts, Started: jsonfield.Time(s.Since), LastWords: s.Error}
	switch {
	case s.Active == "":
		return &Container{State: "unknown"}
	case s.PID == 0:
		c.State, c.Started, c.Finished, c.ExitCode = "exited", nil, c.Started, s.ExitCode
	}
	return c
}

// ContainerOf returns the newest container of a component, even if its pod was deleted, or nil.
func ContainerOf(pods []cri.Pod, component string) *Container {
	for _, p := range pods {
		for _, c := range p.Containers {
			if c.Name != component {
				continue
			}
			return &Container{
				ID: c.ID, Image: c.Image, State: string(c.State), Restarts: c.Attempt,
				Started: jsonfield.Time(c.Started), Finished: jsonfield.Time(c.Finished), ExitCode: c.ExitCode, Reason: c.Reason,
				LastWords: c.LastWords(),
			}
		}
	}
	return nil
}

func dataOf(f *node.Facts) Data {
	d := f.Data
	// A host without etcd can only have leftovers of an earlier member. Its f.Live describes the etcd of another host.
	if !f.Role().Etcd {
		return Data{ClusterID: jsonfield.ID(f.Live.Status.ClusterID), Members: []Member{}, Others: othersOf(d.Found, ""), FreeUnknown: true}
	}
	s := Data{
		Error: jsonfield.Error(d.Err), Path: d.Dir.Path, Assumed: d.Assumed, Guessed: d.Guessed, MountPoint: d.Dir.MountPoint,
		Size: d.Dir.Size, DBSize: d.DBSize, Free: d.Dir.Free, UID: d.Dir.UID, GID: d.Dir.GID, InUse: d.Running,
		Revision: d.Source.Proven, HighestRevision: d.Source.Highest(), ConsistentIndex: d.Source.ConsistentIndex,
		MemberID:  jsonfield.ID(cmp.Or(d.Source.MemberID, f.Live.Status.MemberID)),
		ClusterID: jsonfield.ID(cmp.Or(d.Source.ClusterID, f.Live.Status.ClusterID)), Members: []Member{},
		Began: jsonfield.Time(d.Began), Forgotten: d.Source.Forgotten, UpgradeData: f.Readiness.UpgradeData,
	}
	empty := errors.Is(d.SourceErr, datadir.ErrNotDataDir)
	s.Missing = errors.Is(d.Err, fs.ErrNotExist) || empty && d.DBSize == 0
	s.NoLog = empty && d.Source.ConsistentIndex > 0
	if d.Err == nil {
		s.Mode = fmt.Sprintf("%04o", d.Dir.Mode)
		s.DatabaseError = jsonfield.Error(d.SourceErr)
	}
	if errors.Is(d.CheckErr, snapshot.ErrCorrupt) {
		s.DatabaseError = jsonfield.Error(d.CheckErr)
	} else {
		s.Unchecked = jsonfield.Error(d.CheckErr)
	}
	s.EmptyTerm = d.EmptyTerm
	s.ShortLog = errors.Is(d.CheckErr, repair.ErrShortLog)
	s.Unread = isSystemError(d.Err) || isSystemError(d.SourceErr)
	s.Others = othersOf(d.Found, d.Dir.Path)
	_, known := d.Dir.FreeSpace()
	s.FreeUnknown = !known
	if d.WAL != nil {
		s.WALFree, known = d.WAL.FreeSpace()
		s.WALPath = d.WAL.Path
		s.WALFreeUnknown = !known
		s.NoFiles = d.WAL.NoFiles
	}
	s.NoFiles = s.NoFiles || d.Dir.NoFiles
	s.addBarriers(f)
	if f.Etcd.Quota > 0 {
		counted := cmp.Or(f.Live.Status.DBSize, d.DBSize) // the file also has space that bbolt has only reserved
		s.QuotaUse = float64(counted) / float64(f.Etcd.Quota)
	}
	for _, m := range d.Source.Members {
		s.Members = append(s.Members, Member{ID: jsonfield.ID(m.ID), Name: m.Name, PeerURLs: jsonfield.List(m.PeerURLs), Learner: m.IsLearner})
	}
	for _, id := range d.Source.Removed {
		s.Removed = append(s.Removed, jsonfield.ID(id))
	}
	if d.Source.LastIndex > 0 {
		s.Log = &Log{d.Source.LastTerm, d.Source.LastIndex, d.Source.Commit}
	}
	s.addRemains(d.Remains)
	return s
}

// isSystemError reports whether an error comes from the operating system and not from the content of the
// data.
func isSystemError(err error) bool {
	return errors.As(err, new(syscall.Errno)) && !errors.Is(err, fs.ErrNotExist) || errors.Is(err, context.DeadlineExceeded)
}

// Serves reports whether a member answers and has a leader.
func Serves(l node.Live) bool { return l.Err == nil && l.Status.Leader != 0 }
