package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// Rebuild starts a cluster on a new machine. All paths are on that machine.
type Rebuild struct {
	Snapshot  string
	Config    string   // file with the ClusterConfiguration; "": it is in the snapshot
	Endpoint  string   // new address of the API server; "": it has not changed
	Destroyed []string // old members that will never run again
	Archive   string   // URL of the archive from which the snapshot is; "" for none
	Ignore    []string // checks of kubeadm whose errors become warnings
	Network   string   // CIDR of the machines; "" is the network of the default route

	AllowCorrupt bool // accept a snapshot with the alarm CORRUPT

	PKI string // file with the tar archive that PlanRebuild has received
	ID  string // of the plan that PlanRebuild has returned
}

func (r Rebuild) arguments() arguments {
	args := command("rebuild", r.Snapshot).flag("kubeadm-config", r.Config).flag("endpoint", r.Endpoint).each("assert-destroyed", r.Destroyed)
	if r.AllowCorrupt {
		args = args.with("--" + soundness.AllowFlag)
	}
	return args.flag("from-archive", r.Archive).list("ignore-preflight-errors", r.Ignore).flag("network", r.Network)
}

// Job returns the job with a name.
func (r Rebuild) Job(name string) transport.Job {
	return r.arguments().flag("pki", r.PKI).with("--yes").flag("id", r.ID).job(name)
}

// PlanRebuild returns the plan for the first machine, and pulls missing images. pki is a tar archive with the certificate
// authorities. The machine does not store it.
func (c Client) PlanRebuild(ctx context.Context, r Rebuild, pki []byte) (noderebuild.Plan, error) {
	return invoke[noderebuild.Plan](ctx, c, invocation{args: r.arguments().with("--pki", "-", "--dry-run").json(), stdin: pki, timeout: workTimeout})
}

// Invitation lets a new machine join a cluster as a control-plane node.
type Invitation struct {
	Join  []string `json:"join"`  // arguments of kubeadm join
	Files []byte   `json:"files"` // tar archive

	Tainted map[string]bool `json:"tainted,omitempty"` // from the plan of the first machine
}

// Invite creates a token, and returns an encoded [Invitation]. It waits for an API server at the endpoint of the cluster.
func (c Client) Invite(ctx context.Context) ([]byte, error) {
	return c.raw(ctx, request{name: "invite", timeout: checkTimeout})
}

// Join adds a new machine to a cluster.
type Join struct {
	Ignore  []string // checks of kubeadm whose errors become warnings
	Network string   // CIDR of the machines; "" is the network of the default route

	Invitation string // path on the machine
	ID         string // of the plan that PlanJoin has returned
}

func (j Join) flags(a arguments) arguments {
	return a.list("ignore-preflight-errors", j.Ignore).flag("network", j.Network)
}

// Job returns the job with a name.
func (j Join) Job(name string) transport.Job {
	return j.flags(command("join", j.Invitation).flag("id", j.ID)).job(name)
}

// PlanJoin returns the plan for a machine. It refuses a machine that is not empty.
func (c Client) PlanJoin(ctx context.Context, j Join) (noderebuild.Plan, error) {
	return invoke[noderebuild.Plan](ctx, c, invocation{args: j.flags(command("join")), timeout: workTimeout})
}
