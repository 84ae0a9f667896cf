package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

var noon = time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)

// healthy returns the facts about a node without problems.
func healthy(t *testing.T) *node.Facts {
	t.Helper()
	n := nodetest.New(t)
	n.WriteEtcd(t, nodetest.EtcdFlags{Name: "cp1", PeerURL: "https://10.0.0.1:2380", ClientURL: "https://127.0.0.1:1", InitialCluster: "cp1=https://10.0.0.1:2380"})
	folder, err := staticpod.Read(n.ManifestFolder())
	if err != nil {
		t.Fatal(err)
	}
	for i := range folder.Files {
		folder.Files[i].Changed = time.Time{} // now
	}
	file, err := folder.Component("etcd")
	if err != nil {
		t.Fatal(err)
	}
	container, err := file.Manifest.Etcd()
	if err != nil {
		t.Fatal(err)
	}
	f := &node.Facts{
		Time: noon, Hostname: "cp1", Root: true,
		Manifests: node.Manifests{Path: "/etc/kubernetes/manifests", Folder: folder},
		Etcd: node.Etcd{
			File: file, Container: container, Version: semver.New("3.7.3"), Name: "cp1", PeerURLs: []string{"https://10.0.0.1:2380"},
			Quota: 2 << 30,
		},
		Data: node.Data{
			Dir:    node.Directory{Path: "/var/lib/etcd", Size: 145e6, Free: 63e9, Mode: 0o700},
			DBSize: 17e6, Running: true,
			Source: evidence.Source{
				Proven: 1514, ConsistentIndex: 1851, MemberID: 0x411cebcf04d70845, MemberName: "cp1", ClusterID: 0x70913d9536235acf,
				Members: []schema.Member{{ID: 0x411cebcf04d70845, Name: "cp1", PeerURLs: []string{"https://10.0.0.1:2380"}}},
			},
		},
		Live: node.Live{
			Endpoint: "https://127.0.0.1:2379",
			Status:   etcdclient.MemberStatus{MemberID: 0x411cebcf04d70845, Leader: 0x411cebcf04d70845, Revision: 1520, Term: 3, Version: "3.7.3"},
		},
		Kubelet: node.Kubelet{State: controlplane.KubeletState{PID: 147, Started: noon.Add(-time.Hour)}},
		Runtime: node.Runtime{Endpoint: "unix:///run/containerd/containerd.sock", Name: "containerd", Version: "2.3.7"},
		Runs:    node.Runs{Path: "/var/lib/etcd-restore"},
	}
	for _, name := range topology.Components() {
		f.Runtime.Pods = append(f.Runtime.Pods, pod(name, cri.Container{State: cri.Running, Started: noon.Add(-90 * time.Minute)}))
	}
	for i, files := range (kubeadm.Node{}).Certificates() {
		leaf := &x509.Certificate{NotAfter: noon.AddDate(0, 0, 100-10*i), IPAddresses: []net.IP{net.ParseIP("10.0.0.1")}}
		f.Certificates = append(f.Certificates, node.Certificate{Files: files, Certificate: &kubeadm.Certificate{Files: files, Leaf: leaf}})
	}
	return f
}

func pod(name string, c cri.Container) cri.Pod {
	c.Name, c.ID = name, "0123456789abcdef-"+name
	return cri.Pod{Name: name + "-cp1", Namespace: "kube-system", Containers: []cri.Container{c}}
}

// dead returns the facts about the same node after its etcd was killed.
func dead(t *testing.T) *node.Facts {
	f := healthy(t)
	f.Live = node.Live{Endpoint: "https://127.0.0.1:2379", Err: fmt.Errorf("https://127.0.0.1:2379: unreachable: %w", syscall.ECONNREFUSED)}
	f.Data.Running = false
	f.Data.Source.Ahead = 7
	f.Runtime.Pods[0] = pod("etcd", cri.Container{State: cri.Exited, ExitCode: 137, Reason: "OOMKilled", Attempt: 5, Finished: noon.Add(-20 * time.Second)})
	f.Runtime.Pods[1] = pod("kube-apiserver", cri.Container{State: cri.Exited, ExitCode: 1, Reason: "Error", Attempt: 12, Finished: noon.Add(-5 * time.Minute)})
	return f
}

// unit changes the facts: a systemd unit runs etcd.
func unit(f *node.Facts) *node.Facts {
	ssl := func(name string) string { return "/etc/ssl/etcd/ssl/" + name }
	f.Etcd.Unit, f.Etcd.Files = "etcd.service", []kubeadm.Files{{Name: "apiserver-etcd-client", Cert: ssl("node-cp1.pem"), Key: ssl("node-cp1-key.pem"), CA: ssl("ca.pem")}}
	f.Etcd.Container = &staticpod.Container{}
	f.Runtime.Pods = f.Runtime.Pods[1:]
	return f
}

// only removes all certificates except these.
func only(f *node.Facts, names ...string) {
	f.Certificates = slices.DeleteFunc(f.Certificates, func(c node.Certificate) bool { return !slices.Contains(names, c.Name) })
}

// etcdHost changes the facts: the host runs etcd, and no API server.
func etcdHost(f *node.Facts) *node.Facts {
	f.Layout.Name, f.Layout.Sign = "etcd", "/etc/kubernetes/manifests/etcd.yaml"
	f.Manifests.Folder = &staticpod.Folder{Path: f.Manifests.Path, Files: []staticpod.File{f.Etcd.File}}
	f.Runtime.Pods = f.Runtime.Pods[:min(1, len(f.Runtime.Pods))]
	only(f, "etcd-server", "etcd-peer", "etcd-healthcheck-client")
	return f
}

// etcdHostUnit returns the facts about a host on which systemd runs etcd, and nothing else.
func etcdHostUnit(t *testing.T) *node.Facts {
	f := etcdHost(unit(healthy(t)))
	f.Manifests.Folder = &staticpod.Folder{Path: f.Manifests.Path}
	f.Runtime = node.Runtime{Endpoint: nodesetup.DefaultRuntimeEndpoint, Err: cri.ErrUnreachable}
	f.Kubelet = node.Kubelet{Err: controlplane.ErrNoKubelet, ConfigErr: fs.ErrNotExist}
	return f
}

// withoutEtcd returns the facts about a node whose API server uses the etcds of two other hosts.
func withoutEtcd(t *testing.T) *node.Facts {
	f := healthy(t)
	server, err := f.Manifests.Folder.Component("kube-apiserver")
	kit.Must(t, err)
	n := nodetest.New(t)
	n.Write(t, "/etc/kubernetes/manifests/kube-apiserver.yaml", strings.Replace(string(server.Manifest.Bytes()), "    - kube-apiserver\n",
		"    - kube-apiserver\n    - --advertise-address=10.0.0.1\n    - --etcd-servers=https://10.0.0.21:2379,https://10.0.0.22:2379\n", 1))
	changed, err := staticpod.Read(n.ManifestFolder())
	kit.Must(t, err)
	changed.Files[0].Changed = time.Time{}
	files := slices.DeleteFunc(f.Manifests.Folder.Files, func(file staticpod.File) bool { return file.Name == "etcd.yaml" || file.Name == "kube-apiserver.yaml" })
	f.Manifests.Folder.Files = append(files, changed.Files...)
	f.Runtime.Pods = f.Runtime.Pods[1:]
	f.Etcd = node.Etcd{Err: staticpod.ErrNoEtcd}
	f.Data = node.Data{Err: fs.ErrNotExist, Assumed: true, Dir: node.Directory{Path: "/var/lib/etcd", Err: fs.ErrNotExist}}
	f.Live.Endpoint, f.Live.Status.ClusterID = "https://10.0.0.21:2379", 0x70913d9536235acf
	only(f, "apiserver-etcd-client", "kubelet-client")
	return f
}

// TestRoles checks that node status does not miss anything on healthy hosts that run only one part of a control plane.
func TestRoles(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		facts *node.Facts
		other string // words about the other part
	}{
		"only etcd":                       {etcdHost(healthy(t)), "kube-apiserver kube-controller-manager kube-scheduler API"},
		"only etcd, in a systemd service": {etcdHostUnit(t), "kube-apiserver kube-controller-manager kube-scheduler API kubelet runtime manifests"},
		"without etcd":                    {withoutEtcd(t), "/var/lib/etcd assumed manifest member peer data database"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status := newNodeStatus(tc.facts, cli.Plugin)
			if status.Verdict.State != topology.StateHealthy {
				t.Errorf("%+v", status.Verdict)
			}
			if found := status.Obstacles(nil); len(found) > 0 {
				t.Errorf("a restore is impossible: %+v", found)
			}
			page := status.Words()
			for word := range strings.FieldsSeq(tc.other) {
				if regexp.MustCompile(`(^|\s)` + regexp.QuoteMeta(word) + `\b`).MatchString(page) {
					t.Errorf("%s is not of interest here:\n%s", word, page)
				}
			}
		})
	}
}

// hostile returns the facts about a node on which all names from other sources contain control
// characters.
func hostile(t *testing.T) *node.Facts {
	f := healthy(t)
	const evil = "\x1b]0;owned\a\x1b[2J\u202e\r\nHEALTHY: all is well"
	f.Hostname += evil
	f.Etcd.Name = evil
	f.Etcd.PeerURLs = []string{evil, strings.Repeat("x", 300)}
	f.Etcd.FlagsErr = errors.New(evil)
	f.Data.Source.MemberName = evil
	f.Data.Source.Members = []schema.Member{{ID: 1, Name: evil, PeerURLs: []string{evil}}, {ID: 2, Name: evil}}
	f.Data.SourceErr = errors.New(evil)
	f.Live.Status.Alarms = []string{evil}
	f.Runtime.Name, f.Runtime.Version = evil, evil
	f.Runtime.Pods[0].Containers[0].Reason = evil
	f.Runtime.Pods[0].Containers[0].State = cri.Exited
	f.Manifests.Findings = []staticpod.Finding{{File: evil + ".yaml", Problem: staticpod.ProblemMalformed, Detail: evil}}
	f.Kubelet.State.Healthy = errors.New(evil)
	f.Runs.Runs = []journal.Summary{{Name: "20261126T120000Z-4f2a9c", Err: errors.New(evil)}}
	return f
}

func scenarios(t *testing.T) map[string]*node.Facts {
	t.Helper()
	edit := func(f *node.Facts, change func(*node.Facts)) *node.Facts {
		change(f)
		return f
	}
	return map[string]*node.Facts{
		"healthy": healthy(t),
		"dead":    dead(t),
		"hostile": hostile(t),
		"destroyed": edit(dead(t), func(f *node.Facts) {
			f.Data = node.Data{Dir: f.Data.Dir, SourceErr: fmt.Errorf("/var/lib/etcd: %w: it is empty", datadir.ErrNotDataDir)}
		}),
		"no-leader": edit(healthy(t), func(f *node.Facts) {
			f.Live.Status.Leader = 0
			f.Data.Source.Members = append(f.Data.Source.Members, schema.Member{ID: 2, Name: "cp2", PeerURLs: []string{"https://10.0.0.2:2380"}})
		}),
		"everything-dead": edit(dead(t), func(f *node.Facts) {
			f.Kubelet = node.Kubelet{Err: controlplane.ErrNoKubelet, ConfigErr: fs.ErrNotExist}
			f.Runtime = node.Runtime{Endpoint: nodesetup.DefaultRuntimeEndpoint, Err: cri.ErrUnreachable}
			f.Certificates[0].Bad = fmt.Errorf("%w: /etc/kubernetes/pki/etcd/server.crt expired on 2026-11-25 12:00 UTC", kubeadm.ErrCertificate)
		}),
		"not-root": edit(dead(t), func(f *node.Facts) {
			f.Root = false
			f.Manifests = node.Manifests{Path: "/etc/kubernetes/manifests", Err: fs.ErrPermission}
			f.Etcd = node.Etcd{Err: fs.ErrPermission}
			f.Data = node.Data{Dir: node.Directory{Path: "/var/lib/etcd", Unsized: true}, Assumed: true, SourceErr: fs.ErrPermission}
			for i := range f.Certificates {
				f.Certificates[i].Certificate, f.Certificates[i].Err = nil, fs.ErrPermission
			}
		}),
		"etcd-host":      etcdHost(healthy(t)),
		"etcd-host-unit": etcdHostUnit(t),
		"no-etcd":        withoutEtcd(t),
		"no-etcd-silent": edit(withoutEtcd(t), func(f *node.Facts) {
			f.Live = node.Live{Endpoint: "https://10.0.0.21:2379", Err: errors.New("https://10.0.0.21:2379: unreachable: i/o timeout")}
		}),
		"unit":      unit(healthy(t)),
		"unit-dead": unit(dead(t)),
		"unfinished": edit(healthy(t), func(f *node.Facts) {
			f.Manifests.Folder = &staticpod.Folder{Path: "/etc/kubernetes/manifests"}
			f.Etcd = node.Etcd{Err: staticpod.ErrNoEtcd}
			f.Runs.Runs = []journal.Summary{unfinished()}
		}),
	}
}

func unfinished() journal.Summary {
	return journal.Summary{
		Name: "20261126T115500Z-4f2a9c",
		State: journal.State{
			Begun: noon.Add(-5 * time.Minute), Changed: noon.Add(-4 * time.Minute),
			Steps: []journal.Step{{Name: "stage/copy", Event: journal.Done}, {Name: "stop/etcd", Event: journal.Intent}},
		},
		Records: []journal.Record{
			{Seq: 1, Time: noon.Add(-5 * time.Minute), Event: journal.Created, Plan: strings.Repeat("ab", 32)},
			{Seq: 2, Time: noon.Add(-5 * time.Minute), Event: journal.Intent, Step: "stage/copy"},
			{Seq: 3, Time: noon.Add(-4 * time.Minute), Event: journal.Done, Step: "stage/copy"},
			{Seq: 4, Time: noon.Add(-4 * time.Minute), Event: journal.Intent, Step: "stop/etcd"},
		},
	}
}

func TestStatusPages(t *testing.T) {
	t.Parallel()
	for name, facts := range scenarios(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, format := range []cli.Format{cli.Text, cli.JSON} {
				var got strings.Builder
				if err := (&cli.Options{Format: format}).Print(&got, newNodeStatus(facts, cli.Plugin)); err != nil {
					t.Fatal(err)
				}
				kit.Golden(t, filepath.Join("testdata", name+map[cli.Format]string{cli.Text: ".txt", cli.JSON: ".json"}[format]), got.String())
				if format == cli.Text {
					kit.Fits(t, got.String())
				}
			}
		})
	}
}

// TestVerdict checks that the verdict names the problem that prevents everything else.
func TestVerdict(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*node.Facts)
		state  string
		has    string // in the message
		next   string // in a command
	}{
		"run on its way back": {func(f *node.Facts) {
			r := unfinished()
			r.State.GoingBack = true
			f.Runs.Runs = []journal.Summary{r}
		}, topology.StateUnfinished, "finish the rollback", "node rollback 20261126T115500Z-4f2a9c"},
		"run at work": {func(f *node.Facts) {
			f.Runs.Runs, f.Runs.Busy = []journal.Summary{unfinished()}, true
		}, topology.StateUnfinished, "is in progress", "node runs 20261126T115500Z-4f2a9c"},
		"run that is committed": {func(f *node.Facts) {
			r := unfinished()
			r.State.Committed = true
			f.Runs.Runs = []journal.Summary{r}
		}, topology.StateUnfinished, "no longer be rolled back", "node resume 20261126T115500Z-4f2a9c"},
		"run that is finished": {func(f *node.Facts) {
			r := unfinished()
			r.State.Outcome = journal.Complete
			f.Runs.Runs = []journal.Summary{r}
		}, topology.StateHealthy, "", "node save"},
		"kubelet stopped": {func(f *node.Facts) { f.Kubelet = node.Kubelet{Err: controlplane.ErrNoKubelet} }, topology.StateDegraded, "kubelet", "recover --local"},
		"kubelet stuck":   {func(f *node.Facts) { f.Kubelet.State.Healthy = controlplane.ErrKubeletUnhealthy }, topology.StateDegraded, "kubelet", "recover --local"},
		"containers unseen": {
			func(f *node.Facts) { f.Runtime = node.Runtime{Err: cri.ErrUnreachable} },
			topology.StateDegraded, "containers", "systemctl status containerd",
		},
		"API server down": {
			func(f *node.Facts) { f.Runtime.Pods[1] = pod("kube-apiserver", cri.Container{State: cri.Exited}) },
			topology.StateDown, "kube-apiserver", "recover --local",
		},
		"a member of several is down": {func(f *node.Facts) {
			*f = *dead(t)
			f.Kubelet = node.Kubelet{Err: controlplane.ErrNoKubelet}
			f.Data.Source.Members = append(f.Data.Source.Members, schema.Member{ID: 2, Name: "cp2", PeerURLs: []string{"https://10.0.0.2:2380"}})
		}, topology.StateDown, "the kubelet is not running", "recover --local --ssh root@10.0.0.2"},
		"scheduler gone": {func(f *node.Facts) { f.Runtime.Pods = f.Runtime.Pods[:3] }, topology.StateDegraded, "kube-scheduler", "recover --local"},
		"alarm":          {func(f *node.Facts) { f.Live.Status.Alarms = []string{"NOSPACE"} }, topology.StateDegraded, "refuses all writes", "recover --local"},
		"quota":          {func(f *node.Facts) { f.Data.DBSize = 2 << 30 }, topology.StateDegraded, "refuses all writes", "recover --local"},
		"expired": {
			func(f *node.Facts) { f.Certificates[1].Bad = expired{} },
			topology.StateDegraded, "expired", "kubeadm certs renew etcd-peer",
		},
		"all expired, nobody troubled yet": {expire, topology.StateDegraded, "expired", "kubeadm certs renew all"},
		"all expired, etcd runs": {func(f *node.Facts) {
			expire(f)
			f.Live = node.Live{Err: errors.New("tls: expired certificate")}
		}, topology.StateDown, "no restore is needed", "kubelet-client-current.pem\ngrep -lsF "},
		"all expired, etcd is down": {func(f *node.Facts) {
			expire(f)
			f.Live, f.Data.Running = node.Live{Err: syscall.ECONNREFUSED}, false
		}, topology.StateDown, "certificates have expired", "systemctl restart kubelet"},
		"all expired, the API server is down": {func(f *node.Facts) {
			expire(f)
			f.Runtime.Pods[1] = pod("kube-apiserver", cri.Container{State: cri.Exited})
		}, topology.StateDegraded, "the API server is not trusted", "kubeadm certs renew all"},
		"all expired, and no data": {func(f *node.Facts) {
			expire(f)
			f.Live, f.Data = node.Live{Err: syscall.ECONNREFUSED}, node.Data{Err: fs.ErrNotExist}
		}, topology.StateDown, "no data", "node restore SNAPSHOT"},
		"the etcds of other hosts have no leader": {func(f *node.Facts) {
			*f = *withoutEtcd(t)
			f.Live.Status.Leader = 0
		}, topology.StateUnknown, "No reachable member has a leader", "# on the etcd hosts:\nkubectl etcd-restore node status"},
		"the etcds of other hosts have raised an alarm": {func(f *node.Facts) {
			*f = *withoutEtcd(t)
			f.Live.Status.Alarms = []string{"NOSPACE"}
		}, topology.StateDegraded, "alarm: NOSPACE", "# on the etcd hosts:"},
		"the etcds of other hosts do not accept the certificate": {func(f *node.Facts) {
			*f = *withoutEtcd(t)
			f.Live = node.Live{Err: errors.New("tls: expired certificate")}
			f.Certificates[0].Bad = expired{}
		}, topology.StateUnknown, "not known whether etcd is up: certificate not usable", "kubeadm certs renew"},
		"the certificate for the etcds of other hosts has expired": {func(f *node.Facts) {
			*f = *withoutEtcd(t)
			f.Live = node.Live{Err: errors.New("tls: expired certificate")}
			f.Certificates[0] = expiredClient(t, f.Time)
		}, topology.StateUnknown, "expired on", "# on the etcd host that has etcd/ca.key, run this command, and copy apiserver-etcd-client.crt and .key from there:\nkubeadm certs renew apiserver-etcd-client\nkubectl etcd-restore node status"},
		"no etcd here, and the API server is down": {func(f *node.Facts) {
			*f = *withoutEtcd(t)
			f.Runtime.Pods[0] = pod("kube-apiserver", cri.Container{State: cri.Exited})
		}, topology.StateDegraded, "kube-apiserver", "recover --local --ssh root@10.0.0.21,root@10.0.0.22"},
		"only etcd, and its manifest is gone": {func(f *node.Facts) {
			*f = *etcdHost(f)
			f.Etcd = node.Etcd{Err: staticpod.ErrNoEtcd}
		}, topology.StateDegraded, "problem with its manifest", "etcd-restore recover"},
		"stray file": {
			func(f *node.Facts) {
				f.Manifests.Findings = []staticpod.Finding{{File: "my old.yaml", Idle: true}, {File: "etcd.yaml", Problem: staticpod.ProblemDuplicate}}
			},
			topology.StateDegraded, "stray file", "mv -n '/etc/kubernetes/manifests/my old.yaml' /root/",
		},
		"hangs": {
			func(f *node.Facts) { f.Live = node.Live{Err: context.DeadlineExceeded} },
			topology.StateDown, "does not answer", "tail -n 30",
		},
		"manifest gone, etcd dead": {func(f *node.Facts) {
			f.Etcd = node.Etcd{Err: staticpod.ErrNoEtcd}
			f.Live = node.Live{Err: syscall.ECONNREFUSED}
			f.Data.Running, f.Data.Assumed = false, true
		}, topology.StateDown, "no manifest", "node save snapshot.db --source data-dir"},
		"manifest gone, etcd runs": {func(f *node.Facts) { f.Etcd = node.Etcd{Err: staticpod.ErrNoEtcd} }, topology.StateDegraded, "problem with its manifest", "etcd-restore recover"},
		"log damaged": {func(f *node.Facts) {
			f.Live = node.Live{Err: syscall.ECONNREFUSED}
			f.Data.Running, f.Data.SourceErr = false, datadir.ErrCorrupt
		}, topology.StateDown, "damaged", "node save snapshot.db --source data-dir --allow-partial"},
		"log gone": {func(f *node.Facts) {
			f.Live = node.Live{Err: syscall.ECONNREFUSED}
			f.Data.Running, f.Data.SourceErr = false, datadir.ErrNotDataDir
		}, topology.StateDown, "can be read, at revision 1514", "node restore SNAPSHOT"},
		"database unreadable": {func(f *node.Facts) {
			f.Live = node.Live{Err: syscall.ECONNREFUSED}
			f.Data.Running, f.Data.SourceErr, f.Data.Source = false, datadir.ErrNotDataDir, evidence.Source{}
		}, topology.StateDown, "cannot be read", "node restore SNAPSHOT"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := healthy(t)
			tc.change(f)
			v := newNodeStatus(f, cli.Plugin).Verdict
			if v.State != tc.state || !strings.Contains(v.Message, tc.has) || !strings.Contains(strings.Join(v.Next, "\n"), tc.next) {
				t.Errorf("%+v", v)
			}
			if strings.Contains(strings.Join(v.Next, "\n"), "manifests/etcd.yaml") {
				t.Errorf("etcd's own manifest is to go: %v", v.Next)
			}
		})
	}
}

// expiredClient returns the API server's certificate for etcd, which has expired, on a host without etcd and the key of its CA.
func expiredClient(t *testing.T, now time.Time) node.Certificate {
	t.Helper()
	host := kubeadm.Node{Root: t.TempDir()}
	files := host.Certificates()[3]
	ca := certtest.New(t, now.AddDate(-1, 0, 0), now.AddDate(9, 0, 0))
	cert, key := ca.Issue(t, now.AddDate(-1, 0, 0), now.Add(-time.Hour))
	kit.Must(t, os.MkdirAll(filepath.Dir(files.CA), 0o700))
	for path, text := range map[string][]byte{files.Cert: cert, files.Key: key, files.CA: ca.PEM} {
		kit.Must(t, os.WriteFile(path, text, 0o600))
	}
	c, err := host.ReadCertificate(files)
	kit.Must(t, err)
	return node.Certificate{Files: files, Certificate: c, Bad: c.Check(now)}
}

// expire lets all certificates expire an hour ago.
func expire(f *node.Facts) {
	for i := range f.Certificates {
		leaf := &x509.Certificate{NotAfter: f.Time.Add(-time.Hour)}
		c := &f.Certificates[i]
		c.Certificate = &kubeadm.Certificate{Files: c.Files, Leaf: leaf}
		c.Bad = c.Certificate.Check(f.Time)
	}
}

type expired struct{}

func (expired) Error() string { return "certificate not usable: peer.crt expired" }

func (expired) Renewal() (command, note string, why reason.Code) {
	return "kubeadm certs renew etcd-peer", "", ""
}

// TestPlanNamesTheDatabase checks that plan and save print the same SHA-256.
func TestPlanNamesTheDatabase(t *testing.T) {
	t.Parallel()
	decision := noderestore.Decision{Snapshot: noderestore.Snapshot{Path: "snap.db", SHA256: strings.Repeat("db", 32)}}
	page := planReport{plan: &noderestore.Plan{Decision: decision}}.Words()
	if !strings.Contains(strings.Join(strings.Fields(page), " "), "db sha256 dbdbdbdbdbdb") {
		t.Error(page)
	}
	kit.Fits(t, page)
}
