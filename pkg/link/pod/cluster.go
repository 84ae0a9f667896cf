package pod

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Cluster is a cluster with a working API server.
type Cluster struct {
	kube    kubernetes.Interface
	config  *rest.Config
	session string        // label of all pods of this process
	name    func() string // returns a name for the next pod
}

// Connect returns a client for the cluster. It does not contact the API server yet.
func Connect(config *rest.Config) (*Cluster, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = "etcd-restore"
	config.QPS = -1                           // no client-side limit for a handful of requests
	config.WarningHandler = rest.NoWarnings{} // the default prints warnings
	config.Timeout = 0                        // a command may run for a long time
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, credentials("it cannot be used: " + err.Error())
	}
	return &Cluster{kube: kube, config: config, session: random(), name: func() string { return prefix + random() }}, nil
}

// prefix begins the names of all helper pods. The rest of a name is random.
const prefix = "etcd-restore-"

// random returns 40 random bits in hex, so that other users cannot guess the name of a pod
// and create it first.
func random() string {
	b := make([]byte, 5)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// requestTimeout limits every request except exec.
const requestTimeout = 15 * time.Second

// short returns the context for one request.
func short(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(quiet(ctx), requestTimeout)
}

// quiet returns a context with which client-go does not print the errors that it returns.
func quiet(ctx context.Context) context.Context { return klog.NewContext(ctx, klog.Logger{}) }

// Within calls ask, but returns when ctx ends; ask then continues in the background. It
// is needed for the first request to an API server: if the kubeconfig names a program
// for credentials, client-go waits for that program without a limit, and the program may
// depend on the cluster that is down.
func Within[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	answers := make(chan answer, 1)
	go func() {
		value, err := ask()
		answers <- answer{value, err}
	}()

	select {
	case a := <-answers:
		return a.value, a.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// explain adds the cause and the request to an error of the API server. what is a verb
// and a resource, written as for kubectl auth can-i. ctx is the caller's context, because the
// context of the request may have timed out.
func (c *Cluster) explain(ctx context.Context, what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, c.reason(ctx, what, err))
}

func (c *Cluster) reason(ctx context.Context, what string, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	if pass := apiserver.PassWebhook(quiet(ctx), c.kube, err); pass != "" {
		return hint.New(fmt.Errorf("%w: %w", ErrAdmission, err), "its pods may only be starting; to let requests pass without it: %s; or connect over ssh: --ssh root@HOST", pass)
	}

	text := err.Error()
	switch {
	case strings.Contains(text, "database space exceeded"):
		return hint.New(fmt.Errorf("%w: %w", ErrFull, err), "%s", c.reclaim(ctx))
	case strings.Contains(text, "violates PodSecurity"):
		return hint.New(fmt.Errorf("%w: %w", ErrAdmission, err),
			"a helper pod needs directories of its node: %s; or connect over ssh: --ssh root@HOST",
			hint.Kubectl("label namespace %s --overwrite pod-security.kubernetes.io/enforce=privileged", namespace))
	case apierrors.IsForbidden(err) && strings.Contains(text, " cannot "), strings.Contains(text, "is forbidden: User "):
		return hint.New(fmt.Errorf("%w: %w", ErrForbidden, err), "check your permissions: %s; use an administrator's kubeconfig (if admin.conf is locked out, "+nodesetup.SuperAdminConfig+" on the first control-plane node), or connect over ssh, which also shows whether the cluster has lost its data: --ssh root@HOST",
			hint.Kubectl("auth can-i %s -n %s", strings.Replace(what, "/", " --subresource=", 1), namespace)) // kubectl would take a subresource after a slash for the name of an object
	case strings.Contains(text, "admission webhook"), strings.Contains(text, "ValidatingAdmissionPolicy"), apierrors.IsForbidden(err), apierrors.IsInvalid(err):
		return hint.New(fmt.Errorf("%w: %w", ErrAdmission, err), "exempt namespace %s from that rule temporarily, or connect over ssh: --ssh root@HOST", namespace)
	case apierrors.IsUnauthorized(err), strings.Contains(text, "Unauthorized"):
		return c.unknown(err)
	case strings.Contains(text, "etcdserver: "):
		return hint.New(fmt.Errorf("%w: the API server answers, but its etcd does not: %w", transport.ErrConnection, err),
			"find out why: %s", hint.Plugin("status").Flag("ssh", "root@HOST,root@HOST,root@HOST"))
	case apierrors.ReasonForError(err) != "": // the server did answer
		return err
	default:
		return c.disconnected(ctx, err)
	}
}

// reclaim returns the hint for a full database: compact it, defragment it, and disarm the alarm. The API
// servers, which usually compact it, cannot do that any more, because they write a key before each compaction.
func (c *Cluster) reclaim(ctx context.Context) hint.Advice {
	request, cancel := short(ctx)
	defer cancel()

	members := []string{"etcd-NODE"}
	revision := "REVISION"
	etcds := map[string]nodesetup.Etcd{members[0]: nodesetup.Default().Etcd}
	if pods, err := c.kube.CoreV1().Pods(namespace).List(request, metav1.ListOptions{LabelSelector: "component=etcd"}); err == nil && len(pods.Items) > 0 {
		members = nil
		revision = pods.ResourceVersion // the resource version of a list is etcd's revision
		for i := range pods.Items {
			members = append(members, pods.Items[i].Name)
			etcds[pods.Items[i].Name] = etcdOf(&pods.Items[i])
		}
	}

	text := hint.Advise("no data is lost; free space in the database:")
	do := func(member, args string) {
		text = hint.Advise("%s\n  %s", text, hint.Kubectl("-n %s exec %s -- %s", namespace, hint.Path(member), etcds[member].Etcdctl(args)))
	}

	do(members[0], "compact --physical "+revision)
	for _, member := range members {
		do(member, "defrag")
	}
	do(members[0], "alarm disarm")
	return text
}

// etcdOf returns the etcd in a mirror pod, or kubeadm's default if the pod cannot be read as a manifest.
func etcdOf(pod *corev1.Pod) nodesetup.Etcd {
	text, err := json.Marshal(corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, Spec: pod.Spec})
	if err != nil {
		return nodesetup.Default().Etcd
	}
	manifest, err := staticpod.Parse(text)
	if err != nil {
		return nodesetup.Default().Etcd
	}
	return kubeadm.EtcdOf(map[string]*staticpod.Manifest{"etcd": manifest})
}

// renewal is the hint for most problems with a kubeconfig.
const renewal = "give an administrator's kubeconfig, such as a new copy of " + nodesetup.AdminConfig + ": --kubeconfig FILE; or connect over ssh: --ssh root@HOST"

func credentials(why string) error {
	return hint.New(fmt.Errorf("%w: %s", ErrCredentials, why), "%s", renewal)
}

// unknown returns the error for credentials that the API server rejects without a reason.
func (c *Cluster) unknown(err error) error {
	if why := expired(c.config, time.Now()); why != "" {
		return credentials(why)
	}
	return hint.New(fmt.Errorf("%w: %w", ErrCredentials, err), "%s", renewal)
}

// expired returns a sentence if the client certificate has expired, or else "".
func expired(config *rest.Config, now time.Time) string {
	if config == nil {
		return ""
	}

	cert := config.CertData
	key := config.KeyData
	if len(cert) == 0 && config.CertFile != "" {
		cert, _ = bounded.ReadFile(config.CertFile, bounded.File)
		key, _ = bounded.ReadFile(config.KeyFile, bounded.File)
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err == nil && now.After(pair.Leaf.NotAfter) {
		return "the client certificate of the kubeconfig expired on " + pair.Leaf.NotAfter.UTC().Format("2006-01-02 15:04 MST")
	}
	return ""
}

// disconnected explains a connection error.
func (c *Cluster) disconnected(ctx context.Context, err error) error {
	host := ""
	if c.config != nil {
		host = " " + c.config.Host
	}

	if asked := (*url.Error)(nil); errors.As(err, &asked) {
		err = asked.Err // without the URL, which is in the message already
	}
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("no answer in time")
	}

	var (
		unknown  x509.UnknownAuthorityError
		invalid  x509.CertificateInvalidError
		received *net.OpError
	)
	switch {
	case errors.As(err, &received) && received.Op == "remote error":
		return c.unknown(err)
	case errors.As(err, &unknown): // the kubeconfig belongs to another cluster
		return credentials("the API server" + host + ": " + err.Error())
	case errors.As(err, &invalid):
		return hint.New(fmt.Errorf("%w: the API server%s: %w", transport.ErrConnection, host, err), "%s", renewal)
	}
	return hint.New(fmt.Errorf("%w: the API server%s: %w", transport.ErrConnection, host, err),
		"with the API server down, connect to all nodes over ssh: --ssh root@HOST,root@HOST ...")
}
