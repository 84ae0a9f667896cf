package topology

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// renamed returns a problem if the host name has changed. The kubelet's certificate only permits the old name, to which the
// Node and its volumes belong, too.
func (r *Report) renamed() []problem {
	was := r.Kubelet.FormerHostname
	if was == "" {
		return nil
	}

	message := fmt.Sprintf("the host name has changed from %s to %s, and the kubelet cannot register under the new name", was, r.Hostname)
	return []problem{fixedBy(message, do(decision.SetHostname{}))}
}
