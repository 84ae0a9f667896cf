package topology

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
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

	PortHolder string `json:"portHolder,omitempty"` // which other etcd listens at an address of the stopped member

	Failure *node.Failure `json:"failure,omitempty"` // absent on a healthy node
	Repairs node.Repairs  `json:"repairs,omitzero"`  // absent on a healthy node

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

	Safeguards kubeadm.Safeguards `json:"safeguards,omitzero"` // for encryption, audit and admission; absent if there are none

	Ready      *bool  `json:"ready,omitempty"`      // according to /readyz; absent if it was not asked, or if that is not known
	ReadyError string `json:"readyError,omitempty"` // why it is not ready, or why that is not known
	ReadyHint  string `json:"readyHint,omitempty"`  // remedy for readyError

	Links    []node.Link    `json:"links,omitempty"`          // to each URL in --etcd-servers and its overrides, with the API server's certificates
	Tried    []node.Link    `json:"tried,omitempty"`          // to the URLs that the workstation has asked about
	Endpoint *node.Endpoint `json:"brokenEndpoint,omitempty"` // absent unless the cluster's endpoint fails from this node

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

// NewReport returns the report of a node from its facts.
func NewReport(f *node.Facts, evidence []revision.Evidence) Report {
	kubeletErr := f.Kubelet.Err
	if kubeletErr == nil {
		kubeletErr = f.Kubelet.State.Healthy
	}

	r := Report{
		Time:      f.Time.UTC().Truncate(time.Second),
		Hostname:  f.Hostname,
		Root:      f.Root,
		Setup:     f.Setup,
		Manifests: manifestsOf(f),
		Etcd:      etcdOf(f.Etcd),
		APIServer: apiServerOf(f),
		Data:      dataOf(f),
		Health:    healthOf(f),
		Kubelet: Kubelet{
			Running:        f.Kubelet.Err == nil,
			Healthy:        f.Kubelet.Err == nil && f.Kubelet.State.Healthy == nil,
			PID:            f.Kubelet.State.PID,
			Started:        notation.TimeField(f.Kubelet.State.Started),
			Error:          notation.ErrorField(kubeletErr),
			Reason:         reason.Of(kubeletErr),
			ConfigError:    notation.ErrorField(f.Kubelet.ConfigErr),
			FormerHostname: f.Kubelet.FormerHostname,
		},
		Runtime:      Runtime{f.Runtime.Endpoint, f.Runtime.Name, f.Runtime.Version, notation.ErrorField(f.Runtime.Err)},
		Certificates: []Certificate{},
		Backups:      notation.ListField(f.Backups.Paths),
		BackupData:   othersOf(f.Backups.Found, ""),
		Evidence:     evidence,
		RunsError:    notation.ErrorField(f.Runs.Err),
		Archiver:     archiverOf(f),
		Archive:      f.Archiver.Last,
		PKIDigest:    f.PKIDigest,
		PKIContent:   f.PKIContent,
		Unmounted:    unmountedOf(f),
		Reset:        f.Reset,
		Busy:         f.Runs.Busy,
		PortHolder:   f.PortHolder,
		Failure:      f.Failure,
		Repairs:      f.Repairs,
		Events:       eventsOf(f),
		System:       f.System,
		Authorities:  f.Authorities,

		PeerAuthorities: f.PeerAuthorities,
		BackupTargets:   f.BackupTargets,
	}
	if r.Evidence == nil {
		r.Evidence = []revision.Evidence{}
	}

	role := f.Role()
	r.Role = &role
	if !role.Etcd {
		r.Etcd.Error = "no etcd runs here: the API server uses etcd on other hosts"
		r.Etcd.Reason = reason.Other
		// Without the API server's URLs, only kubeadm's default address was asked, where no etcd of this cluster listens.
		if r.APIServer.Error != "" {
			r.Health = Health{Error: "the external etcd endpoints are not known: " + r.APIServer.Error, Reason: reason.Other, Alarms: []string{}}
		}
	}

	if f.Layout.Name != "" {
		r.Layout = &f.Layout
	}

	for _, c := range f.Certificates {
		reported := certificateOf(c, f.Time)
		reported.LacksHost = lackedHost(c, r.Etcd)
		if reported.LacksHost != "" {
			reported.ExtraHosts = nodesetup.ExtraHosts(c.Certificate.Leaf)
		}
		r.Certificates = append(r.Certificates, reported)
	}
	r.addInvalid(f)
	return r
}

// archiverOf returns the status of the archiver on the node, even if it does not answer, or nil if
// there is none.
func archiverOf(f *node.Facts) *inventory.ArchiverStatus {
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
		return &inventory.ArchiverStatus{Pod: true, Trouble: "the archiver does not answer; it " + state + ": see kubectl -n kube-system logs " + p.Name}
	}

	if err := f.Archiver.Err; err != nil && f.Archiver.Last != "" && !errors.Is(err, syscall.ECONNREFUSED) {
		return &inventory.ArchiverStatus{URL: f.Archiver.Last, Trouble: "it is not known whether an archiver runs: " + err.Error()}
	}
	return nil
}

func apiServerOf(f *node.Facts) APIServer {
	urls, err := f.Manifests.EtcdServers()
	s := APIServer{
		EtcdServers: notation.ListField(urls),
		Error:       notation.ErrorField(err),
		ReadyError:  notation.ErrorField(f.Readiness.Err),
		ReadyHint:   hint.Of(f.Readiness.Err),
		Links:       f.Links,
		Tried:       f.Tried,
		Endpoint:    f.Readiness.Endpoint,
		Version:     serverVersion(f),
		BindAddress: bindAddress(f),
		Stale:       f.Readiness.Stale,
		StaleError:  notation.ErrorField(f.Readiness.StaleErr),
	}
	if file, _, err := f.Component(nodesetup.APIServerComponent); err == nil {
		s.Safeguards = kubeadm.SafeguardsOf(file.Manifest)
	}

	if f.Readiness.Known {
		s.Ready = new(f.Readiness.Err == nil)
	}
	return s
}

// bindAddress returns the API server's flag --bind-address, or "".
func bindAddress(f *node.Facts) string {
	file, _, err := f.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	address, _ := file.Manifest.FlagValue(nodesetup.APIServerComponent, "bind-address") // "" if it is not known
	return address
}

// serverVersion returns the version of the image in the API server's manifest, or "".
func serverVersion(f *node.Facts) string {
	file, _, err := f.Component(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	container, err := file.Manifest.Program(nodesetup.APIServerComponent)
	if err != nil {
		return ""
	}
	version, err := kubeadm.ImageVersion(container.Image)
	if err != nil {
		return ""
	}
	return version.String()
}
