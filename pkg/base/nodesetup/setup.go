package nodesetup

import "path"

// Setup describes a node. All paths are paths on the node. A setting that the node does not specify has kubeadm's default.
//
// The methods treat nil as Default(), because the reports of a StatefulSet contain no setup.
type Setup struct {
	Manifests    string `json:"manifests"`          // the kubelet's staticPodPath
	Certificates string `json:"certificates"`       // kubeadm's certificatesDir
	Programs     string `json:"programs,omitempty"` // directory of kubeadm, if that is not one of the usual ones in PATH

	Etcd      Etcd       `json:"etcd"`
	Kubelet   Kubelet    `json:"kubelet"`
	Versions  Versions   `json:"versions,omitzero"`
	Elections []Election `json:"elections,omitempty"` // one for each controller that has a manifest on the node
	Installer *Installer `json:"installer,omitempty"` // nil if nothing shows that another program has run kubeadm
}

// Etcd contains the files of the etcd in the node's static pod, and of its clients.
type Etcd struct {
	DataDir     string      `json:"dataDir"`
	Server      Certificate `json:"server"`
	Peer        Certificate `json:"peer"`
	HealthCheck Certificate `json:"healthCheck,omitzero"` // kubeadm's client certificate; zero if etcd trusts another CA
	APIServer   Certificate `json:"apiServer"`            // the API server's client certificate

	InPod    Certificate `json:"inPod"`              // a client certificate, with the paths in etcd's container
	Endpoint string      `json:"endpoint,omitempty"` // a client URL; "" if etcdctl's default reaches this etcd
	Preset   []string    `json:"preset,omitempty"`   // flags of etcdctl that ETCDCTL_ variables set in the container; etcdctl refuses these flags
}

// Certificate contains the paths of a certificate, of its key, and of the CA certificate that verifies it.
type Certificate struct {
	Cert string `json:"cert"`
	Key  string `json:"key"`
	CA   string `json:"ca"`
}

// Kubelet contains the files and sockets of the node's kubelet.
type Kubelet struct {
	Node string `json:"node,omitempty"` // name of its Node; "" if neither a flag nor its certificate specifies it

	Config     string   `json:"config"` // its configuration file
	Kubeconfig string   `json:"kubeconfig"`
	RootDir    string   `json:"rootDir"`
	CertDir    string   `json:"certDir"`
	Files      []string `json:"files"` // all files from which it gets settings; some may not exist

	RuntimeEndpoint string `json:"runtimeEndpoint"`
	ImageEndpoint   string `json:"imageEndpoint"`
}

// Client returns the link to the client certificate that the kubelet renews.
func (k Kubelet) Client() string { return path.Join(k.CertDir, "kubelet-client-current.pem") }

// Versions contains the versions in the tags of the node's images. A version is "" if the tag does not show it.
type Versions struct {
	Kubernetes string `json:"kubernetes,omitempty"`
	Etcd       string `json:"etcd,omitempty"`
}

// Election describes how a controller elects its leader.
type Election struct {
	Component    string  `json:"component"`
	Disabled     bool    `json:"disabled,omitempty"` // the controller always acts, and holds no lease
	Namespace    string  `json:"namespace"`
	Lease        string  `json:"lease"`
	LeaseSeconds float64 `json:"leaseSeconds,omitempty"` // see Duration; 0 for the default
}

// DefaultElection returns the election of a controller that has no flags for it.
func DefaultElection(component string) Election {
	return Election{Component: component, Namespace: "kube-system", Lease: component}
}

// OrDefault returns s, or Default() if s is nil.
func (s *Setup) OrDefault() *Setup {
	if s == nil {
		return Default()
	}
	return s
}

// PKI returns the path of a file in kubeadm's directory for certificates.
func (s *Setup) PKI(name string) string { return path.Join(s.OrDefault().Certificates, name) }

// ParkedDir returns the directory in which runs keep disabled manifests, each in a subdirectory. It is next to the
// manifest directory, so that it is almost certainly on the same mount.
func ParkedDir(manifests string) string { return path.Join(path.Dir(manifests), "etcd-restore") }
