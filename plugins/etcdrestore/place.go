package etcdrestore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// place is the output of the program without a command: where the user is, and what to run next.
type place struct {
	cli.TypeMeta
	Node    string          `json:"node,omitempty"`   // this machine, if it is a control-plane node
	Server  string          `json:"server,omitempty"` // the API server that was asked, if this machine is not a control-plane node
	Verdict results.Verdict `json:"verdict"`
	Help    string          `json:"-"` // command that lists all commands

	planeless bool // Node has no control plane
}

// showPlace makes the root command print the place if it is called without a command.
func showPlace(cmd *cobra.Command, streams cli.Streams, opts *cli.Options) {
	others := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return others(cmd, args)
		}
		p, err := lookout{node.NewNodeOptions(streams, opts)}.look(cmd.Context())
		if err != nil {
			return err
		}
		return opts.Print(streams.Out, p)
	}
}

// lookout determines where the user is.
type lookout struct{ *node.NodeOptions }

// look checks whether this machine is a control-plane node, or else whether the API server of the
// kubeconfig answers. The API server precedes an etcd without a control plane, which may belong to
// something else. look changes nothing, creates no helper pods, and does not take long.
func (o lookout) look(ctx context.Context) (place, error) {
	p := place{TypeMeta: cli.Kind("Place"), Help: hint.Plugin("").Switch("help").For(o)}
	here, noNode := node.Locate(ctx, o.NodeOptions)
	if noNode != nil && !errors.Is(noNode, nodeapi.ErrNoNode) {
		return p, noNode
	}

	all := &cli.ClusterOptions{Options: o.Options, Streams: o.Streams}
	config, err := all.RESTConfig()
	if noNode == nil && (!here.Planeless || err != nil) {
		p.Node = here.Name
		p.planeless = here.Planeless
		p.Verdict = here.Verdict
		return p, nil
	}

	if err != nil {
		p.Verdict = o.nowhere(err)
		return p, nil
	}

	p.Server = config.Host
	kube, err := all.AskKubernetes(ctx)
	if interrupted := ctx.Err(); interrupted != nil {
		return p, interrupted
	}
	if err != nil {
		p.Verdict = o.unanswered(err)
	} else {
		p.Verdict = o.answered(kube)
	}
	return p, nil
}

// nowhere returns the verdict if no cluster is known.
func (o lookout) nowhere(why error) results.Verdict {
	return results.Verdict{
		State: topology.StateUnknown, Message: fmt.Sprintf("This machine is not a control-plane node, and no API server is known: %v.", why),
		Next: []string{
			o.status(" --kubeconfig FILE"),
			o.status(o.overSSH()),
			hint.Plugin("ls", "SNAPSHOT").For(o),
		},
	}
}

// status returns the command status with these flags for the connection.
func (o lookout) status(flags string) string { return hint.Plugin("status").Via(flags).For(o) }

// overSSH returns placeholder flags for a connection over ssh, unless the hosts file has flags.
func (o lookout) overSSH() string {
	all := &cli.ClusterOptions{Options: o.Options}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	all.AddFlags(flags)
	if err := o.Recall(flags); err == nil && len(all.SSH) > 0 {
		return ""
	}
	return " --ssh root@HOST,root@HOST,root@HOST"
}

// unanswered returns the verdict if the API server does not list its nodes. It may be down, or the user
// may lack permissions.
func (o lookout) unanswered(why error) results.Verdict {
	if apierrors.IsUnauthorized(why) || apierrors.IsForbidden(why) {
		return results.Verdict{
			State: topology.StateUnknown, Message: fmt.Sprintf("The API server answers, but denies you access: %v. Use an administrator's kubeconfig, or connect to all control-plane nodes over ssh.", why),
			Next: []string{o.status(" --kubeconfig FILE"), o.status(o.overSSH())},
		}
	}
	if errors.Is(why, cli.ErrProxy) {
		return results.Verdict{
			State: topology.StateUnknown, Message: fmt.Sprintf("The API server was not reached: %v. Correct the proxy, or name the server in $NO_PROXY.", why),
			Next: []string{o.status(o.overSSH() + o.Connection())},
		}
	}
	if broken := apierrors.APIStatus(nil); errors.As(why, &broken) {
		return results.Verdict{
			State: topology.StateUnknown, Message: fmt.Sprintf("The API server only answers with an error: %v. Check that the kubeconfig names the right server, or connect to all control-plane nodes over ssh.", why),
			Next: []string{o.status(o.overSSH() + o.Connection()), o.status(" --kubeconfig FILE")},
		}
	}

	all := &cli.ClusterOptions{Options: o.Options, Streams: o.Streams}
	if steps := cli.InNode(all); steps != nil && o.overSSH() != "" {
		return results.Verdict{State: topology.StateUnknown, Message: fmt.Sprintf("The API server does not answer: %v.", why), Next: steps}
	}
	return results.Verdict{
		State: topology.StateUnknown, Message: fmt.Sprintf("The API server does not answer: %v. Connect to all control-plane nodes over ssh.", why),
		Next: []string{o.status(o.overSSH() + o.Connection())},
	}
}

// answered returns the verdict for an API server that answers. Only the nodes can show whether the
// control plane is healthy.
func (o lookout) answered(kube *topology.Kubernetes) results.Verdict {
	var unready []string
	for _, n := range kube.Nodes {
		if !n.Ready {
			unready = append(unready, n.Name)
		}
	}

	next := []string{hint.Plugin("status").For(o), hint.Plugin("save").For(o)}
	switch {
	case len(kube.Errors) > 0:
		return results.Verdict{State: topology.StateUnknown, Message: fmt.Sprintf("The API server answers, but some requests failed: %s.", strings.Join(kube.Errors, "; ")), Next: next[:1]}
	case len(unready) > 0:
		return results.Verdict{State: topology.StateDegraded, Message: fmt.Sprintf("The API server answers; of its %s, these are not ready: %s.",
			output.Count(len(kube.Nodes), "control-plane node"), strings.Join(unready, ", ")), Next: next[:1]}
	}
	nodes := english.Plural(len(kube.Nodes), "control-plane node is", "control-plane nodes are")
	return results.Verdict{State: topology.StateHealthy, Message: fmt.Sprintf("The API server answers, and its %s ready.", nodes), Next: next}
}

func (p place) Words() string {
	var text output.Page
	switch {
	case p.planeless:
		text.Section("This machine is %s, and has no control plane.", p.Node)
	case p.Node != "":
		text.Section("This machine is control-plane node %s.", p.Node)
	case p.Server != "":
		text.Section("The API server of the kubeconfig is %s.", p.Server)
	}
	p.Verdict.Words(&text)
	text.Section("All commands: %s", p.Help)
	return text.String()
}
