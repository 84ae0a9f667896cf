package topology

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// Report contains what a control-plane node knows about itself. Each fact that could not be determined
// has an error field.
type Report struct {
	Time     time.Time `json:"time"`
	Hostname string    `json:"hostname"`
	Root     bool      `json:"root"` // the program ran as root, or in a work pod as the user of etcd

	Layout *layout.Layout `json:"layout,omitempty"` // program that runs the control plane or etcd here
	Role   *layout.Role   `json:"role,omitempty"`   // whether this host runs etcd, an API server, or both

	Setup *nodesetup.Setup `json:"setup,omitempty"` // where the node has its files; absent for a StatefulSet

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

	Archiver *inventory.ArchiverStatus `json:"archiver,omitempty"` // if an archiver runs on the node
	Archive  string                    `json:"archive,omitempty"`  // URL of the last archive that was written from this node

	BackupTargets []inventory.Target `json:"backupTargets,omitempty"` // of the cron job of the manual, and of an archiver that writes into a directory

	Evidence []revision.Evidence `json:"evidence"` // known revisions of the cluster

	Unmounted []Unmounted `json:"unmounted,omitempty"` // missing files may be on these file systems
	Reset     bool        `json:"reset,omitempty"`     // kubeadm reset was run here; false if that is not known

	Busy bool `json:"busy,omitempty"` // a process of this program is changing the node

	Events *Events `json:"eventsEtcd,omitempty"` // absent if the node has no etcd for events

	GoneFiles []symptom.GoneFile `json:"goneFiles,omitempty"` // that running components need for their next start

	PortHolder string `json:"portHolder,omitempty"` // which other etcd listens at an address of the stopped member

	Failure *symptom.Failure `json:"failure,omitempty"` // absent on a healthy node
	Repairs symptom.Repairs  `json:"repairs,omitzero"`  // absent on a healthy node

	System      string   `json:"system,omitempty"`      // UID of the namespace kube-system, if etcd serves
	Authorities []string `json:"authorities,omitempty"` // SHA-256 of the public keys of the cluster's CAs

	PeerAuthorities []string `json:"peerAuthorities,omitempty"` // SHA-256 of the public keys of the CAs that etcd trusts for its peers; absent if they are not known
}

// APIServer contains the settings in the manifest of the node's API server, and its readiness.
type APIServer struct {
	EtcdServers []string `json:"etcdServers"`           // client URLs of etcd
	Version     string   `json:"version,omitempty"`     // of the image in the manifest; "" if it is not known
	BindAddress string   `json:"bindAddress,omitempty"` // absent if the flag is not set, or not known
	Error       string   `json:"error,omitempty"`

	Safeguards nodesetup.Safeguards `json:"safeguards,omitzero"` // for encryption, audit and admission; absent if there are none

	Ready      *bool  `json:"ready,omitempty"`      // according to /readyz; absent if it was not asked, or if that is not known
	ReadyError string `json:"readyError,omitempty"` // why it is not ready, or why that is not known
	ReadyHint  string `json:"readyHint,omitempty"`  // remedy for readyError

	Links    []symptom.Link    `json:"links,omitempty"`          // to each URL in --etcd-servers and its overrides, with the API server's certificates
	Tried    []symptom.Link    `json:"tried,omitempty"`          // to the URLs that the workstation has asked about
	Endpoint *symptom.Endpoint `json:"brokenEndpoint,omitempty"` // absent unless the cluster's endpoint fails from this node

	Stale      string `json:"stale,omitempty"`      // how its cache differs from etcd; absent if no difference was found
	StaleError string `json:"staleError,omitempty"` // why they could not be compared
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
