package cli

import (
	"context"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

// ConnectJobs returns a client for the CronJobs of an archive. It does not contact the API server yet.
func ConnectJobs(config *rest.Config) (archivepods.JobCluster, error) {
	kube, err := kubernetes.NewForConfig(ForManyRequests(config))
	return archivepods.JobCluster{Kube: kube}, err
}

// jobsTimeout limits the requests for the state of the CronJobs.
const jobsTimeout = 10 * time.Second

// JobStates returns the states of the CronJobs, or why they are not known.
func (o *ClusterOptions) JobStates(ctx context.Context, plane *topology.ControlPlane) (states []archivepods.JobState, unknown string) {
	if plane.Kubernetes == nil || plane.Kubernetes.Unproven {
		return nil, "no API server of this cluster answers"
	}

	config, err := o.RESTConfig()
	if err != nil {
		return nil, err.Error()
	}
	cluster, err := ConnectJobs(config)
	if err != nil {
		return nil, err.Error()
	}

	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()
	if states, err = cluster.States(ctx, plane.Time); err != nil {
		return nil, err.Error()
	}
	return states, ""
}
