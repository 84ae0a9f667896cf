// Package large fills a lab with the objects of a large cluster, and measures what each command costs there. The workers have
// no kubelets, so they look as if they were off.
package large

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Cluster has one real control-plane node, and a workstation.
type Cluster struct {
	Node *lab.Node
	Work *lab.Workstation

	t       etcdtest.T
	etcd    *clientv3.Client
	kube    *kubernetes.Clientset
	version string // of Kubernetes
	workers int
	fields  map[string]*metav1.FieldsV1 // by the directories in etcd
	meter   *meter
}

// Up creates the cluster, without workers.
func Up(t etcdtest.T, programs map[string]string) *Cluster {
	l := lab.Up(t, lab.Options{Quota: 8 << 30, Programs: programs})
	c := &Cluster{t: t, Node: l.Node(1), Work: l.Workstation(t, programs), fields: map[string]*metav1.FieldsV1{}}
	c.etcd = c.Node.EtcdClient(t)
	t.Cleanup(func() { c.etcd.Close() })
	config, err := probe.Config(l.Kubeconfig(), c.Node.Address(t))
	c.must(err)
	c.kube = kubernetes.NewForConfigOrDie(config)
	version, err := c.kube.ServerVersion()
	c.must(err)
	c.version = version.GitVersion
	c.startMeter(config)
	// The other controllers would evict the pods of the workers.
	c.Node.EditManifest(t, "kube-controller-manager.yaml", func(text string) string {
		return strings.Replace(text, "--controllers=*,", "--controllers=serviceaccount,", 1)
	})
	c.Node.Shell(t, `until pgrep -f '^kube-controller-manager .*=serviceaccount,'; do sleep 0.2; done`)
	return c
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%v", err)
	}
}

// Grow writes that many workers with their pods. It reverts the changes of Change.
func (c *Cluster) Grow(workers int) {
	c.workers = workers
	c.remove(namespace("payroll"))
	c.put(configMap("deleted"))
	for app := range PodsPerWorker {
		if name := namespaceOf(app); name != metav1.NamespaceSystem {
			c.put(namespace(name))
		}
		c.put(object{"daemonsets", daemonSet(app)})
	}
	before := time.Now().Add(-time.Hour)
	for w := range workers {
		objects := []object{c.node(w, corev1.ConditionTrue, before), lease(w, before)}
		for app := range PodsPerWorker {
			objects = append(objects, pod(w, app))
		}
		c.put(objects...)
	}
	c.settle()
}

// Change makes the changes after a snapshot. Every Node gets a heartbeat. Of every 20 workers, an autoscaler removes one,
// one is no longer ready, and the pods of one change. The namespace payroll is created. The namespace team-9 is deleted.
func (c *Cluster) Change() {
	for w := range c.workers {
		var pods []object
		for app := range PodsPerWorker {
			pods = append(pods, pod(w, app))
		}
		node := c.node(w, corev1.ConditionTrue, time.Now())
		switch w % 20 {
		case 0:
			c.remove(append(pods, node, lease(w, time.Time{}))...)
		case 1:
			c.put(c.node(w, corev1.ConditionUnknown, time.Now()))
		case 2:
			c.put(append(pods, node)...)
		default:
			c.put(node)
		}
	}
	c.put(namespace("payroll"))
	for _, dir := range []string{"daemonsets", "pods", "serviceaccounts"} {
		_, err := c.etcd.Delete(c.t.Context(), "/registry/"+dir+"/team-9/", clientv3.WithPrefix())
		c.must(err)
	}
	c.remove(namespace("team-9"))
	c.settle()
}

// DeleteConfigMap deletes the ConfigMap default/deleted, so that etcd's history has the deletion.
func (c *Cluster) DeleteConfigMap() {
	c.put(configMap("deleted"))
	c.remove(configMap("deleted"))
}

// put writes objects to etcd as the API server does, which would take much longer.
func (c *Cluster) put(objects ...object) {
	var puts []clientv3.Op
	for _, o := range objects {
		kinds, _, err := scheme.Scheme.ObjectKinds(o.content)
		c.must(err)
		if c.fields[o.dir] == nil {
			c.fields[o.dir], err = managedFields(o.content)
			c.must(err)
		}
		o.content.GetObjectKind().SetGroupVersionKind(kinds[0])
		if slices.Contains([]string{"pods", "minions"}, o.dir) {
			o.content.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "kubelet", Operation: "Update", APIVersion: "v1", FieldsType: "FieldsV1", FieldsV1: c.fields[o.dir]}})
		}
		value, err := runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), o.content)
		c.must(err)
		puts = append(puts, clientv3.OpPut(o.key(), string(value)))
	}
	c.commit(puts)
}

func (c *Cluster) remove(objects ...object) {
	var deletes []clientv3.Op
	for _, o := range objects {
		deletes = append(deletes, clientv3.OpDelete(o.key()))
	}
	c.commit(deletes)
}

// patience limits each wait for the cluster.
const patience = 15 * time.Minute

func (c *Cluster) commit(ops []clientv3.Op) {
	c.must(lab.Eventually(c.t.Context(), patience, func(ctx context.Context) error {
		_, err := c.etcd.Txn(ctx).Then(ops...).Commit()
		return err
	}))
}

// settle waits until the API server has all pods in its cache, and the controllers have their leases.
func (c *Cluster) settle() {
	begun := time.Now()
	c.must(lab.Eventually(c.t.Context(), patience, func(ctx context.Context) error {
		for _, name := range []string{"kube-controller-manager", "kube-scheduler"} {
			l, err := c.kube.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			if l.Spec.RenewTime.Time.Before(begun) {
				return fmt.Errorf("%s does not renew its lease", name)
			}
		}
		_, err := c.kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
		return err
	}))
}
