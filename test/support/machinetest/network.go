package machinetest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
)

// network is a network namespace. It has no route to the real network.
type network struct {
	t   etcdtest.T
	pid string // of the process that keeps it
}

// networkScript frees 127.0.0.0/8 for other interfaces than lo, and prints a line when it is done.
const networkScript = `
echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo
echo done
exec sleep infinity`

func (c *Cluster) newNetwork() network {
	cmd := exec.Command("unshare", "--net", "sh", "-euc", networkScript)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	must(c.t, err)
	etcdtest.Background(c.t, cmd)
	_, err = fmt.Fscanln(out, new(string))
	must(c.t, err)
	return network{t: c.t, pid: fmt.Sprint(cmd.Process.Pid)}
}

func (n network) path() string { return "/proc/" + n.pid + "/ns/net" }

// ip runs the program ip in the namespace.
func (n network) ip(args ...string) {
	Output(n.t, exec.Command("nsenter", append([]string{"--net=" + n.path(), "ip"}, args...)...))
}

func (n network) setAddress(address string) {
	n.ip("address", "add", address+"/24", "scope", "global", "dev", "eth0")
	n.ip("link", "set", "eth0", "up")
}

// connect gives the workstation and each machine a network namespace. The workstation's interface is the bridge between them.
func (c *Cluster) connect() {
	c.network = c.newNetwork()
	c.network.ip("link", "add", "name", "eth0", "type", "bridge")
	c.network.setAddress("127.0.0.2")
	for _, m := range c.Machines {
		m.network = c.newNetwork()
		c.network.ip("link", "add", "name", m.Name, "up", "master", "eth0", "type", "veth", "peer", "name", "eth0", "netns", m.network.pid)
		m.network.setAddress(m.Address)
	}
}

// changeUnreachable adds or deletes the routes by which connections to a machine fail with "no route to host".
func (c *Cluster) changeUnreachable(verb string, target *Machine) {
	c.network.ip("route", verb, "unreachable", target.Address)
	for _, m := range c.Machines {
		m.network.ip("route", verb, "unreachable", target.Address)
	}
}

// Partition drops all packets between these machines and the other ones. The workstation still reaches all of them.
func (c *Cluster) Partition(side ...*Machine) {
	const unusedMAC = "02:00:00:00:00:01"
	for _, from := range c.Machines {
		for _, to := range c.Machines {
			if slices.Contains(side, from) != slices.Contains(side, to) {
				from.network.ip("neighbor", "replace", to.Address, "lladdr", unusedMAC, "dev", "eth0")
			}
		}
	}
}

// Heal ends all partitions.
func (c *Cluster) Heal() {
	for _, m := range c.Machines {
		m.network.ip("neighbor", "flush", "dev", "eth0", "nud", "permanent")
	}
}

// Command returns a command that runs on the workstation, in its home directory.
func (c *Cluster) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + c.network.path()}, args...)...)
	cmd.Dir = c.Home
	return cmd
}

// Dial opens a TCP connection from the workstation to an IP address with a port.
func (c *Cluster) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	namespace, err := os.Open(c.network.path())
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with this goroutine
		if err = linux.EnterNetwork(namespace); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}()
	<-done
	return conn, err
}
