//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	etcdsnapshot "github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// encrypter configures the node's API server to encrypt Secrets.
type encrypter struct {
	*scene
	secrets typed.SecretInterface
	used    []string // providers in the current configuration, newest first
}

// configFile returns the path of a configuration. The API server can read it, because kubeadm mounts this
// directory.
func configFile(name string) string { return "/etc/kubernetes/pki/encryption-" + name + ".yaml" }

// flagLine matches the program's name in the manifest, and the flag with the configuration, if it is set.
var flagLine = regexp.MustCompile(`(?m)^( *- )kube-apiserver\n(?: *- --encryption-provider-config=.*\n)?`)

// configure writes a new configuration and changes the flag of the API server, which restarts the API
// server.
func (e *encrypter) configure(t *testing.T, name, text string) {
	t.Helper()
	e.node.Write(t, configFile(name), []byte(text), 0o600)
	e.node.EditManifest(t, "kube-apiserver.yaml", func(manifest string) string {
		return flagLine.ReplaceAllString(manifest, "${1}kube-apiserver\n${1}--encryption-provider-config="+configFile(name)+"\n")
	})
}

// encrypt makes provider the first one in the configuration, so that new Secrets are encrypted with it and
// old ones can still be read. It creates a Secret repeatedly until it is encrypted with provider. The name
// and the content of the Secret contain the provider's name.
func (e *encrypter) encrypt(t *testing.T, provider string, key encryptiontest.Key) {
	t.Helper()
	e.used = append([]string{encryptiontest.Provider(provider, key)}, e.used...)
	e.configure(t, provider, encryptiontest.Config("secrets", append(slices.Clone(e.used), "identity: {}")...))
	e.eventually(t, func(ctx context.Context) error {
		if err := e.secrets.Delete(ctx, provider, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return err
		}
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: provider}, StringData: map[string]string{"what": "it was " + provider}}
		if _, err := e.secrets.Create(ctx, secret, metav1.CreateOptions{}); err != nil {
			return err
		}
		r, err := e.node.Try(ctx, lab.Etcdctl("get", "--print-value-only", "/registry/secrets/shop/"+provider)...)
		if want := fmt.Sprintf("k8s:enc:%s:v1:%s:", provider, key.Name); err == nil && !strings.HasPrefix(r.Stdout, want) {
			err = fmt.Errorf("the Secret is not stored as %s: %.30q", want, r.Stdout)
		}
		return err
	})
}

// readable checks that the API server can read all Secrets.
func (e *encrypter) readable(ctx context.Context, providers ...string) error {
	if _, err := e.secrets.List(ctx, metav1.ListOptions{}); err != nil {
		return err
	}
	for _, p := range providers {
		s, err := e.secrets.Get(ctx, p, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if got := string(s.Data["what"]); got != "it was "+p {
			return fmt.Errorf("the Secret %s contains %q", p, got)
		}
	}
	return nil
}

// The plugin decrypts data with the configuration of a real kube-apiserver. It refuses a restore after
// which the API server would lack a key.
func TestEncryption(t *testing.T) {
	e := &encrypter{scene: setUp(t, lab.Options{})}
	client, err := kubernetes.NewForConfig(e.config)
	kit.Must(t, err)
	e.secrets = client.CoreV1().Secrets("shop")
	keys := map[string]encryptiontest.Key{}
	providers := []string{"aescbc", "secretbox", "aesgcm"}
	for i, p := range providers {
		keys[p] = encryptiontest.NewKey(fmt.Sprintf("key%d", i+1), 32)
		e.encrypt(t, p, keys[p])
	}
	e.save(t)
	check := func(flags ...string) lab.Result {
		return e.node.Run(t, append([]string{plugin, "check-encryption", snapshot, "--all"}, flags...)...)
	}

	t.Run("with the configuration of the node", func(t *testing.T) {
		r := check("-o", "json")
		requireCode(t, done, r)
		type group struct {
			Resource, Provider, Key, Readable string
			Values, Tried                     int
		}
		var report struct{ Groups []group }
		kit.Must(t, json.Unmarshal([]byte(r.Stdout), &report))
		for _, p := range providers {
			if !slices.ContainsFunc(report.Groups, func(g group) bool {
				return g.Resource == "secrets" && g.Provider == p && g.Key == keys[p].Name && g.Readable == "yes" && g.Tried == g.Values
			}) {
				t.Errorf("no readable Secret of %s in %s", p, r.Stdout)
			}
		}
	})
	t.Run("decrypted", func(t *testing.T) { e.requireDecrypted(t, providers) })
	t.Run("changes by a restore", func(t *testing.T) {
		requireEqual(t, "the difference", "+ configmaps/shop/deleted\n~ configmaps/shop/kept\n- configmaps/shop/later\n", e.diff(t, "configmaps", "-n", "shop", "-o", "name"))
		requireEqual(t, "the difference of Secrets", "", e.diff(t, "secrets", "-o", "name"))
		t.Log(e.diff(t, "-o", "diff", "--encryption-provider-config", configFile("aesgcm")))
	})

	// Remove the key of aescbc, like after a key rotation.
	e.used = e.used[:2]
	kit.Must(t, e.secrets.Delete(t.Context(), "aescbc", metav1.DeleteOptions{}))
	rotated := encryptiontest.Config("secrets", append(slices.Clone(e.used), "identity: {}")...)
	e.configure(t, "rotated", rotated)
	e.wait(t, 2*time.Minute)
	t.Run("a key is missing", func(t *testing.T) {
		if r := check(); r.Code != needsPerson || !strings.Contains(r.Stdout, "no such provider") {
			t.Errorf("ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		if r := e.run(t, restore()...); r.Code != refused || !strings.Contains(r.Stderr, "Encryption: ") {
			t.Errorf("ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		requireCode(t, done, check("--encryption-provider-config", configFile("aesgcm")))
	})
	e.used = append(e.used, encryptiontest.Provider("aescbc", keys["aescbc"]))
	e.configure(t, "again", encryptiontest.Config("secrets", append(slices.Clone(e.used), "identity: {}")...))
	e.wait(t, 2*time.Minute)
	t.Run("restored", func(t *testing.T) {
		requireCode(t, done, e.run(t, restore()...))
		e.requireRestored(t)
		e.eventually(t, func(ctx context.Context) error { return e.readable(ctx, providers...) })
		// Only kubeadm's configuration has changed, because it contains the new data directory.
		requireEqual(t, "the difference", "~ configmaps/kube-system/kubeadm-config\n", e.diff(t, "configmaps,secrets,namespaces,roles,services", "-o", "name"))
	})
}

// diff compares the snapshot with the running cluster.
func (e *encrypter) diff(t *testing.T, flags ...string) string {
	t.Helper()
	r := e.node.Run(t, append([]string{plugin, "diff", snapshot, "--live", "--kubeconfig", "/etc/kubernetes/admin.conf"}, flags...)...)
	requireCode(t, done, r)
	return r.Stdout
}

// requireDecrypted decrypts the Secrets in the snapshot.
func (e *encrypter) requireDecrypted(t *testing.T, providers []string) {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "snap.db")
	e.node.CopyTo(t, snapshot, copied)
	config, err := encryption.Load(e.node.Disk(configFile("aesgcm")))
	kit.Must(t, err)
	f, err := etcdsnapshot.OpenContext(t.Context(), copied)
	kit.Must(t, err)
	defer f.Close()
	view, err := f.Keyspace()
	kit.Must(t, err)
	index, err := kubeobject.Open(t.Context(), view, kubeobject.Options{})
	kit.Must(t, err)
	for _, p := range providers {
		key := []byte("/registry/secrets/shop/" + p)
		entry, found := index.Key(string(key))
		if !found {
			t.Fatalf("no %s", key)
		}
		kit.Must(t, index.Value(entry, func(value []byte) error {
			plain, err := config.Decrypt("secrets", key, value)
			if err != nil || !strings.HasPrefix(string(value), "k8s:enc:"+p) || !strings.HasPrefix(string(plain), "k8s\x00") || !strings.Contains(string(plain), "it was "+p) {
				t.Errorf("%s: %.40q, %.40q, %v", p, value, plain, err)
			}
			return nil
		}))
	}
}
