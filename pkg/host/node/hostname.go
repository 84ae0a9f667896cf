package node

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

var (
	// nodeUser matches the user in a kubelet's certificate, with the name of its Node.
	nodeUser = regexp.MustCompile(`^system:node:([a-z0-9][a-z0-9.-]*)$`)
	// namingFlag matches the flags with which a kubelet may use another name than the host name.
	namingFlag = regexp.MustCompile(`^--(hostname[-_]override|cloud[-_]provider)\b`)
)

// formerHostname returns the value of Kubelet.FormerHostname.
func (l *inspector) formerHostname() string {
	f := l.facts
	i := slices.IndexFunc(f.Certificates, func(c Certificate) bool { return c.Name == "kubelet-client" && c.Certificate != nil })
	if otherMachine := l.node.Root != "" && l.node.Root != "/"; i < 0 || otherMachine {
		return ""
	}
	kubelet, _ := service.FindDaemon("/proc", "kubelet") // without a kubelet, there are no arguments
	return formerName(f.Certificates[i].Certificate.Leaf.Subject.CommonName, f.Hostname, kubelet.Args)
}

// formerName returns the Node of a user if a kubelet with these arguments registers under another name. Otherwise, or if
// that is not known, it returns "".
func formerName(user, hostname string, args []string) string {
	node := nodeUser.FindStringSubmatch(user)
	usesHostname := hostname != "" && len(args) > 0 && !slices.ContainsFunc(args, func(arg string) bool {
		return namingFlag.MatchString(arg) && arg != "--cloud-provider=external"
	})
	if node == nil || !usesHostname || strings.EqualFold(node[1], hostname) {
		return ""
	}
	return node[1]
}
