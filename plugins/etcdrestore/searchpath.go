package etcdrestore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// extendPath appends the directories in which installers put kubeadm and the other programs of a node to PATH. The PATH of
// sudo, sshd, cron or systemd may lack them.
func extendPath() {
	dirs := filepath.SplitList(os.Getenv("PATH"))
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin", "/opt/bin", "/snap/bin"} {
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	_ = os.Setenv("PATH", strings.Join(dirs, string(filepath.ListSeparator))) // the name and the value are valid
}
