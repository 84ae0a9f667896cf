package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// compareLive compares the snapshot with the objects on the API server.
func (o *DiffOptions) compareLive(ctx context.Context, s *indexed, d *diffReport) error {
	cluster := &cli.ClusterOptions{Options: o.Options, Streams: o.streams}
	config, err := cluster.RESTConfig()
	if err != nil {
		return output.WithHint(fmt.Errorf("--live needs an API server: %w", err), "give --kubeconfig, or save a snapshot to compare with: %s",
			hint.Plugin("save", "now.db").Flag("ssh", "root@HOST,root@HOST,root@HOST"))
	}
	if err := cli.AwaitServer(ctx, config); err != nil {
		return err
	}

	config = cli.ForManyRequests(config)
	d.Other = config.Host
	live, err := cli.NewLive(config)
	if err != nil {
		return err
	}

	if err := o.choose(d, func() ([]string, error) { return live.CRDs(ctx) }, s); err != nil {
		return err
	}

	skipped, err := live.Compare(ctx, s.index, s.names, o.options(), d.add)
	for _, why := range skipped {
		d.Skipped = append(d.Skipped, why.Error())
		d.incomplete = d.incomplete || errors.Is(why, kubediff.ErrUnlisted)
	}
	if err != nil {
		return s.file.Explain(cli.PlainError(config.Host, err))
	}

	return o.checkNamespace(s, d, func(namespace string) (bool, error) {
		namespaces := live.Dynamic.Resource(kubeschema.GroupVersionResource{Version: "v1", Resource: "namespaces"})
		_, err := namespaces.Get(ctx, namespace, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return false, nil
		}
		return err == nil, cli.PlainError(config.Host, err)
	})
}

// EtcdOptions are the flags for connecting to an etcd directly.
type EtcdOptions struct {
	Endpoints         []string
	CACert, Cert, Key string
}

// AddFlags adds the flags to fs, with the names of etcdctl.
func (o *EtcdOptions) AddFlags(fs *pflag.FlagSet) {
	command.EndpointsVar(fs, &o.Endpoints, "endpoints", nil, "compare with the etcd at these client `URLS`; the first that answers is used")
	fs.StringVar(&o.CACert, "cacert", "", "CA certificate `FILE` for that etcd (default: kubeadm's, on a control-plane node)")
	fs.StringVar(&o.Cert, "cert", "", "client certificate `FILE` for that etcd (same default)")
	fs.StringVar(&o.Key, "key", "", "`FILE` with the key of the client certificate (same default)")
}

// config returns the configuration for a client. Without the certificate flags, it uses this node's
// certificates.
func (o *EtcdOptions) config(endpoints []string) etcdclient.Config {
	c := etcdclient.Config{Endpoints: endpoints, CAFile: o.CACert, CertFile: o.Cert, KeyFile: o.Key}
	if o.CACert+o.Cert+o.Key != "" {
		return c
	}

	etcd := kubeadm.Node{}.Setup().Etcd
	client := cmp.Or(etcd.HealthCheck, etcd.APIServer)
	if _, err := os.Stat(client.Key); err == nil {
		c.CAFile = etcd.Server.CA
		c.CertFile = client.Cert
		c.KeyFile = client.Key
	}
	return c
}

// listKeys adds the keys that the options may select to a state, and returns their revision.
func listKeys(ctx context.Context, client *etcdclient.Client, endpoint string, o kubediff.Options, state *kubediff.Listed) (int64, error) {
	if err := client.Answers(ctx, endpoint); err != nil {
		return 0, err
	}
	from, end := state.Layout.Prefix()+"/", state.Layout.Prefix()+"0"
	if o.Foreign {
		from, end = "\x00", "\x00" // all keys
	}
	return client.KeysBetween(ctx, endpoint, from, end, func(k etcdclient.Key) (string, error) {
		key := string(k.Key)
		state.Add(key, k.Create, k.Mod)
		return o.NextKey(kubeobject.Entry{Path: state.Layout.Path(key), Key: key}), nil
	})
}

// storedCRDs returns the names of the CRDs at the first endpoint that answers.
func storedCRDs(ctx context.Context, client *etcdclient.Client, endpoints []string, prefix string) ([]string, error) {
	dir := prefix + "/apiextensions.k8s.io/customresourcedefinitions/"
	var errs []error
	for _, endpoint := range endpoints {
		var names []string
		_, err := client.Keys(ctx, endpoint, dir, func(k etcdclient.Key) error {
			names = append(names, strings.TrimPrefix(string(k.Key), dir))
			return nil
		})
		if err == nil {
			return names, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// hasKey reports whether the member at endpoint has a key.
func hasKey(ctx context.Context, client *etcdclient.Client, endpoint, key string) (found bool, err error) {
	_, err = client.Keys(ctx, endpoint, key, func(k etcdclient.Key) error {
		found = found || string(k.Key) == key
		return nil
	})
	return found, err
}

// compareEtcd compares the snapshot with the keys of a live etcd.
func (o *DiffOptions) compareEtcd(ctx context.Context, s *indexed, d *diffReport) error {
	endpoints, err := etcdclient.ParseEndpoints(o.Endpoints)
	if err != nil {
		return exitcode.Usage(err)
	}

	client, err := etcdclient.Dial(ctx, o.config(endpoints))
	if err != nil {
		return err
	}
	defer client.Close()

	if err := o.choose(d, func() ([]string, error) { return storedCRDs(ctx, client, endpoints, s.index.Prefix) }, s); err != nil {
		return err
	}

	var errs []error
	for _, endpoint := range endpoints {
		other := &kubediff.Listed{Layout: kubeobject.NewLayout(s.index.Prefix), Decoder: s.index.Decoder}
		revision, err := listKeys(ctx, client, endpoint, o.etcdOptions(), other)
		if err != nil {
			errs = append(errs, err)
			continue
		}

		other.Values = func(keys []string, visit func(int, []byte)) error {
			return client.Values(ctx, endpoint, keys, revision, visit)
		}
		d.Other = endpoint
		if err := kubediff.Compare(ctx, s.index, other, o.etcdOptions(), d.add); err != nil {
			return s.file.Explain(err)
		}
		return o.checkNamespace(s, d, func(namespace string) (bool, error) {
			return hasKey(ctx, client, endpoint, s.index.Prefix+"/namespaces/"+namespace)
		})
	}

	err = errors.Join(errs...)
	if errors.Is(err, etcdclient.ErrDenied) { // this command has no flag for a user name
		save := hint.SnapshotX("save", "now.db").List("endpoints", endpoints).
			Flag("cacert", o.CACert).Flag("cert", o.Cert).Flag("key", o.Key).Flag("user", "root:PASSWORD")
		return output.WithHint(err, "save a snapshot as a user with the role root, and compare with that: %s", save)
	}
	return err
}
