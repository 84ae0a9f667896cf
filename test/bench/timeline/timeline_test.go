package timeline

import "testing"

func TestOutput(t *testing.T) {
	const output = `  2.810   Downtime:     about 20 s for the Kubernetes API
  4.000 cp1          done      stop/etcd     0.3s
  5.100 cp1          done      start/etcd    0.3s
  5.200 cp2          done      stop/etcd     0.3s
  6.300 cp2          done      start/etcd    0.3s
115.900 done      start/clients 9.3s
120.000   Downtime:     110 s, until an API server was ready
`
	if got := Phases(output); got != "screen@2.8 stop@5.2 etcd@6.3 start@115.9" {
		t.Errorf("phases: %s", got)
	}
	if got := Estimate(output); got != "about 20 s for the Kubernetes API" {
		t.Errorf("estimate: %s", got)
	}
}
