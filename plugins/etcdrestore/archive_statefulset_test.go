package etcdrestore_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/settest"
)

const (
	ofStatefulSet = "/apis/apps/v1/namespaces/app/statefulsets/etcd"
	ofDeployment  = "/apis/apps/v1/namespaces/app/deployments/etcd-etcd-archive"
)

// etcdInSet has a claim, a repeated variable, and a variable that the archiver sets, too.
const etcdInSet = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd, namespace: app}
spec:
  replicas: 3
  selector: {matchLabels: {app: etcd}}
  volumeClaimTemplates: [{metadata: {name: data}}]
  template:
    metadata: {labels: {app: etcd}}
    spec:
      securityContext: {runAsUser: 1001, runAsNonRoot: true}
      volumes: [{name: secret, secret: {secretName: certs}}]
      containers:
      - name: etcd
        command: [etcd, --name=$(POD), --data-dir=/data]
        resources: {limits: {cpu: "1", memory: 8Gi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /certs}]
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: TMPDIR, value: /data/tmp}
        - {name: ETCD_LOG_LEVEL, value: info}
        - {name: ETCD_LOG_LEVEL, value: warn}
        - {name: ETCD_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: etcd, key: password}}}
`

// namespace is an API server that only allows requests in the namespace of a StatefulSet. The pod of its archiver is
// always ready.
type namespace struct {
	*pods
	answer atomic.Pointer[inventory.ArchiverStatus] // of the archiver
}

func (n *namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	n.mu.Lock()
	items := []any{}
	if d := n.objects[ofDeployment]; d != nil {
		d["status"] = map[string]any{"readyReplicas": 1, "updatedReplicas": 1}
		items = append(items, map[string]any{
			"metadata": map[string]any{"name": "archiver"},
			"status":   map[string]any{"containerStatuses": []any{map[string]any{"name": "archiver", "state": map[string]any{"running": map[string]any{}}}}},
		})
	}
	n.mu.Unlock()
	switch path := r.URL.Path; {
	case !strings.Contains(path, "/namespaces/app/"):
		w.WriteHeader(http.StatusForbidden)
	case strings.HasSuffix(path, "/pods"):
		_ = json.NewEncoder(w).Encode(map[string]any{"kind": "PodList", "apiVersion": "v1", "items": items})
	case strings.HasSuffix(path, "/exec"):
		settest.ServeExec(w, r, func(_ io.Reader, stdout, _ io.Writer) int {
			_ = json.NewEncoder(stdout).Encode(n.answer.Load()) // the client reports a failure
			return 0
		})
	default:
		n.pods.ServeHTTP(w, r)
	}
}

// archivingSet returns a namespace with a StatefulSet, and a function that runs a command below archive for it.
func archivingSet(t *testing.T) (n *namespace, archive func(line string) transcript) {
	t.Helper()
	p, _ := installing(t)
	var set map[string]any
	kit.Must(t, yaml.Unmarshal([]byte(etcdInSet), &set))
	p.objects[ofStatefulSet], n = set, &namespace{pods: p}
	n.answer.Store(&inventory.ArchiverStatus{URL: "s3://backups/app", Writing: true, Encrypted: true, Revision: 7, Until: new(time.Now().Add(time.Hour))})
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	return n, func(line string) transcript {
		t.Helper()
		return run(t, strings.Fields("archive "+line+" --statefulset app/etcd --server "+server.URL)...)
	}
}

// writeArchive does the work of an archiver: it archives a cluster with a revision, with the key that install has created.
func writeArchive(t *testing.T, url string, revision int64) {
	t.Helper()
	file, err := os.Open("archive-read.key")
	kit.Must(t, err)
	defer file.Close()
	key, err := archive.ParseKey(file)
	kit.Must(t, err)

	c := archivetest.New(t, key, time.Now())
	c.Archive.Bucket, err = bucket.Open(t.Context(), url, bucket.S3Options{Getenv: os.Getenv})
	kit.Must(t, err)
	for range revision - 1 {
		c.Put("key", nil)
	}
	c.Base()
}

const installInSet = "install s3://backups/app --image etcd-restore:test"

// TestArchiveSet installs the archiver of a StatefulSet, and removes it after the StatefulSet was deleted.
func TestArchiveSet(t *testing.T) {
	n, archive := archivingSet(t)
	expect := func(line string, code int, want string) {
		t.Helper()
		got := archive(line)
		if text := got.out + got.err; got.code != code || !strings.Contains(text, want) || strings.Contains(text, "keep-pki") || strings.Contains(text, "kube-system") {
			t.Fatalf("%s: want exit code %d and %q: %+v", line, code, want, got)
		}
	}
	expect("status", 1, "app/etcd has no archiver")
	expect(installInSet, 0, "archiving to s3://backups/app, from app/etcd")
	expect("status", 4, "there is no archive in s3://backups/app")
	writeArchive(t, "s3://backups/app", 7)
	expect("status", 0, "revision 7")
	expect("status -o yaml", 0, "pod: true")

	// Without credentials and a URL, the archiver keeps its own, but takes the new variables of etcd.
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	var changed map[string]any
	kit.Must(t, yaml.Unmarshal([]byte(strings.ReplaceAll(etcdInSet, "value: warn", "value: debug")), &changed))
	n.objects[ofStatefulSet] = changed
	expect("install --image etcd-restore:test", 0, "the archivers keep")
	if text, _ := json.Marshal(n.objects[ofDeployment]); !strings.Contains(string(text), `"debug"`) {
		t.Errorf("the archiver has the old variables: %s", text)
	}

	delete(n.objects, ofStatefulSet)
	n.answer.Store(&inventory.ArchiverStatus{URL: "s3://backups/app"})
	expect("status", 4, "-n app logs deployment/etcd-etcd-archive")
	expect("remove --yes", 0, "removed deployment/etcd-etcd-archive, secret/etcd-etcd-archive")
	if len(n.objects) > 0 {
		t.Errorf("objects are left: %v", n.objects)
	}
}

// TestArchiveSetDoesNotWrite checks that a ready pod is not enough, and that the previous archiver is installed again.
func TestArchiveSetDoesNotWrite(t *testing.T) {
	n, archive := archivingSet(t)
	if got := archive(installInSet); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	n.answer.Store(&inventory.ArchiverStatus{URL: "s3://backups/app", Until: new(time.Now())})
	got := archive(installInSet + " --interval 77s --no-probe --install-timeout 3s")
	if now, _ := json.Marshal(n.objects[ofDeployment]); got.code == 0 || strings.Contains(string(now), "1m17s") {
		t.Errorf("%+v\n%s", got, now)
	}
}

func TestArchiveSetMistakes(t *testing.T) {
	n, archive := archivingSet(t)
	for line, want := range map[string]string{
		installInSet + " --keep 14d":                "CronJobs",
		installInSet + " --copy-to s3://offsite/a":  "CronJobs",
		installInSet + " --metrics 127.0.0.1:9379":  "--metrics is always :9379",
		installInSet + " --ssh cp1":                 "--ssh is for a control plane",
		installInSet + " --secret none":             "no Secret none in app",
		"install /mnt/backups --image etcd-restore": "is a directory",
		"install --image etcd-restore":              "no URL is given",
	} {
		if got := archive(line); got.code != 2 || !strings.Contains(got.err, want) || n.writes > 0 {
			t.Errorf("%s: want %q: %+v", line, want, got)
		}
	}
}

// TestArchiveSetPrints checks the objects for GitOps.
func TestArchiveSetPrints(t *testing.T) {
	golden, err := filepath.Abs("testdata/archive-install-statefulset.yaml")
	kit.Must(t, err)
	n, archive := archivingSet(t)
	for _, name := range strings.Fields("AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3 AWS_CA_BUNDLE REQUESTS_CA_BUNDLE AWS_SESSION_TOKEN ETCDCTL_ARCHIVE_KEY") {
		t.Setenv(name, "")
	}
	got := archive(installInSet + " --unencrypted --client-secret root --dry-run=client -o yaml")
	if got.code != 0 || n.writes > 0 {
		t.Fatalf("%+v", got)
	}
	kit.Golden(t, golden, got.out)
}
