package node

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Facts describes the node.
type Facts struct {
	Time     time.Time
	Hostname string
	Root     bool // we run as root, or in a work pod as the user of etcd

	Layout layout.Layout    // how the control plane or etcd of this node is run
	Setup  *nodesetup.Setup // where its files are; nil in a work pod

	Manifests    Manifests
	Etcd         Etcd
	Data         Data
	Live         Live
	Load         load // only with Config.CheckData
	Readiness    readiness
	Links        []symptom.Link // from the API server to the etcds in its flags; only with Config.CheckData
	Tried        []symptom.Link // from the API server to the etcds in Config.TryEtcd
	Events       *Events        // nil if the node has no etcd for events; only with Config.CheckData
	Kubelet      Kubelet
	Runtime      Runtime
	Certificates []Certificate // that a restore needs
	Invalid      []Invalid     // among Certificates, and the other ones of kubeadm
	Repairs      symptom.Repairs
	PKIDigest    string // digest of the files that a new machine needs besides etcd's data; "" if it is not known
	PKIContent   string // like PKIDigest, but without the modes of the files
	Runs         Runs
	Archiver     Archiver
	Backups      Backups

	BackupTargets []inventory.Target // of the cron job of the manual, and of an archiver that writes into a directory

	Unmounted []disk.Mount // file systems that are configured for directories of the control plane, but not mounted
	Reset     bool         // kubeadm reset was run, so at most etcd's data is left

	GoneFiles []symptom.GoneFile // that running components need for their next start

	PortHolder string // which other etcd listens at an address of the stopped member; "" if none is known

	Failure *symptom.Failure // nil if the kubelet and all components work; needs Config.CheckData

	System      string   // UID of the namespace kube-system; "" if it cannot be read from etcd
	Authorities []string // digests of the public keys of the API servers' CAs

	PeerAuthorities []string // digests of the public keys of the CAs that etcd trusts for its peers; nil if they are not known

	member  *PodMember // nil outside a work pod
	running *Etcd      // etcd with the flags of its running process; nil if no process was found
}

// Manifests contains the static pods of the node.
type Manifests struct {
	Path     string // path of the directory, including Config.Root; also set if Err is set
	Folder   *staticpod.Folder
	Findings []staticpod.Finding
	Err      error // why there is no Folder

	// Services contains the state of the systemd services that run components other than etcd, by
	// component. For each of them, Folder contains a static pod with the same arguments.
	Services map[string]service.UnitState
}

// Etcd is the etcd that its manifest or systemd unit describes. If Err is set, all other fields are empty.
// Each of the other errors explains why the fields next to it are missing.
type Etcd struct {
	Err       error          // why no manifest of etcd was found
	File      staticpod.File // for a systemd unit, a manifest with the same arguments
	Container *staticpod.Container

	RunBy nodesetup.RunnerKind // see Runner; also set if Err is
	Unit  string               // systemd unit that runs it; "" for a static pod
	Ended string               // the error with which that unit has ended; "" if it is running, or if the error is unknown
	Files []kubeadm.Files      // certificates of a systemd unit's etcd, with paths on the node; the last one is a client certificate

	Etcdctl map[string]string // in a StatefulSet: the flags for etcdctl in its pod

	FromProcess bool // no file has these settings: they come from the running process

	Version     *semver.Version // of the image, or else of the running etcd
	VersionErr  error
	Untagged    bool   // no name of the image contains its version, so Version is only known while etcd answers
	DataVersion string // if Untagged is set: the minor version of the etcd that has written the data; "" if it is not known

	Flags            staticpod.Flags
	Name             string
	PeerURLs         []string // --initial-advertise-peer-urls
	ClientURLs       []string // --advertise-client-urls
	ListenPeerURLs   []string
	ListenClientURLs []string
	InitialCluster   string
	Quota            int64 // in bytes; the default if the flag is not set
	ForceNewCluster  bool  // each start removes all other members; if Err or FlagsErr is set, the flag of the running process also counts
	FlagsErr         error // why some of the fields from the flags are missing

	Storage    staticpod.Storage
	StorageErr error
}

// Runner returns what runs etcd.
func (e *Etcd) Runner() nodesetup.Runner { return nodesetup.NewRunner(e.RunBy, e.Unit) }

// Data is the data directory of the node's etcd.
type Data struct {
	Err      error    // why the directory could not be inspected; only its paths are known then
	Assumed  bool     // no manifest specifies the directory: it is the first of Found, or kubeadm's default
	Guessed  bool     // it is assumed, and another of Found may have the current data instead
	Found    []Found  // data directories that were searched for, because no manifest specifies one or Dir contains no data
	Ignored  []Found  // other data that the search has found, and that must not be chosen
	Searched []string // directories in which the search has looked
	Dir      Directory
	WAL      *Directory // nil if the log is in Dir
	DBSize   int64      // of the database file, in bytes
	Running  bool       // etcd is running and has locked the data
	Began    time.Time  // when etcd created the content of Dir; zero if there is none
	Created  time.Time  // when the later one of the directory member and its database was created; zero if that is not known
	Written  time.Time  // when etcd last wrote to the database; zero if there is none

	FirstSegment bool // the WAL still has the segment with which it has begun

	// Source is read from the database, and also from the log if etcd is stopped. If SourceErr is set,
	// Source contains the readable part, or is empty.
	Source    evidence.Source
	SourceErr error

	// CheckErr is the result of checking the complete database of a stopped member. It wraps snapshot.ErrCorrupt if
	// the database is damaged. Any other error is the reason why that is not known.
	CheckErr error

	EmptyTerm uint64 // raft term of an etcd that hangs, if its log has no entry of that term; needs Config.CheckData

	Remains *Remains // nil unless Config.CheckData has shown that the database cannot be used
}

// Directory is a directory of the node.
type Directory struct {
	Path       string // on the node
	Local      string // path for this program, including Config.Root
	UID, GID   int
	Mode       fs.FileMode
	Size       int64  // in bytes, of all files
	Free       int64  // free space of its file system, in bytes
	Unsized    bool   // its file system reports no size, as ramfs does, so Free is not known
	NoFiles    bool   // its file system has too few inodes left
	Device     uint64 // device number of its file system
	MountPoint bool
	Err        error // why only the paths are known; fs.ErrNotExist if the directory does not exist
}

// Live is the state of the node's etcd, as it answers at its client URL.
type Live struct {
	Endpoint string
	Status   etcdclient.MemberStatus
	Emptied  bool  // etcd is running, but contains no cluster any longer: see [Manifests.Emptied]
	Anew     bool  // etcd had no data and created a new, empty cluster
	Err      error // why Status is missing
	ReadErr  error // why a member with a leader has not answered a read through the quorum
	OtherCA  bool  // the certificates on the disk are valid, and the running etcd does not accept them

	QuorumRevision int64 // after a read through the quorum that has followed Status; 0 if it is not known

	system string // see [Facts.System]
}

// Kubelet is the kubelet of the node.
type Kubelet struct {
	Config    kubeadm.Kubelet // from its configuration file
	ConfigErr error           // why Config is missing

	State controlplane.KubeletState
	Err   error // why State is missing, such as controlplane.ErrNoKubelet

	// FormerHostname is the Node in the kubelet's certificate if the host now has another name, and the kubelet uses that.
	FormerHostname string
}

// Runtime is the container runtime of the node.
type Runtime struct {
	Endpoint string
	Name     string
	Version  string
	Pods     []cri.Pod // in kube-system, newest first
	Missing  []string  // images of static pods that are not on the node
	Err      error     // why Pods is missing
}

// Certificate is a certificate that the control plane depends on.
type Certificate struct {
	kubeadm.Files
	Certificate *kubeadm.Certificate // nil if Err is set
	Err         error                // why the certificate cannot be read
	Bad         error                // why it is not valid at Facts.Time
	Foreign     bool                 // kubeadm's commands do not create and renew it
}

// Runs contains the runs on this node, oldest first.
type Runs struct {
	Path string // path of the directory, including Config.Root
	Runs []journal.Summary
	Busy bool // a process is working on one of them
	Err  error
}

// Backups contains the copies of etcd's data that kubeadm made before upgrades, oldest first.
type Backups struct {
	Found []Found // the data directories in them; only read if no etcd serves the data

	Paths []string
	Err   error
}

// flagsKnown reports whether this etcd was found, and all its flags could be read.
func (e *Etcd) flagsKnown() bool { return e.Err == nil && e.FlagsErr == nil }

// storageKnown reports whether this etcd was found, and its directories on the node are known.
func (e *Etcd) storageKnown() bool { return e.Err == nil && e.StorageErr == nil }

// Pinned returns why an upgrade of kubeadm would keep etcd's data in the current directory, even if
// kubeadm's configuration specified another one: patches are applied last, and flags in extraArgs are not
// changed. It returns "" if the configuration decides, as in all clusters that use only kubeadm's own
// settings. noted is the directory in the configuration, or "" if that is not known.
func (e *Etcd) Pinned(noted string) string {
	data := e.Storage.Data
	wal := e.Storage.WAL
	path := data.HostPath()
	switch {
	case !e.storageKnown():
		return ""
	case wal != nil:
		return fmt.Sprintf("kubeadm would not change --wal-dir=%s", wal.Path)
	case data.Below != "":
		return fmt.Sprintf("kubeadm would not change --data-dir=%s, which is a part of its volume", data.Path)
	case len(data.Others) > 0:
		return fmt.Sprintf("the volume of etcd's data is also used by %s", strings.Join(data.Others, ", "))
	case !datadir.SameOrigin(data.Path, path):
		return fmt.Sprintf("only a kubeadm patch keeps --data-dir=%s in %s", data.Path, path)
	case noted != "" && !datadir.SameOrigin(noted, path):
		return fmt.Sprintf("kubeadm-config has %s, so only a kubeadm patch keeps etcd's data in %s", noted, path)
	}
	return ""
}

// OtherData returns a directory with older etcd data that a later upgrade of kubeadm may start to use, or
// "" if there is none. This can happen if kubeadm's configuration specifies a directory that this etcd has
// never used: a patch may have changed it, and it is not known whether the next upgrade gets the same
// patch.
func (f *Facts) OtherData(host kubeadm.Node, noted string) string {
	now := f.Etcd.Storage.Data.HostPath()
	if noted == "" || !f.Etcd.storageKnown() || datadir.SameOrigin(noted, now) {
		return ""
	}

	for _, dir := range []string{noted, notation.DataDirOrigin(now)} {
		if _, err := os.Stat(datadir.DBPath(host.Path(dir))); err == nil && dir != now {
			return dir
		}
	}
	return ""
}

// Archiver is the archiver that runs on this node.
type Archiver struct {
	Status inventory.ArchiverStatus
	Err    error  // why Status is missing: usually, no archiver runs here
	Last   string // URL of the archive that was written last on this node; "" if it is not known
}
