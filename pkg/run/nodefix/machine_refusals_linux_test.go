//go:build integration

package nodefix

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// noPID is above the kernel's limit for process IDs, so no signal can reach a process.
const noPID = 1<<22 + 1

// fakeMachine moves the test's thread into a mount namespace in which /etc, /proc and /run are those of an empty node.
func fakeMachine(t *testing.T) *nodetest.Node {
	t.Helper()
	linux.NeedMounts(t)
	m := nodetest.New(t)
	runtime.LockOSThread() // it stays locked, so that the thread ends with the test
	kit.Must(t, unix.Unshare(unix.CLONE_NEWNS))
	kit.Must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	for _, dir := range []string{"/etc", "/proc", "/run"} {
		kit.Must(t, os.MkdirAll(m.Path(dir), 0o700), unix.Mount(m.Path(dir), dir, "", unix.MS_BIND, ""))
		t.Cleanup(func() { kit.Must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	}
	return m
}

// fakeWriter adds a process to /proc that has a database open for writing, and returns the path of the database.
func fakeWriter(t *testing.T, m *nodetest.Node, pid int, program, cgroup string) string {
	t.Helper()
	db := datadir.DBPath(nodesetup.DefaultDataDir)
	proc := "/proc/" + strconv.Itoa(pid)
	m.Write(t, db, "")
	m.Write(t, proc+"/cmdline", program+"\x00")
	m.Write(t, proc+"/cgroup", "0::"+cgroup+"\n")
	m.Write(t, proc+"/fdinfo/3", "flags:\t02\n")
	kit.Must(t, os.Mkdir(m.Path(proc+"/fd"), 0o700), os.Symlink(m.Path(db), m.Path(proc+"/fd/3")))
	return m.Path(db)
}

// fakeSystemd answers all calls at the socket of systemd with the properties of a unit.
func fakeSystemd(t *testing.T, m *nodetest.Node, user string, pid uint32) {
	t.Helper()
	kit.Must(t, os.Mkdir(m.Path("/run/systemd"), 0o700))
	listener, err := net.Listen("unix", m.Path("/run/systemd/private"))
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, listener.Close()) })

	properties := map[string]dbus.Variant{
		"User": dbus.MakeVariant(user), "MainPID": dbus.MakeVariant(pid), "StateChangeTimestamp": dbus.MakeVariant(uint64(1)),
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go answerCalls(conn, properties)
		}
	}()
}

// answerCalls serves a connection of D-Bus until it ends. The client reports any errors.
func answerCalls(conn net.Conn, properties map[string]dbus.Variant) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for _, answer := range []string{"REJECTED EXTERNAL\r\n", "OK 0\r\n", "ERROR\r\n", ""} { // to AUTH twice, NEGOTIATE_UNIX_FD and BEGIN
		_, _ = in.ReadString('\n')
		_, _ = io.WriteString(conn, answer)
	}
	for call, err := dbus.DecodeMessage(in); err == nil; call, err = dbus.DecodeMessage(in) {
		reply := dbus.Message{Type: dbus.TypeMethodReply, Body: []any{properties}, Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()), dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(properties)),
		}}
		_ = reply.EncodeTo(conn, binary.LittleEndian)
	}
}

// Only an etcd that nothing starts again may be ended.
func TestLeftoverRefusals(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		programs []string
		cgroup   string
		mainPID  uint32 // of the unit
		refusal  string
	}{
		"no unit":         {[]string{"etcd"}, "/", 0, ""},
		"below sshd":      {[]string{"etcd"}, "/ssh.service", 7, ""},
		"a unit":          {[]string{"etcd"}, "/etcd.service", noPID, "etcd.service"},
		"a container":     {[]string{"etcd"}, "/docker/" + strings.Repeat("a", 64), 0, "Docker"},
		"another program": {[]string{"etcdutl"}, "/", 0, "exactly one"},
		"two writers":     {[]string{"etcd", "etcd"}, "/", 0, "exactly one"},
	} {
		t.Run(name, func(t *testing.T) {
			m := fakeMachine(t)
			fakeSystemd(t, m, "", tc.mainPID)
			for i, program := range tc.programs {
				fakeWriter(t, m, noPID+i, program, tc.cgroup)
			}
			n := &Node{Facts: new(node.Facts), Report: topologytest.Situation(t, 3, "cp2 beside a leftover process").Answers[1].Report}
			n.Report.Data.Path = m.Path(nodesetup.DefaultDataDir)

			_, err := planLeftover(t.Context(), n, decision.EndLeftover{})
			checkRefusal(t, name, err, tc.refusal)
		})
	}
}

// The action fails if the process keeps the database open after SIGKILL.
func TestLeftoverThatDoesNotEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := fakeWriter(t, fakeMachine(t), noPID, "etcd", "/")
		checkRefusal(t, "it has ended", endWriter(t.Context(), noPID+1, db), "")
		checkRefusal(t, "it hangs", endWriter(t.Context(), noPID, db), strconv.Itoa(noPID))
	})
}

func TestOwnerRefusals(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		user    string
		assumed bool
		refusal string
	}{
		"a user":               {"root", false, ""},
		"no user":              {"", false, "sets no user"},
		"an assumed directory": {"root", true, "not known"},
	} {
		t.Run(name, func(t *testing.T) {
			m := fakeMachine(t)
			m.Write(t, "/etc/passwd", "root:x:0:0::/root:/bin/sh\n")
			fakeSystemd(t, m, tc.user, 0)
			n := &Node{Facts: &node.Facts{Etcd: node.Etcd{Unit: "etcd.service"}}, Report: new(topology.Report)}
			n.Report.Data = topology.Data{Path: m.Path(nodesetup.DefaultDataDir), Assumed: tc.assumed}

			_, err := planOwner(t.Context(), n, decision.GiveData{})
			checkRefusal(t, name, err, tc.refusal)
		})
	}
}

// Swap stays on unless its pages fit into half of the available memory.
func TestSwapMustFitMemory(t *testing.T) {
	t.Parallel()
	m := fakeMachine(t)
	m.Write(t, "/proc/swaps", "Filename Type Size Used Priority\n/a file 8192 1024 -2\n/b file 8192 1024 -3\n")
	for meminfo, refusal := range map[string]string{"MemAvailable: 4096 kB": "", "MemAvailable: 4095 kB": "2 MiB", "MemFree: 4096 kB": "2 MiB"} {
		m.Write(t, "/proc/meminfo", meminfo+"\n")
		_, err := swapDevices()
		checkRefusal(t, meminfo, err, refusal)
	}
}
