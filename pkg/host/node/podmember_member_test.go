package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestReadPodMember(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config, password := filepath.Join(dir, "etcd.yaml"), filepath.Join(dir, "password")
	kit.Must(t, os.WriteFile(password, []byte("secret\n"), 0o600), os.WriteFile(config, []byte(`
name: from-file
data-dir: /data/default.etcd
quota-backend-bytes: 8589934592
initial-advertise-peer-urls: https://e-0.e:2380
advertise-client-urls: https://e-0.e:2379
client-transport-security: {trusted-ca-file: /certs/ca.crt}
`), 0o600))
	const peer = "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://e-0.e:2380"
	for name, c := range map[string]struct {
		env  []string
		want string // name, data, its claim, log, endpoint, user, password, CA
	}{
		"flags before variables": {
			[]string{
				VarArgument + "0=--name", VarArgument + "1=flag", "ETCD_NAME=variable", VarArgument + "2=--data-dir=/data/", "ETCD_WAL_DIR=/data/wal",
				peer, "ETCD_ADVERTISE_CLIENT_URLS=http://e:2379,http://e-0.e:2379", "ETCDCTL_USER=me:pw",
			},
			`flag /data "/data" &{/data/wal /data} http://e-0.e:2379 me:pw ""`,
		},
		"only the Service is advertised": {
			[]string{
				"ETCD_DATA_DIR=/data/x", "ETCD_WAL_DIR=/data/x/member/wal", peer, "ETCD_ADVERTISE_CLIENT_URLS=http://e:2379",
				"ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:1,http://0.0.0.0:4001",
			},
			`default /data/x "/data" <nil> http://e-0.e:4001 : ""`,
		},
		"a file replaces the rest": {
			[]string{"ETCD_CONFIG_FILE=" + config, "ETCD_NAME=variable", "ETCD_WAL_DIR=/data/wal"},
			`from-file /data/default.etcd "/data" <nil> https://e-0.e:2379 : "/certs/ca.crt"`,
		},
		"scripts": {
			[]string{VarScripts + "=bitnami", peer, "ETCD_ROOT_PASSWORD_FILE=" + password},
			`default /bitnami/etcd/data "/bitnami/etcd" <nil> http://e-0.e:2379 root:secret ""`,
		},
		"relative":             {[]string{VarWorkDir + "=/data", peer}, `default /data/default.etcd "/data" <nil> http://e-0.e:2379 : ""`},
		"an emptyDir in claim": {[]string{"ETCD_DATA_DIR=/data/tmp/x", peer}, `default /data/tmp/x "" <nil> http://e-0.e:2379 : ""`},
		"next to the claim":    {[]string{"ETCD_DATA_DIR=/database", peer}, `default /database "" <nil> http://e-0.e:2379 : ""`},
	} {
		m, err := ReadPodMember(append(c.env, VarPod+"=e-0", VarClaims+"=:/data:/bitnami/etcd/", VarMounts+"=:/data/tmp"))
		kit.Must(t, err)
		client := m.Client()
		got := fmt.Sprintf("%s %s %q %v %s %s:%s %q", m.Flag("name"), m.Data.Path, m.Data.Claim, m.WAL, client.Endpoints[0], client.Username, client.Password, client.CAFile)
		if got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
	if m, _ := ReadPodMember([]string{"ETCD_CONFIG_FILE=" + config}); m.Flag("quota-backend-bytes") != "8589934592" {
		t.Errorf("the quota in the file became %s", m.Flag("quota-backend-bytes"))
	}
}

func TestUnknownSettings(t *testing.T) {
	t.Parallel()
	for _, variable := range []string{"ETCD_DATA_DIR=relative", "ETCD_CONFIG_FILE=/in/the/image", VarArgument + "0=gateway"} {
		if _, err := ReadPodMember([]string{variable}); !errors.Is(err, ErrPodSettings) {
			t.Errorf("%s: got %v, want ErrSettings", variable, err)
		}
	}
}
