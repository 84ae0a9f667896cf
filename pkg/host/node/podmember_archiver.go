package node

import (
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ArchiverVerb is the first argument of this program in the pod of a StatefulSet's archiver. One of the requests below
// follows it, or else the names of etcd's pods with commas, and the arguments of etcdctl-snapshot-x.
const ArchiverVerb = "pod-archiver"

// Requests to the pod of an archiver.
const (
	ArchiverStatus = "status" // print the inventory.ArchiverStatus as JSON
	ArchiverKeep   = "keep"   // note in the spool that the archive belongs to the cluster
)

// Endpoints returns the client URLs of the members in these pods. They differ from this member's URL in the pod's name.
func (m *PodMember) Endpoints(pods []string) (all []string, err error) {
	own := m.endpoint()
	sameForAllPods := !strings.Contains(own, m.Pod) && len(pods) > 1
	if sameForAllPods || parse(own).Hostname() == AnyAddress {
		return nil, hint.New(fmt.Errorf("%w: the client URL of %s does not contain the name of its pod: %s", ErrPodSettings, m.Pod, own),
			"advertise the pod's name in the headless Service")
	}
	for _, pod := range pods {
		all = append(all, strings.Replace(own, m.Pod, pod, 1))
	}
	return all, nil
}
