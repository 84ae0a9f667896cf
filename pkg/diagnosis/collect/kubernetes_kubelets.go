package collect

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// kubeletsTimeout is the time limit for one page of kubelets.
const kubeletsTimeout = 3 * time.Second

// AskKubelets adds to k the versions of all kubelets. Its cost grows with the cluster. It stores its error in k.Errors.
func AskKubelets(ctx context.Context, client kubernetes.Interface, k *topology.Kubernetes) {
	all, err := kubeapi.Kubelets(ctx, client, kubeletsTimeout)
	if err != nil {
		k.Errors = append(k.Errors, fmt.Sprintf("list the versions of the kubelets: %v", err))
		return
	}
	k.Kubelets = map[string]string{}

	for _, kubelet := range all {
		k.Kubelets[kubelet.Node] = kubelet.Version
	}
}
