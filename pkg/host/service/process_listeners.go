package service

import (
	"net/netip"
	"sort"
	"strconv"

	"github.com/prometheus/procfs"
)

// Listener is a process that listens on a TCP address.
type Listener struct {
	Process
	Name    string // of its program, as ps shows it
	Address netip.AddrPort
}

// Listeners returns the processes that listen on the addresses that wanted accepts, in the network of this program. Of
// the processes that share a socket, it returns the first. Only root finds the processes of other users.
func Listeners(wanted func(netip.AddrPort) bool) (found []Listener) {
	sockets := listening(wanted)
	if len(sockets) == 0 {
		return nil
	}

	all, _ := procfs.AllProcs() // without access to /proc, no process is found
	sort.Sort(all)
	for _, proc := range all {
		targets, _ := proc.FileDescriptorTargets() // fails if the process has just ended
		for _, target := range targets {
			address, listens := sockets[target]
			if !listens {
				continue
			}
			delete(sockets, target)
			name, _ := proc.Comm()
			args, _ := proc.CmdLine()
			found = append(found, Listener{readProcess(proc, args), name, address})
		}

		if len(sockets) == 0 {
			break
		}
	}
	return found
}

// listening returns the addresses of listening sockets, by the target of the links to them in /proc.
func listening(wanted func(netip.AddrPort) bool) map[string]netip.AddrPort {
	const stateListen = 10
	procs, err := procfs.NewDefaultFS()
	if err != nil {
		return nil
	}
	v4, _ := procs.NetTCP() // the kernel may lack a protocol
	v6, _ := procs.NetTCP6()

	sockets := map[string]netip.AddrPort{}
	for _, s := range append(v4, v6...) {
		ip, _ := netip.AddrFromSlice(s.LocalAddr)
		address := netip.AddrPortFrom(ip.Unmap(), uint16(s.LocalPort)) //nolint:gosec // a port has 16 bits
		if s.St == stateListen && wanted(address) {
			sockets["socket:["+strconv.FormatUint(s.Inode, 10)+"]"] = address
		}
	}
	return sockets
}
