package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// advice writes commands that the user can paste, with the flags for the same nodes.
type advice struct {
	*cli.ClusterOptions
	members string   // value of --members
	exclude []string // values of --exclude-node
	source  string   // argument of recover; "" if it needs none

	again func(exclude, destroyed []string) hint.Command // repeats recover, with further nodes; nil for status
}

// look returns the command that asks the nodes again, with these flags for the connection.
func (o advice) look(flags string) string {
	if o.again != nil {
		return o.again(nil, nil).Via(flags).For(o)
	}
	return hint.Plugin("status").Via(flags).For(o)
}

// recover returns the command that carries out the actions of the diagnosis.
func (o advice) recover(plane *topology.ControlPlane) hint.Command {
	if o.again != nil {
		return o.again(nil, nil)
	}

	var excluded []string
	for _, n := range plane.Nodes {
		if n.Excluded {
			excluded = append(excluded, n.Name)
		}
	}
	return hint.Plugin("recover", o.source).List("exclude-node", excluded)
}

// Commands returns the next steps as commands that the user can paste. It prints no shell for what recover does.
func (o advice) Commands(plane *topology.ControlPlane) []string {
	reader := decision.Reader{ByHand: o.StatefulSet.Target != "" || o.members != ""} // recover has no --members
	if !reader.ByHand && remedy.Choose(plane, false).ReplacesSteps() {
		return []string{o.recover(plane).For(o)}
	}
	return o.CommandsFor(plane, reader.List(plane.Decision().Steps))
}

// CommandsFor converts the list of a decision.Reader to commands that the user can paste.
func (o advice) CommandsFor(plane *topology.ControlPlane, steps []decision.Step) []string {
	return targetOf(o.ClusterOptions).commands(o, plane, steps)
}

func (onHosts) commands(o advice, plane *topology.ControlPlane, steps []decision.Step) (all []string) {
	if plane.Verdict.State == topology.StateUnknown && !anyAnswered(plane) {
		if wayIn := cli.InNode(o.ClusterOptions); wayIn != nil {
			return wayIn
		}
		if len(o.SSH) == 0 {
			return append(all, o.look(o.overSSH(plane)))
		}

		for i := range plane.Nodes { // ssh prints more details, and asks about unknown host keys
			if n := &plane.Nodes[i]; n.State == topology.Unreached || n.State == topology.NoReport {
				all = append(all, o.login(n))
			}
		}
		return append(slices.DeleteFunc(all, func(c string) bool { return c == "" }), o.status(plane))
	}

	repeatsRecover := func(a, b string) bool { return a == b && a == o.recover(plane).For(o) }
	return slices.CompactFunc(o.steps(plane, steps, o.command), repeatsRecover)
}

// steps returns the command for each step that has one. saved is the file that the step save creates.
func (o advice) steps(plane *topology.ControlPlane, steps []decision.Step, command func(_ *topology.ControlPlane, _ decision.Step, saved string) string) []string {
	all := []string{}
	for _, s := range steps {
		if decision.Is[decision.Login](s) && cli.InNode(o.ClusterOptions) != nil {
			return append(all, cli.InNode(o.ClusterOptions)...)
		}
		if c := command(plane, s, snapshotName(plane)); c != "" {
			all = append(all, c)
		}
	}
	if url := archivers.EndedURL(plane); url != "" && plane.Verdict.State == topology.StateHealthy {
		all = append(all, hint.Plugin("archive install", url).For(o))
	}
	return all
}

// askHosts returns the command that repeats the diagnosis with the additional hosts of a step.
func (o advice) askHosts(plane *topology.ControlPlane, ask decision.Ask) string {
	if len(o.SSH) == 0 && !o.Local {
		var others topology.ControlPlane
		if plane.Kubernetes == nil || len(plane.External()) == 0 { // otherwise, helper pods reach the control-plane nodes
			inStep := func(n topology.Node) bool { return slices.Contains(ask.Nodes, n.Name) }
			others.Nodes = slices.DeleteFunc(slices.Clone(plane.Nodes), inStep)
		}
		return o.look(o.overSSH(&others, ask.Hosts...))
	}
	return o.status(plane, o.Logins(ask.Hosts...)...)
}

// login returns the command that shows why a node cannot be asked, or "" if only --ssh-sudo is missing.
func (o advice) login(n *topology.Node) string {
	if n != nil && cli.NeedsSudo(o.ClusterOptions, n.Host) {
		return ""
	}
	return o.on(n, "true")
}

// status returns the command that asks the nodes again, with --ssh-sudo if one of them needs it.
func (o advice) status(plane *topology.ControlPlane, moreHosts ...string) string {
	needsSudo := func(n topology.Node) bool { return !n.Excluded && cli.NeedsSudo(o.ClusterOptions, n.Host) }
	return o.look(o.Way(moreHosts...) + hint.Command{}.When(slices.ContainsFunc(plane.Nodes, needsSudo), "ssh-sudo").Words())
}

// anyAnswered reports whether any node has answered.
func anyAnswered(plane *topology.ControlPlane) bool {
	return slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool {
		return n.Report != nil || n.State == topology.Bare
	})
}

// overSSH returns the flags for a connection to the nodes, and to other hosts, over ssh.
func (o advice) overSSH(plane *topology.ControlPlane, others ...string) string {
	var hosts []string
	for _, n := range plane.Nodes {
		hosts = append(hosts, "root@"+cmp.Or(n.Host, n.Name))
	}
	for _, host := range others {
		if plane.Node(host) == nil {
			hosts = append(hosts, "root@"+host)
		}
	}
	return cmp.Or(cli.OverSSH(hosts...), " --ssh root@HOST,root@HOST,root@HOST") + o.Connection()
}

// planned returns the snapshot for plan: the given one, or the one that save will create.
func (o advice) planned(plane *topology.ControlPlane, given, saved string) string {
	switch {
	case given != "":
		return given
	case plane.Verdict.Salvage != nil, plane.Verdict.State == topology.StateSplit, plane.Divergent:
		return saved
	}
	return "SNAPSHOT"
}

// exclusionFlags returns the flags that leave out nodes which would block a restore.
func exclusionFlags(plane *topology.ControlPlane) string {
	excluded, destroyed := plane.ToLeaveOut()
	return hint.Command{}.Flag("exclude-node", excluded...).Flag("assert-destroyed", destroyed...).Words()
}

// on returns a command that runs on a node, over ssh if the user connects that way.
func (o advice) on(n *topology.Node, command string) string {
	if n == nil {
		return ""
	}
	for _, host := range o.SSH {
		if ssh.NameOf(host) != n.Host {
			continue
		}

		login := "ssh "
		if cli.SudoAsks(o.ClusterOptions) || opensEditor(command) {
			login += "-t "
		}
		if o.SSHConfig != "" {
			login += "-F " + output.Quote(o.SSHConfig) + " "
		}

		if o.SSHSudo {
			command = asRoot(command)
		}
		if strings.ContainsAny(command, "$'|;&") { // the local shell would interpret these characters
			command = output.Quote(command)
		}
		return login + output.Quote(host) + " " + command
	}
	return fmt.Sprintf("%s  # on %s", command, n.Name)
}

// asRoot returns a command line that runs all programs of the given one with sudo.
func asRoot(command string) string {
	if several := strings.ContainsAny(command, "$|;&"); several && !strings.HasPrefix(command, "sh -c ") {
		return "sudo sh -c " + output.Quote(command)
	}
	return "sudo " + command
}

// removal returns the command that removes the member of a node.
func (o advice) removal(plane *topology.ControlPlane, n *topology.Node) string {
	if n.Asserted() {
		return o.recover(plane).For(o)
	}
	return o.recover(plane).Flag("assert-destroyed", n.MemberName()).For(o)
}

// etcdctl returns the command that runs etcdctl in the pod of a serving member, or of the given node. Without such a pod, it
// returns recover, because a node may have neither etcdctl nor crictl.
func (o advice) etcdctl(plane *topology.ControlPlane, node, args string) string {
	k := plane.Kubernetes
	if k == nil || k.Unproven {
		return o.recover(plane).For(o)
	}

	for _, pod := range k.Pods {
		n := plane.Node(pod.Node)
		if n != nil && (n.Name == node || node == "" && n.State == topology.Serving) {
			return o.Kubectl("-n kube-system exec " + output.Quote(pod.Name) + " -- " + setupOf(n).Etcdctl(args))
		}
	}
	return o.recover(plane).For(o)
}

// setupOf returns the setup of a node, or nil if the node has not reported one.
func setupOf(n *topology.Node) *nodesetup.Setup {
	if n.Report == nil {
		return nil
	}
	return n.Report.Setup
}

// changeCluster returns a kubectl command that changes the cluster of these nodes. The user's
// kubeconfig may belong to another cluster with the same names. Unless the API server is known to be
// the right one, the command runs on a node.
func (o advice) changeCluster(plane *topology.ControlPlane, args string) string {
	throughKubernetes := len(o.SSH) == 0 && !o.Local
	if proven := plane != nil && plane.Kubernetes != nil && !plane.Kubernetes.Unproven; throughKubernetes || proven {
		return o.Kubectl(args)
	}
	if plane != nil {
		for i := range plane.Nodes {
			if n := &plane.Nodes[i]; n.Report != nil && n.Report.Role.HasAPIServer() && !n.Excluded {
				return o.on(n, n.Report.Setup.Kubectl(args))
			}
		}
	}
	return cli.OwnKubectl + args + "  # on a control-plane node"
}

// Rejoin returns the command that brings a node back, with the flags for a connection to all
// nodes including this one.
func (o advice) Rejoin(plane *topology.ControlPlane, name string) string {
	if plane != nil {
		if n := plane.Node(name); n != nil { // name may be the name of the node's etcd member
			name = n.Name
		}
	}

	rejoin := hint.Plugin("rejoin", name)
	text := rejoin.For(o)
	if len(o.SSH) == 0 {
		return text // helper pods reach every node; with --local alone there is no other node
	}

	host := hostOf(plane, name)
	switch {
	case host == "":
		return rejoin.Via(o.Way(cli.AnyHost)).For(o)
	case slices.ContainsFunc(o.SSH, func(given string) bool { return ssh.NameOf(given) == host }):
		return text // the flags contain its --ssh already
	case plane.Node(name).Host != "": // it is this machine
		return text
	}
	return rejoin.Via(o.Way(o.Logins(host)...)).For(o)
}

// hostOf returns the host of a node: its name in the transport, or else the host in its peer URL.
func hostOf(plane *topology.ControlPlane, name string) string {
	if plane == nil {
		return ""
	}
	n := plane.Node(name)
	if n == nil {
		return ""
	}

	if n.Host != "" || n.Member == nil || len(n.Member.PeerURLs) == 0 {
		return n.Host
	}
	u, err := url.Parse(n.Member.PeerURLs[0])
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// PlanAgain returns the command that makes a new plan with the choices of a stored one.
func (o advice) PlanAgain(snapshot string, stored *clusterrestore.Plan) string {
	return hint.Plugin("plan", snapshot).Shell(storedFlags(stored)).For(o)
}

// storedFlags returns the flags with which a plan in a file was made.
func storedFlags(p *clusterrestore.Plan) string {
	d := &p.Decision
	return hint.Command{}.Flag("exclude-node", p.Excluded...).Flag("assert-destroyed", d.Destroyed...).
		When(d.Snapshot.SkipHashCheck, "skip-hash-check").When(d.Snapshot.Corrupt, soundness.AllowFlag).When(d.Downgrade != "", "downgrade").Words()
}

// deniedSteps returns the steps in the hint of an error if an API server denies access to the nodes.
func deniedSteps(why error, hints hint.Target) (steps []string) {
	denials := []error{helperpod.ErrCredentials, helperpod.ErrFull, helperpod.ErrForbidden, helperpod.ErrAdmission}
	if !slices.ContainsFunc(denials, func(known error) bool { return errors.Is(why, known) }) {
		return nil
	}

	var commands []string
	text := hint.AdviceOf(why).Text(func(c hint.Command) string {
		commands = append(commands, c.For(hints))
		return "\n" + c.For(hints) + "\n"
	})

	for line := range strings.Lines(text) {
		if line = strings.Trim(line, "; \n"); slices.Contains(commands, line) {
			steps = append(steps, line)
		} else if line != "" {
			steps = append(steps, strings.Split("# "+strings.ReplaceAll(line, "; ", "\n# "), "\n")...)
		}
	}
	return steps
}

// opensEditor reports whether a command needs a terminal.
func opensEditor(command string) bool {
	args := strings.Fields(command)
	if len(args) == 0 {
		return false
	}
	kubectlEdit := args[0] == "kubectl" && slices.Contains(args, "edit")
	return args[0] == "vi" || kubectlEdit
}
