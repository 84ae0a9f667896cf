package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ClusterOptions contains the flags of all commands for a whole control plane. They specify how to
// connect to its nodes.
type ClusterOptions struct {
	*Options
	SSH         []string
	SSHConfig   string
	SSHSudo     bool
	Local       bool
	NodeProgram string
	HelperImage string
	StatefulSet StatefulSetFlags // only some commands add these flags

	Streams Streams
	Pods    PodOptions
	// SurveyTimeout is set by a command that begins with a survey. Then Connect asks each node as soon as it is reached,
	// with this time limit.
	SurveyTimeout time.Duration
	// Workers is set by a command that prints a diagnosis. Then surveys also ask the API server about all kubelets.
	Workers bool

	group    *ssh.Group // nil before the first connection
	inPods   []string   // nodes with helper pods
	confined []string   // nodes whose helper pods only see their mounts
	notRoot  []string   // hosts on which the user of ssh is not root
	aliases  []string   // hosts that were reported as a second name of a machine

	builds transport.Program // the result of ProgramFor
}

// AddFlags adds the flags to fs.
func (o *ClusterOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringArrayVar(&o.SSH, "ssh", nil, "connect to `[USER@]HOST` over ssh; repeat for each control-plane node and each host of etcd")
	fs.StringVar(&o.SSHConfig, "ssh-config", "", "ssh configuration `FILE` (default: ssh's own)")
	fs.BoolVar(&o.SSHSudo, "ssh-sudo", false, "use sudo to become root on the nodes")
	fs.BoolVar(&o.Local, "local", false, "this machine is one of the nodes; connect to the other nodes with --ssh (default on a control-plane node whose API server is down)")
	fs.StringVar(&o.HelperImage, "helper-image", "", "`IMAGE` for the helper pods, already present on every node (default: the image of kube-proxy, a network plugin or a static pod); for a StatefulSet, any image with a shell")
	fs.StringVar(&o.NodeProgram, "node-program", "", "`FILE` with this program built for the nodes, if they have another platform than this machine")
}

// Validate reports invalid and conflicting flags.
func (o *ClusterOptions) Validate() error {
	o.validated = o
	if len(o.SSH) == 0 && (o.SSHConfig != "" || o.SSHSudo) {
		return errors.New("--ssh-config and --ssh-sudo need --ssh HOST")
	}
	for i, host := range o.SSH {
		if slices.Contains(o.SSH[:i], host) {
			return fmt.Errorf("--ssh %s is given twice", host)
		}
	}
	return o.StatefulSet.validate()
}

// Connect connects to all nodes concurrently. It returns an error if no node can be reached. If only
// some cannot be reached, they may be down, and Connect reports them in Nodes.Failed. The caller has to
// close the nodes.
func (o *ClusterOptions) Connect(ctx context.Context) (*fleet.Nodes, error) {
	o.connected = o
	if o.StatefulSet.Target != "" {
		return o.connectWorkPods(ctx)
	}

	program, err := ProgramFor(o)
	if err != nil {
		return nil, err
	}

	var headStart *fleet.HeadStart
	if o.SurveyTimeout > 0 {
		headStart = fleet.NewHeadStart(ctx, workstation{o}, o.SurveyTimeout)
	}

	var nodes *fleet.Nodes
	if len(o.SSH) == 0 && !o.Local {
		nodes, err = o.ConnectPods(ctx, program, nil)
		o.podsFailed = err != nil && ctx.Err() == nil
		err = o.withWayIn(err)
	} else {
		nodes, err = o.connectHosts(ctx, program, headStart)
	}
	if nodes == nil {
		headStart.Stop()
		return nil, err
	}

	nodes.HeadStart = headStart
	if o.assumedLocal && len(o.SSH) == 0 {
		o.watchUnasked(ctx, nodes)
	}
	return nodes, err
}

// connectHosts connects to this machine and the hosts of --ssh. headStart may be nil.
func (o *ClusterOptions) connectHosts(ctx context.Context, program transport.Program, headStart *fleet.HeadStart) (*fleet.Nodes, error) {
	here, err := o.here()
	if err != nil {
		return nil, err
	}

	group := o.sshGroup(ctx)
	dialled := make([]transport.Node, len(o.SSH))
	errs := make([]error, len(o.SSH))
	var all sync.WaitGroup
	for i, host := range o.SSH {
		all.Go(func() {
			node, err := ssh.Dial(ctx, ssh.Config{Host: host, ConfigFile: o.SSHConfig, Sudo: o.SSHSudo, Group: group, Program: program})
			if err != nil {
				errs[i] = err
				return
			}
			dialled[i] = node
			headStart.Ask(node)
		})
	}
	all.Wait()

	nodes := &fleet.Nodes{All: here}
	o.notRoot = nil
	for i, node := range dialled {
		if errors.Is(errs[i], transport.ErrNotRoot) {
			o.notRoot = append(o.notRoot, ssh.NameOf(o.SSH[i]))
		}
		if errs[i] != nil {
			nodes.Failed = append(nodes.Failed, fleet.Unreached{Name: ssh.NameOf(o.SSH[i]), Err: errs[i]})
			continue
		}
		nodes.All = append(nodes.All, node)
	}

	nodes.All = o.WithoutAliases(ctx, nodes.All)
	if err := ctx.Err(); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	if err := localMistake(errs); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	if len(nodes.All) == 0 {
		return nodes, fmt.Errorf("%w: %w", fleet.ErrNotConnected, errors.Join(errs...)) // with the hosts that were tried
	}
	return nodes.Hold(ctx), nil
}

// here returns this machine if --local is set.
func (o *ClusterOptions) here() ([]transport.Node, error) {
	if !o.Local {
		return nil, nil
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	name, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	return []transport.Node{transport.NewLocal(strings.ToLower(name), program)}, nil // the kubelet uses lower case, too
}

// localMistake returns the first error whose cause is the command line or this machine, not a node.
func localMistake(errs []error) error {
	for _, err := range errs {
		if reason.Has(err, reason.SSHConfig) {
			return exitcode.Usage(err)
		}
		if errors.Is(err, ssh.ErrHost) || errors.Is(err, ssh.ErrNoSSH) {
			return err
		}
	}
	return nil
}

// PodOptions contains the requirements of a command for its helper pods.
type PodOptions struct {
	DataOnly bool          // the command only uses etcd or its data, so a confined pod needs no access to processes
	Clients  bool          // the command also works on nodes whose API server uses etcd on other hosts
	Replaces bool          // the command replaces etcd's data, so it refuses distributions that manage etcd themselves
	Deadline time.Duration // 0 means the default
	Patience time.Duration // time limit for the start of a pod; 0 means the default
}

// Cluster returns the cluster in kubectl's flags.
func (o *ClusterOptions) Cluster() (*helperpod.Cluster, error) {
	config, err := o.RESTConfig()
	if errors.Is(err, ErrKubeconfig) {
		return nil, err
	}
	if err != nil {
		return nil, output.WithHint(fmt.Errorf("%w: no API server is known: %w", fleet.ErrNotConnected, err),
			"give a kubeconfig: --kubeconfig FILE; or connect to all nodes over ssh: --ssh root@HOST,root@HOST ...")
	}
	return helperpod.Connect(config)
}

// ConnectPods creates a helper pod on every control-plane node that is not in except, concurrently.
func (o *ClusterOptions) ConnectPods(ctx context.Context, program transport.Program, except []string) (*fleet.Nodes, error) {
	cluster, err := o.Cluster()
	if err != nil {
		return nil, err
	}

	opts := helperpod.Options{Program: program, Image: o.HelperImage, HostPID: !o.Pods.DataOnly, Clients: o.Pods.Clients || len(o.SSH) > 0, Replaces: o.Pods.Replaces, Deadline: o.Pods.Deadline, StartTimeout: o.Pods.Patience}
	targets, err := cluster.Targets(ctx, opts)
	if err != nil {
		return nil, err
	}
	targets = slices.DeleteFunc(targets, func(t helperpod.Target) bool { return slices.Contains(except, t.Name) })
	for _, t := range targets {
		o.inPods = append(o.inPods, t.Name)
	}

	opened := make([]*helperpod.Node, len(targets))
	errs := make([]error, len(targets))
	var all sync.WaitGroup
	for i, t := range targets {
		all.Go(func() { opened[i], errs[i] = cluster.Open(ctx, t, opts) })
	}
	all.Wait()

	nodes := &fleet.Nodes{}
	for i, t := range targets {
		if errs[i] != nil {
			nodes.Failed = append(nodes.Failed, fleet.Unreached{Name: t.Name, Err: errs[i], Pod: true})
			continue
		}
		nodes.All = append(nodes.All, opened[i])
		if opened[i].Root() != "/" && !slices.Contains(o.confined, t.Name) {
			o.confined = append(o.confined, t.Name)
		}
	}

	if err := ctx.Err(); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	if len(nodes.All) == 0 {
		return nil, fmt.Errorf("%w: %w", fleet.ErrNotConnected, errors.Join(errs...))
	}
	return nodes.Hold(ctx), nil
}
