package topology_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// facts returns functions that each hide one fact of a node, as a report does that could not determine it.
func facts() map[string]func(*topology.Report) {
	const denied = "permission denied"
	return map[string]func(*topology.Report){
		"its manifests": func(r *topology.Report) {
			r.Manifests.Error, r.Manifests.Stray = "open /etc/kubernetes/manifests: "+denied, nil
			for i := range r.Manifests.Components {
				r.Manifests.Components[i].File, r.Manifests.Components[i].Changed = "", nil
			}
			forced := r.Etcd.ForceNewCluster && r.Data.InUse // the process shows its flags
			r.Etcd, r.APIServer = topology.Etcd{Error: r.Manifests.Error, ForceNewCluster: forced}, topology.APIServer{Error: r.Manifests.Error}
			r.Data.Assumed = !r.Data.InUse
		},
		"what etcd answers": func(r *topology.Report) {
			r.Health, r.System = topology.Health{Error: "certificate: open /etc/kubernetes/pki/etcd/ca.crt: " + denied}, ""
		},
		"what a slow etcd answers": func(r *topology.Report) {
			r.Health, r.System = topology.Health{Error: "https://127.0.0.1:2379: context deadline exceeded", Reason: reason.NoAnswer}, ""
		},
		"its data directory": func(r *topology.Report) {
			r.Data = topology.Data{Path: r.Data.Path, Error: r.Data.Path + ": " + denied, Unread: true, MemberID: r.Data.MemberID, ClusterID: r.Data.ClusterID}
			forgetIDs(r)
		},
		"its database": func(r *topology.Report) {
			r.Data = topology.Data{Path: r.Data.Path, DBSize: r.Data.DBSize, Free: r.Data.Free, InUse: r.Data.InUse, DatabaseError: "read db: input/output error", Unread: true, MemberID: r.Data.MemberID, ClusterID: r.Data.ClusterID}
			forgetIDs(r)
		},
		"its log": func(r *topology.Report) {
			if !r.Data.InUse && r.Data.DBSize > 0 {
				r.Data.DatabaseError, r.Data.Unread, r.Data.Log = "read WAL: input/output error", true, nil
			}
		},
		"its kubelet": func(r *topology.Report) {
			r.Kubelet = topology.Kubelet{Error: "read /proc: " + denied, ConfigError: r.Kubelet.ConfigError}
		},
		"the health of its kubelet": func(r *topology.Report) {
			if r.Kubelet.Running {
				r.Kubelet.Healthy, r.Kubelet.Error = false, "no answer within 3s"
			}
		},
		"its containers": func(r *topology.Report) {
			r.Runtime.Error = "no answer from the container runtime"
			for i := range r.Manifests.Components {
				r.Manifests.Components[i].Container = nil
			}
		},
		"its certificates": func(r *topology.Report) {
			for i, c := range r.Certificates {
				r.Certificates[i] = topology.Certificate{Name: c.Name, File: c.File, State: "unreadable", Error: c.File + ": " + denied}
			}
		},
		"its restores": func(r *topology.Report) { r.Restored, r.RunsError = nil, "open /var/lib/etcd-restore: "+denied },
		"its mounts": func(r *topology.Report) {
			r.Unmounted = []topology.Unmounted{{Path: r.Data.Path, From: "zfs", Unknown: "it does not answer"}}
		},
		"its reset":      func(r *topology.Report) { r.Reset = false },
		"its identity":   func(r *topology.Report) { r.System, r.Authorities = "", nil },
		"its other data": func(r *topology.Report) { r.Data.Others = nil },
	}
}

// forgetIDs removes the IDs that only the data directory contains. An etcd that answers reports them, too.
func forgetIDs(r *topology.Report) {
	if r.Health.Error != "" {
		r.Data.MemberID, r.Data.ClusterID = "", ""
	}
}

// everywhere returns functions that each hide a fact about the whole cluster.
func everywhere() map[string]func(*topology.Input) {
	return map[string]func(*topology.Input){
		"the API server": func(in *topology.Input) {
			in.Kubernetes, in.KubernetesErr = nil, errors.New("no kubeconfig")
		},
		"whose API server it is": func(in *topology.Input) {
			if in.Kubernetes != nil {
				in.Kubernetes.System, in.Kubernetes.Authorities = "", nil
			}
		},
		"the pods": func(in *topology.Input) {
			if in.Kubernetes != nil {
				in.Kubernetes.Pods, in.Kubernetes.Errors = nil, []string{"list the etcd pods: forbidden"}
			}
		},
		"the hashes": func(in *topology.Input) { in.Hashes = nil },
	}
}

// TestLessKnowledge hides facts of random clusters, one and two at a time. With less knowledge, the verdict
// may become less specific, but must not name another disaster, and no step may do harm.
func TestLessKnowledge(t *testing.T) {
	t.Parallel()
	need.Long(t)
	random := sample.Rand(t)
	hiders := map[string]func(*topology.Input, int){}
	for name, hide := range facts() {
		hiders[name] = func(in *topology.Input, i int) {
			if r := reportOf(*in, i); r != nil {
				hide(r)
			}
		}
	}
	for name, hide := range everywhere() {
		hiders[name] = func(in *topology.Input, _ int) { hide(in) }
	}
	names := slices.Sorted(maps.Keys(hiders))
	fates := possibleFates(t)
	worlds := []*world{parseWorld(3, "cp1 not asked, cp2 not asked, cp3 reinstalled")}
	for range 150 {
		worlds = append(worlds, drawWorld(random, fates))
	}
	for _, w := range worlds {
		if !w.real() {
			continue
		}
		whole := w.look(t).Verdict
		for i := range w.fates {
			for _, name := range names {
				input := w.input(t)
				hiders[name](&input, i)
				requireVague(t, w, whole, input, fmt.Sprintf("%s (cp%d)", name, i+1))
				other, j := names[random.IntN(len(names))], random.IntN(len(w.fates))
				hiders[other](&input, j)
				requireVague(t, w, whole, input, fmt.Sprintf("%s (cp%d) and %s (cp%d)", name, i+1, other, j+1))
			}
		}
	}
}

// onlyNewAreAsked reports whether the user has named machines, and all of them were reinstalled.
func (w *world) onlyNewAreAsked() (some bool) {
	for i := range w.fates {
		switch {
		case w.has(i, "not asked"):
		case slices.Equal(w.fates[i], []string{"reinstalled"}):
			some = true
		default:
			return false
		}
	}
	return some
}

// requireVague compares the verdict on part, which lacks the hidden facts, with whole, the verdict on all facts.
func requireVague(t *testing.T, w *world, whole topology.Verdict, part topology.Input, hidden string) {
	t.Helper()
	c := newPlane(t, part, topology.Choice{})
	v := c.Verdict
	wrong := func(what string) {
		t.Errorf("%s\n  %s: %s\n  without %s\n  %s: %s\n    > %s\n  %s", w, strings.ToUpper(whole.State), whole.Message, hidden,
			strings.ToUpper(v.State), v.Message, strings.Join(words(v.Steps), "\n    > "), what)
	}
	if part.Kubernetes == nil && w.onlyNewAreAsked() {
		// The loss of all machines has the same facts. rebuild asks the old members itself: see TestCheckGone.
		if v.State != topology.StateUnknown || !strings.Contains(v.Message, "If all control-plane machines are lost") {
			wrong("the advice does not name its condition")
		}
		return
	}
	switch v.State {
	case topology.StateUnknown, whole.State:
	case topology.StateHealthy:
		if told := c.KubernetesErr != "" || len(c.Kubernetes.Errors) > 0 || strings.Contains(v.Message, "not compared"); !told {
			wrong("healthy, without a word on the unknown fact")
		}
	case topology.StateDegraded: // a weaker statement about a cluster that serves
		if !w.serves(-1, true) {
			wrong("nothing serves")
		}
	case topology.StateDown: // a weaker statement about a cluster that does not serve
		if !(c.KubernetesErr != "" && strings.Contains(v.Message, "does not answer")) && (w.serves(-1, true) || whole.State != topology.StateSplit) {
			wrong("etcd may serve")
		}
	default:
		wrong("another disaster")
	}
	if _, harm := w.clone().obey(t, c); harm != "" && !strings.Contains(harm, " is refused") { // a refused command does no harm
		wrong(harm)
	}
}
