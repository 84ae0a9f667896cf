package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// stage is the directory of the demo. Its methods run commands in it and print the text.
type stage struct {
	etcdtest.T
	dir     string
	bin     string // directory of this project's programs
	etcd    string // directory of etcd and etcdctl
	tls     *etcdtest.TLS
	cluster *etcdtest.Cluster
	life    *etcdtest.Kubernetes
	oldIDs  []uint64 // member IDs of the old cluster
	scenes  int
	began   time.Time
}

func newStage(t etcdtest.T) *stage {
	bin, err := filepath.Abs("bin")
	if err == nil {
		_, err = os.Stat(filepath.Join(bin, "etcdctl-snapshot-x"))
	}
	if err != nil {
		t.Fatalf("%v (run it with `make demo`)", err)
	}
	fmt.Println("Building etcd 3.7 from its own modules, unless that was done before (it takes minutes once) ...")
	s := &stage{T: t, bin: bin, etcd: filepath.Dir(etcdtest.Binary(t, etcdtest.V37, "etcd")), began: time.Now()}
	s.dir = t.TempDir()
	pki := filepath.Join(s.dir, "pki")
	if err := os.Mkdir(pki, 0o700); err != nil {
		t.Fatalf("%v", err)
	}
	s.tls = etcdtest.WriteTLS(t, pki)
	s.cluster = etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3, TLS: s.tls})
	for _, m := range s.cluster.Members {
		m.DataDir = filepath.Join(s.dir, m.Name+".etcd")
	}
	return s
}

// scene prints the title of the next scene.
func (s *stage) scene(title string, lines ...string) {
	s.scenes++
	fmt.Printf("\n%d. %s\n\n", s.scenes, title)
	for _, line := range lines {
		fmt.Println("   " + line)
	}
	if len(lines) > 0 {
		fmt.Println()
	}
}

// typed prints a command. It breaks long lines before a flag.
func (s *stage) typed(args ...string) {
	line := "$ " + args[0]
	for _, arg := range args[1:] {
		if last := line[strings.LastIndex(line, "\n")+1:]; strings.HasPrefix(arg, "--") && len(last) > 64 {
			line += " \\\n    "
		}
		line += " " + arg
	}
	fmt.Println("   " + strings.ReplaceAll(line, "\n", "\n   "))
}

// run runs a command in the directory of the demo, and prints the command and its output. The command must succeed.
func (s *stage) run(args ...string) {
	s.typed(args...)
	cmd := exec.CommandContext(s.Context(), s.program(args[0]), args[1:]...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), s.environment()...)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		fmt.Print("   " + line)
	}
	if err != nil {
		s.Fatalf("%s: %v", strings.Join(args, " "), err)
	}
}

func (s *stage) program(name string) string {
	if strings.HasPrefix(name, "etcdctl-") {
		return filepath.Join(s.bin, name)
	}
	return filepath.Join(s.etcd, name)
}

// environment returns etcdctl's environment variables, which etcdctl-snapshot-x uses, too.
func (s *stage) environment() []string {
	return []string{
		"ETCDCTL_ENDPOINTS=" + strings.Join(s.cluster.Endpoints(), ","),
		"ETCDCTL_CACERT=pki/ca.crt",
		"ETCDCTL_CERT=pki/client.crt",
		"ETCDCTL_KEY=pki/client.key",
	}
}

// proved prints a fact that was checked.
func (s *stage) proved(format string, args ...any) {
	fmt.Printf("   ok  "+format+"\n", args...)
}

// gap prints an empty line between the output of commands and the checked facts.
func (s *stage) gap() { fmt.Println() }

// curtain prints the end of the demo.
func (s *stage) curtain() {
	fmt.Printf("\nThe demo took %.0f s. It now stops the servers and deletes their directory %s.\n", time.Since(s.began).Seconds(), s.dir)
}
