package results

import "github.com/etcd-restore/etcd-restore/plugins/internal/output"

// PrintWatch adds the commands that show how Kubernetes recovers from a restore. kubectl returns a command that
// reaches the cluster.
func PrintWatch(p *output.Page, kubectl func(args string) string) {
	p.Section("Watch these for the next few minutes:")
	p.Command(kubectl("get nodes"))
	p.Command(kubectl("get pods -A --field-selector=status.phase!=Running"))
	p.Line("Pods that were created after the snapshot are stopped, and pods that were deleted after it are started again.")
}
