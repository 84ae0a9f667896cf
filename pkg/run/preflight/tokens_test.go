package preflight_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// refusesTokens reports whether the check EtcdTokens has an error.
func (w *world) refusesTokens(t *testing.T) bool {
	t.Helper()
	results, _ := w.results(t)
	return slices.ContainsFunc(results, func(r preflight.Result) bool { return r.Check == "EtcdTokens" && r.Severity == preflight.Error })
}

// TestEtcdTokens compares the check with a real etcd: it refuses exactly the values of --auth-token with which the
// nodes cannot read the locked data.
func TestEtcdTokens(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(t, err)
	private, err := x509.MarshalECPrivateKey(key)
	kit.Must(t, err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	kit.Must(t, err)
	const dir = "/etc/kubernetes/pki/etcd"
	for i, value := range []string{
		"simple", "", ",ttl=5m",
		"jwt,sign-method=ES256,priv-key=DIR/private", "jwt,sign-method=HS256,priv-key=DIR/private,ttl=1m",
		"jwt,sign-method=ES256,pub-key=DIR/public", "jwt,sign-method=ES256,pub-key=DIR/public,priv-key=",
		"jwt,sign-method=ES256,pub-key=DIR/public,priv-key=DIR/empty", "jwt,sign-method=ES256,priv-key=DIR/private,ttl=-1s",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) { // the name is in the paths, which must not contain commas
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			w.write(t, dir+"/private", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})))
			w.write(t, dir+"/public", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})))
			w.write(t, dir+"/empty", "")
			w.manifest(t, "--name=cp1", "--name=cp1\n    - --auth-token="+strings.ReplaceAll(value, "DIR", dir))
			err := readLocked(t, w.snapshot, strings.ReplaceAll(value, "DIR", w.node.Path(dir)))
			if refused := w.refusesTokens(t); refused != (err != nil) {
				t.Errorf("%q is refused: %t, but etcd answers: %v", value, refused, err)
			}
		})
	}
}

// readLocked starts an etcd with locked data and a value of --auth-token, and reads a key like the nodes of a restore.
func readLocked(t *testing.T, snapshot, value string) error {
	t.Helper()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Token: "t", Args: []string{"--auth-token=" + value}})
	members, err := membership.New(c.InitialCluster(), "t", nil)
	kit.Must(t, err)
	m := c.Members[0]
	_, err = restore.Run(t.Context(), restore.Config{Path: snapshot, Cluster: members, Targets: []restore.Target{{Member: m.Name, DataDir: m.DataDir}}, Lock: true})
	kit.Must(t, err)
	m.Start(t)
	for !strings.Contains(m.LogTail(100), "serving client traffic") {
		if !m.Running() {
			t.Fatalf("etcd has ended: %s", m.LogTail(5))
		}
		time.Sleep(20 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints(), Username: schema.LockUser, Password: schema.LockPassword, Logger: zap.NewNop(), Context: ctx, MaxUnaryRetries: 2})
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Get(ctx, "a")
	return err
}

// TestEtcdTokensSources checks the other places of the setting. etcd ignores an empty variable, and a setting without
// a value in its configuration file.
func TestEtcdTokensSources(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		flags   []string
		env     map[string]string
		file    string
		refused bool
	}{
		{flags: []string{"--auth-token", ""}, refused: true},
		{env: map[string]string{"ETCD_AUTH_TOKEN": "jwt,pub-key=/key"}, refused: true},
		{env: map[string]string{"ETCD_AUTH_TOKEN": ""}},
		{flags: []string{"--config-file=/etcd.yml"}, file: `auth-token: ""`, refused: true},
		{flags: []string{"--config-file=/etcd.yml"}, file: `auth-token:`},
		{flags: []string{"--config-file=/etcd.yml", "--auth-token="}, file: `name: cp1`},
	} {
		t.Run(fmt.Sprint(tc.flags, tc.env, tc.file), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			w.write(t, "/etcd.yml", tc.file)
			pod, err := service.PodOfProcess(w.node, tc.flags, tc.env, "/")
			kit.Must(t, err)
			w.facts = func(f *node.Facts) { f.Etcd.Flags = node.EtcdOf(staticpod.File{Manifest: pod}).Flags }
			if refused := w.refusesTokens(t); refused != tc.refused {
				t.Errorf("refused: %t", refused)
			}
		})
	}
}

// TestEtcdTokensOwnUsers checks that data with users of its own needs no tokens, because it is not locked.
func TestEtcdTokensOwnUsers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml")
	w.manifest(t, "--name=cp1", "--name=cp1\n    - --auth-token=")
	w.snapshot = filepath.Join(w.node.Path("/var/lib/etcd"), "member", "snap", "db")
	db, err := bbolt.Open(w.snapshot, 0o600, nil)
	kit.Must(t, err)
	kit.Must(t, db.Update(func(tx *bbolt.Tx) error {
		users, err := tx.CreateBucketIfNotExists([]byte(schema.AuthUsersBucket))
		if err != nil {
			return err
		}
		return users.Put([]byte("ann"), []byte("\n\x03ann"))
	}), db.Close())
	w.request.Snapshot = preflight.Snapshot{Path: w.snapshot}
	w.skipHashCheck = true
	if w.refusesTokens(t) {
		t.Error("refused")
	}
	w.excerpted(t, "EtcdTokens", nil)
}
