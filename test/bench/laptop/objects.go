package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// releases is how often each application is deployed.
const releases = 3

// database returns a snapshot of objects that a real API server and the real controllers have written. Like that of a
// cluster in use, it has old revisions, and free pages from a compaction.
func database(t etcdtest.T, apps int) string {
	c := kubetest.Start(t)
	c.StartControllers(t)
	etcd := c.Etcd.Client(t)
	count := func(prefix string) *clientv3.GetResponse {
		got, err := etcd.Get(t.Context(), prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		must(t, err)
		return got
	}
	var revisions []int64
	for release := 1; release <= releases; release++ {
		work, ctx := errgroup.WithContext(t.Context())
		work.SetLimit(8)
		for app := range apps {
			work.Go(func() error { return deploy(ctx, c, app, release) })
		}
		must(t, work.Wait())
		kubetest.Await(t, func() error {
			if n := count("/registry/replicasets/").Count; n < int64(release*apps) {
				return fmt.Errorf("there are only %d ReplicaSets", n)
			}
			return nil
		})
		revisions = append(revisions, count("/").Header.Revision)
	}
	_, err := etcd.Compact(t.Context(), revisions[releases-2], clientv3.WithCompactPhysical())
	must(t, err)
	t.Logf("the database has %d objects", count("/registry/").Count)
	return c.Snapshot(t)
}

// deploy applies the objects of a release. Like Helm, it keeps a Secret for each release, and relabels the earlier ones.
func deploy(ctx context.Context, c *kubetest.Cluster, app, release int) error {
	type object struct{ group, kind, name, fields string }
	name, random := fmt.Sprint("app-", app), rand.NewChaCha8([32]byte{byte(app), byte(app >> 8)})
	objects := []object{
		{"", "ConfigMap", name, fmt.Sprintf("data: {settings: %q}", settings(random, 100))},
		{"", "Secret", name, fmt.Sprintf("type: kubernetes.io/tls, stringData: {tls.crt: %q, tls.key: %q}", randomPEM(random), randomPEM(random))},
		{"", "Service", name, fmt.Sprintf("spec: {selector: {app: %s}, ports: [{port: 80}]}", name)},
		{"apps", "Deployment", name, fmt.Sprintf(`spec: {replicas: 2, selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}},
			spec: {containers: [{name: main, image: "registry.example/%[1]s:%d", envFrom: [{configMapRef: {name: %[1]s}}],
			readinessProbe: {httpGet: {port: 80}}, resources: {requests: {cpu: 100m, memory: 64Mi}}}]}}}`, name, release)},
	}
	for n := 1; n <= release; n++ {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		fmt.Fprint(z, settings(random, 800))
		_ = z.Close()
		objects = append(objects, object{"", "Secret", fmt.Sprint(name, ".v", n), fmt.Sprintf("stringData: {release: %q}", base64.StdEncoding.EncodeToString(packed.Bytes()))})
	}
	for _, o := range objects {
		version := schema.GroupVersion{Group: o.group, Version: "v1"}
		text := fmt.Appendf(nil, "---\n{apiVersion: %s, kind: %s, metadata: {name: %s, labels: {release: v%d}}, %s}", version, o.kind, o.name, release, o.fields)
		client := c.Dynamic.Resource(version.WithResource(strings.ToLower(o.kind) + "s")).Namespace("default")
		if _, err := client.Patch(ctx, o.name, types.ApplyPatchType, text, metav1.PatchOptions{FieldManager: "bench"}); err != nil {
			return fmt.Errorf("apply %s %s: %w", o.kind, o.name, err)
		}
	}
	return nil
}

func settings(random *rand.ChaCha8, lines int) string {
	var text strings.Builder
	for range lines {
		fmt.Fprintf(&text, "component%d.option%d = %d\n", random.Uint64()%20, random.Uint64()%100, random.Uint64()%100_000)
	}
	return text.String()
}

// randomPEM returns a text with the size and the entropy of a key.
func randomPEM(random *rand.ChaCha8) []byte {
	data := make([]byte, 1200)
	_, _ = random.Read(data) // never fails
	return pem.EncodeToMemory(&pem.Block{Type: "EXAMPLE", Bytes: data})
}
