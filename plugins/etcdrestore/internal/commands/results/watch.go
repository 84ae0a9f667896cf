package results

import "github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"

// PrintWatch adds the commands that show how Kubernetes recovers from a restore. aim adds to a kubectl command what it
// needs to reach the cluster.
func PrintWatch(p *page.Page, aim func(command string) string) {
	p.Section("Watch these for the next few minutes")
	p.Command(aim("kubectl get nodes"))
	p.Command(aim("kubectl get pods -A --field-selector=status.phase!=Running"))
	p.Line("Pods that were created after the snapshot are stopped, and pods that were deleted after it are started again.")
}
