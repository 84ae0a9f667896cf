package noderebuild

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// APIVersion and Kind identify a plan.
const (
	APIVersion = "etcd-restore/v1"
	Kind       = "RebuildPlan"
)

// Plan has all parameters of a run on this machine. With a snapshot, the machine is the first one of the rebuilt
// cluster. Without one, it joins the others.
type Plan struct {
	APIVersion string    `json:"apiVersion"`
	Kind       string    `json:"kind"`
	Created    time.Time `json:"created"`
	ID         string    `json:"id"`

	Snapshot  string `json:"snapshot,omitempty"`
	SHA256    string `json:"sha256,omitempty"`  // of the snapshot's database
	Corrupt   bool   `json:"corrupt,omitempty"` // the snapshot has the alarm CORRUPT, which the user has accepted
	Member    string `json:"member"`            // name of this machine, for etcd and Kubernetes
	Address   string `json:"address"`
	Token     string `json:"initialClusterToken,omitempty"`
	ClusterID string `json:"clusterID,omitempty"` // hex, of the new cluster of one member
	DataDir   string `json:"dataDir"`

	Certificates string `json:"certificatesDir,omitempty"` // where the machine gets the CAs; "": kubeadm's default
	CRISocket    string `json:"criSocket,omitempty"`       // of the container runtime; "": kubeadm detects it

	PKI     string   `json:"pki"`    // directory with the backup of the CAs
	Files   []File   `json:"files"`  // files to copy to the machine, which does not have them
	Stays   []string `json:"stays"`  // existing files, which stay although the backup has others
	Before  []string `json:"before"` // existing files that "kubeadm reset" would remove
	Version string   `json:"kubernetesVersion"`
	Port    int      `json:"apiServerPort,omitempty"` // 0: 6443
	// Carried has the manual edits of kubeadm's old manifests, by component, that are now in its configuration. Lost has
	// those that it does not support, or that name a removed machine, and the flags of the old kubelet.
	Carried map[string][]string `json:"carried,omitempty"`
	Lost    map[string][]string `json:"lost,omitempty"`
	// Endpoint is the host and port that all nodes use for the API server; "": this machine's address. WasAt is the URL
	// that the old nodes use, if it is another one.
	Endpoint   string   `json:"controlPlaneEndpoint,omitempty"`
	WasAt      string   `json:"oldServer,omitempty"`
	Archive    string   `json:"archive,omitempty"` // URL of the cluster's archive, "" if it is unknown
	Config     string   `json:"kubeadmConfig,omitempty"`
	Join       []string `json:"join,omitempty"`                  // arguments of "kubeadm join"; empty with a snapshot
	IgnoreErrs []string `json:"ignorePreflightErrors,omitempty"` // names of kubeadm's checks

	// Protected has the modes of the directories above Files and Before that were not open to all users, by path.
	Protected map[string]fs.FileMode `json:"protected,omitempty"`

	// Tainted contains for each old control-plane Node whether it had the taint with which kubeadm keeps ordinary pods away.
	Tainted map[string]bool `json:"tainted,omitempty"`

	root    string             // CA certificates that the pods of the cluster trust; "" if the snapshot has none
	old     []contents.Machine // the control-plane machines in the snapshot
	sockets []string           // of the container runtimes that their Nodes name
	oldPort int                // of an API server's pod in the snapshot; 0 if there is none
}

// Encode returns the plan as JSON.
func (p *Plan) Encode() ([]byte, error) { return notation.EncodeDocument(p) }

// IsPlan reports whether a text is the plan of a rebuild.
func IsPlan(text []byte) bool { return notation.KindOfDocument(text) == Kind }

// Decode reads a plan. It refuses unknown fields.
func Decode(text []byte) (*Plan, error) {
	var p Plan
	if err := notation.DecodeDocument(text, APIVersion, Kind, &p); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPlan, err)
	}
	if !notation.IsRunID(p.ID) || !path.IsAbs(p.DataDir) { // both are used in paths
		return nil, fmt.Errorf("%w: invalid ID %q or data directory %q", ErrPlan, p.ID, p.DataDir)
	}
	return &p, nil
}

// Machine identifies the new machine.
type Machine struct {
	ID      string   // of the run; "": a new ID
	Name    string   // "": the host name
	Address string   // "": the address in Network, or else the one that kubeadm would choose
	Network string   // CIDR
	Ignore  []string // names of kubeadm's checks to ignore
	Now     time.Time
}

// Request has the user's choices for a rebuild.
type Request struct {
	Machine
	Snapshot  *snapshot.File
	Config    string   // ClusterConfiguration of kubeadm; "": the one in the snapshot
	PKI       string   // directory with the files of the CAs, and perhaps other files of the old machines
	Endpoint  string   // new HOST:PORT of the API servers; "": unchanged
	Destroyed []string // old members that, as the user asserts, will never run again
	Archive   string   // URL of the archive that contains the snapshot, "" if there is none

	AllowCorrupt bool // accept a snapshot with the alarm CORRUPT
}

// Make checks that the cluster can be rebuilt on this machine, and returns a plan. It changes nothing.
func Make(ctx context.Context, host kubeadm.Node, r Request) (*Plan, error) {
	p, err := r.plan()
	if err != nil {
		return nil, err
	}
	if err := checkVersion(r.Snapshot); err != nil {
		return nil, err
	}

	state, err := soundness.OfFile(ctx, r.Snapshot)
	if err != nil {
		return nil, err
	}
	state.AllowCorrupt = r.AllowCorrupt
	if err := state.Check(soundness.Restore); err != nil {
		return nil, err
	}
	p.Corrupt = state.Corrupt()

	if p.Snapshot, err = filepath.Abs(r.Snapshot.Name()); err != nil { // the run may be resumed from another directory
		return nil, err
	}
	if p.PKI, err = filepath.Abs(r.PKI); err != nil {
		return nil, err
	}
	if p.Files, err = filesIn(p.PKI, p.Member); err != nil {
		return nil, err
	}

	cluster, err := identity.New(p.initialCluster(), nil)
	if err != nil {
		return nil, err
	}
	p.Token = cluster.Token
	p.ClusterID = fmt.Sprintf("%x", cluster.ID)

	p.Archive = r.Archive
	if p.old, err = contents.MachinesIn(ctx, r.Snapshot); err != nil {
		return nil, err
	}
	if err := p.configure(ctx, host, r); err != nil {
		return nil, err
	}

	if err := p.check(ctx, host, r); err != nil {
		return nil, err
	}

	p.SHA256, _, err = r.Snapshot.Digest(ctx)
	return p, err
}

// checkVersion refuses a snapshot of an etcd that is newer than this program.
func checkVersion(f *snapshot.File) error {
	facts, err := f.Facts()
	if err != nil {
		return err
	}

	version := notation.VersionOfData(facts.ClusterVersion, facts.StorageVersion)
	return safety.MinorNotTooNew("the snapshot's etcd "+version, version)
}

// cluster returns the new etcd cluster, which has only this member.
func (p *Plan) cluster() (*membership.Cluster, error) {
	return membership.New(p.initialCluster(), p.Token, nil)
}

// initialCluster returns etcd's --initial-cluster for the new cluster.
func (p *Plan) initialCluster() string { return p.Member + "=" + peerURL(p.Address) }

// plan returns a new plan for the machine, with kubeadm's defaults.
func (m Machine) plan() (*Plan, error) {
	p := &Plan{
		APIVersion: APIVersion, Kind: Kind, Created: m.Now.UTC().Truncate(time.Second), ID: m.ID, Member: m.Name, Address: m.Address,
		DataDir: nodesetup.DefaultDataDir, Files: []File{}, Stays: []string{}, Before: []string{}, IgnoreErrs: m.Ignore,
	}
	p.ID = cmp.Or(p.ID, notation.RandomRunID(m.Now))

	if p.Member == "" {
		name, err := os.Hostname()
		if err != nil {
			return nil, err
		}
		p.Member = strings.ToLower(name)
	}

	if p.Address == "" {
		var err error
		if p.Address, err = m.address(); err != nil {
			return nil, hint.New(fmt.Errorf("%w: %w", ErrMachine, err), "name the network in which the other machines reach it, such as 10.0.0.0/24: --network CIDR")
		}
	}
	return p, nil
}

// address returns the machine's address in the network, or that of the default route.
func (m Machine) address() (string, error) {
	if m.Network == "" {
		ip, err := utilnet.ChooseHostInterface()
		if err != nil {
			return "", err
		}
		return ip.String(), nil
	}

	network, err := netip.ParsePrefix(m.Network)
	if err != nil {
		return "", err
	}
	all, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}

	var own []string
	for _, a := range all {
		if ip, err := netip.ParsePrefix(a.String()); err == nil && network.Contains(ip.Addr()) {
			own = append(own, ip.Addr().String())
		}
	}

	if len(own) != 1 {
		return "", fmt.Errorf("it has %d addresses in %s", len(own), network)
	}
	return own[0], nil
}
