package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Observer adds an address to this machine that no network fault affects, and returns it. Clients that use
// this address can always reach the nodes.
func (l *Lab) Observer(t etcdtest.T) string {
	t.Helper()
	address := l.Address(t, 2)
	l.Host(t, time.Minute, "ip addr replace "+address+l.prefix()+" dev lab"+l.number(t))
	return address
}

// Address returns the address with that number in the lab's network. This machine has number 1.
func (l *Lab) Address(t etcdtest.T, end int) string {
	t.Helper()
	if l.options.IPv6 {
		return fmt.Sprintf("fd89:%s::%d", l.number(t), end)
	}
	return fmt.Sprintf("10.89.%s.%d", l.number(t), end)
}

func (l *Lab) prefix() string {
	if l.options.IPv6 {
		return "/64"
	}
	return "/24"
}

// Cut drops all packets between the node and the other nodes, in both directions. Connections are not
// refused, but time out, like with a broken switch.
func (n *Node) Cut(t etcdtest.T) {
	t.Helper()
	n.cut(t, n.others(t))
}

// CutAll is like Cut, but also drops packets between the node and this machine, which runs the workstations
// and the load balancer.
func (n *Node) CutAll(t etcdtest.T) {
	t.Helper()
	n.cut(t, append(n.others(t), n.lab.Address(t, 1)))
}

func (n *Node) others(t etcdtest.T) (addresses []string) {
	for _, other := range n.lab.all() {
		if other != n {
			addresses = append(addresses, other.Address(t))
		}
	}
	return addresses
}

// cut uses its own chain, because the node has other rules.
func (n *Node) cut(t etcdtest.T, from []string) {
	t.Helper()
	n.iptables(t, `-N CUT
		-I INPUT -j CUT
		-I OUTPUT -j CUT`)
	for _, address := range from {
		n.iptables(t, fmt.Sprintf("-A CUT -s %[1]s -j DROP\n-A CUT -d %[1]s -j DROP", address))
	}
	n.isCut = true
	t.Cleanup(func() {
		if n.isCut { // the test has failed, and other tests may use the cluster
			n.Heal(endless{t})
		}
	})
}

// endless is a test whose context does not end, for cleanups.
type endless struct{ etcdtest.T }

func (e endless) Context() context.Context { return context.WithoutCancel(e.T.Context()) }

// Heal ends the effect of Cut or CutAll.
func (n *Node) Heal(t etcdtest.T) {
	t.Helper()
	n.iptables(t, `-D INPUT -j CUT
		-D OUTPUT -j CUT
		-F CUT
		-X CUT`)
	n.isCut = false
}

// Move changes the node's address to the one with that number in the lab's network, and updates the load
// balancer.
func (n *Node) Move(t etcdtest.T, number int) {
	t.Helper()
	old := n.Address(t)
	n.number = number
	n.lab.Host(t, time.Minute, strings.NewReplacer("NETNS", n.link(t), "OLD", old, "NEW", n.Address(t), "GATEWAY", n.lab.Address(t, 1), "PREFIX", n.lab.prefix()).Replace(`
		ip -n NETNS address delete OLDPREFIX dev eth0
		ip -n NETNS address add NEWPREFIX dev eth0
		ip -n NETNS route replace default via GATEWAY
		sed -i 's/ OLD:/ NEW:/' "$1/haproxy.cfg"
		"$0" balancer stop
		"$0" balancer start`))
}

// Slow limits the bandwidth to the node. rate has the format of tc, such as 10mbit.
func (n *Node) Slow(t etcdtest.T, rate string) {
	t.Helper()
	n.lab.Host(t, time.Minute, "tc qdisc replace dev "+n.link(t)+" root tbf rate "+rate+" burst 64k latency 100ms")
}

// Fast removes the limit of Slow.
func (n *Node) Fast(t etcdtest.T) {
	t.Helper()
	n.lab.Host(t, time.Minute, "tc qdisc del dev "+n.link(t)+" root")
}

// link returns the name of the node's network namespace, which is also the name of its network interface on
// this machine.
func (n *Node) link(t etcdtest.T) string { return "lab" + n.lab.number(t) + "-" + n.Name }

// iptables changes the node's rules from this machine, whether the node is on or off.
func (n *Node) iptables(t etcdtest.T, commands string) {
	t.Helper()
	for line := range strings.Lines(commands) {
		args := append([]string{"netns", "exec", n.link(t), "iptables", "-w"}, strings.Fields(line)...)
		if out, err := exec.CommandContext(t.Context(), "ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func (l *Lab) number(t etcdtest.T) string {
	t.Helper()
	number, err := os.ReadFile(filepath.Join(l.dir, "number"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	return strings.TrimSpace(string(number))
}
