package topology

import (
	"context"

	"k8s.io/client-go/kubernetes"
)

// Ask calls AskControlPlane and AskKubelets.
func Ask(ctx context.Context, server string, client kubernetes.Interface) (*Kubernetes, error) {
	k, err := AskControlPlane(ctx, server, client)
	if err == nil {
		k.AskKubelets(ctx, client)
	}
	return k, err
}
