package rejoin

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

const (
	// stopAndStart is the duration of a rejoin with a small database, with a margin: see docs/benchmarks.md.
	stopAndStart = 20 * time.Second
	// copyRate is the assumed number of bytes per second that etcd receives, and that it and the API server then load.
	copyRate = 20 << 20
)

// Estimate returns how long the rejoin of one host takes, until its API server serves.
func Estimate(plane *topology.ControlPlane) time.Duration {
	var size int64
	for _, n := range plane.Nodes {
		if n.State == topology.Serving && n.Report != nil {
			size = max(size, n.Report.Data.DBSize)
		}
	}
	copying := time.Duration(size/copyRate) * time.Second
	return (stopAndStart + copying).Round(5 * time.Second)
}
