package service_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// files contains the files of a node by path. A text that begins with an arrow is a symbolic link.
type files map[string]string

func (f files) node(t *testing.T) kubeadm.Node {
	t.Helper()
	node := kubeadm.Node{Root: t.TempDir()}
	f.write(t, node)
	return node
}

func (f files) write(t testing.TB, node kubeadm.Node) {
	t.Helper()
	for name, text := range f {
		kit.Must(t, os.MkdirAll(filepath.Dir(node.Path(name)), 0o755))
		if target, is := strings.CutPrefix(text, "-> "); is {
			kit.Must(t, os.Symlink(target, node.Path(name)))
			continue
		}
		kit.Must(t, os.WriteFile(node.Path(name), []byte(text), 0o644))
	}
}

const unit = "/etc/systemd/system/etcd.service"

// inDocker returns the script that a unit of kubespray starts if etcd_deployment_type is docker. data is the directory
// on the node that is /var/lib/etcd in the container.
func inDocker(data string) string {
	return `#!/bin/bash
/usr/bin/docker run \
  --restart=on-failure:5 \
  --env-file=/etc/etcd.env \
  --net=host \
  -v /etc/ssl/certs:/etc/ssl/certs:ro \
  -v /usr/share/zoneinfo/UTC:/etc/localtime:ro \
  -v ` + data + `:/var/lib/etcd:rw \
  --name=etcd1 \
  quay.io/coreos/etcd:v3.6.5 \
  /usr/local/bin/etcd \
  "$@"`
}

// kubespray writes a unit without flags, and everything into a file of variables.
func kubespray() files {
	return files{
		unit: `[Unit]
Description=etcd
After=network.target

[Service]
Type=notify
User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
Restart=always

[Install]
WantedBy=multi-user.target
`,
		"/etc/etcd.env": `# Environment file for etcd
ETCD_DATA_DIR=/var/lib/etcd
ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.1:2380
ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379,https://127.0.0.1:2379
ETCD_NAME=etcd1
ETCD_PROXY=off
ETCD_QUOTA_BACKEND_BYTES=2147483648

# TLS settings
ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem
ETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-node1.pem


# For etcdctl
ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
`,
	}
}

func (f files) and(more files) files {
	for name, text := range more {
		f[name] = text
	}
	return f
}

func serviceSection(lines string) files { return files{unit: "[Service]\n" + lines} }

// Find returns the flags with which systemd starts etcd.
func TestFindUnits(t *testing.T) {
	t.Parallel()
	dropIn := func(name string) string { return unit + ".d/" + name + ".conf" }
	for name, tc := range map[string]struct {
		files files
		want  map[string]string // flags
	}{
		"kubespray": {kubespray(), map[string]string{
			"name": "etcd1", "data-dir": "/var/lib/etcd", "listen-client-urls": "https://10.0.0.1:2379,https://127.0.0.1:2379",
			"cert-file": "/etc/ssl/etcd/ssl/member-node1.pem", "quota-backend-bytes": "2147483648",
		}},
		"kubespray with Docker": {
			kubespray().and(files{"/usr/local/bin/etcd": inDocker("/var/lib/etcd")}),
			map[string]string{"name": "etcd1", "data-dir": "/var/lib/etcd"},
		},
		"the hard way": {
			serviceSection("Type=notify\nExecStart=/usr/local/bin/etcd \\\n  --name controller \\\n  # its place\n  --data-dir=/var/lib/etcd \\\n  --listen-client-urls http://127.0.0.1:2379\nRestart=on-failure\n"),
			map[string]string{"name": "controller", "data-dir": "/var/lib/etcd", "listen-client-urls": "http://127.0.0.1:2379"},
		},
		"flags beat variables": {
			kubespray().and(files{dropIn("flags"): "[Service]\nExecStart=\nExecStart=-/usr/local/bin/etcd --data-dir /data --name=${ETCD_NAME}-$${x} $MORE\nEnvironment=\"MORE=--wal-dir '/the log'\"\n"}),
			map[string]string{"data-dir": "/data", "name": "etcd1-${x}", "wal-dir": "/the log"},
		},
		"a word that assigns nothing": {
			serviceSection("Environment=ETCD_DATA_DIR=/data ETCD_DATA_DIR\nExecStart=/usr/bin/etcd\n"),
			map[string]string{"data-dir": "/data"},
		},
		"files beat variables of the unit": {
			kubespray().and(files{dropIn("own"): "[Service]\nEnvironment=ETCD_DATA_DIR=/own ETCD_WAL_DIR=/log\nUnsetEnvironment=ETCD_NAME\n"}),
			map[string]string{"data-dir": "/var/lib/etcd", "wal-dir": "/log", "name": "default"},
		},
		"drop-ins": {
			kubespray().and(files{
				dropIn("20"): "[Service]\nEnvironmentFile=\nEnvironmentFile=-/etc/gone.env\nEnvironmentFile=/etc/default/etc?\n",
				dropIn("10"): "[Service]\nEnvironment=ETCD_NAME=early ETCD_DATA_DIR=/early\n",
				"/usr/lib/systemd/system/etcd.service.d/20.conf": "[Service]\nEnvironment=ETCD_NAME=weaker\n",
				"/etc/systemd/system/service.d/30.conf":          "[Service]\nEnvironment=ETCD_NAME=late\n",
				"/etc/default/etcd":                              "ETCD_DATA_DIR=/file\n",
			}),
			map[string]string{"name": "late", "data-dir": "/file"},
		},
		"specifiers": {
			serviceSection("ExecStart=/usr/bin/etcd --name %H --data-dir=%S/%p/%%\n").and(files{"/etc/hostname": "cp1\n"}),
			map[string]string{"name": "cp1", "data-dir": "/var/lib/etcd/%"},
		},
		"configuration file": {
			serviceSection("Environment=ETCD_NAME=ignored\nWorkingDirectory=/etc/etcd\nExecStart=/usr/bin/etcd --config-file conf.yaml --data-dir=/ignored\n").and(files{
				"/etc/etcd/conf.yaml": "data-dir: /data\nquota-backend-bytes: 8589934592\nclient-transport-security:\n  cert-file: /server.pem\npeer-transport-security: {cert-file: /peer.pem}\n",
			}),
			map[string]string{"name": "default", "data-dir": "/data", "quota-backend-bytes": "8589934592", "cert-file": "/server.pem", "peer-cert-file": "/peer.pem"},
		},
		"Fedora": {
			serviceSection("EnvironmentFile=-/etc/etcd/etcd.conf\nExecStart=/bin/bash -c \"GOMAXPROCS=$(nproc) /usr/bin/etcd --name=\\\"${ETCD_NAME}\\\"\"\n").and(files{
				"/etc/etcd/etcd.conf": "ETCD_NAME=default\nETCD_DATA_DIR=\"/var/lib/etcd/default.etcd\"\n",
			}),
			map[string]string{"name": "default", "data-dir": "/var/lib/etcd/default.etcd"},
		},
		"wrapped several times": {
			serviceSection("Environment=NAME=cp1\nExecStart=/usr/bin/nice -n -10 ionice -c2 -n 0 /usr/bin/env -u HOME ETCD_WAL_DIR=/log sh -ec 'exec taskset -c 0-3 /opt/etcd-3.6/etcd --name \"$$NAME\" --data-dir=/data'\n"),
			map[string]string{"name": "cp1", "data-dir": "/data", "wal-dir": "/log"},
		},
		"as another user": {
			serviceSection("ExecStart=@/usr/sbin/runuser etcd-server -u etcd -- etcd --data-dir=/data\n"),
			map[string]string{"data-dir": "/data", "name": "default"},
		},
		"an instance": {
			files{
				"/usr/lib/systemd/system/etcd@.service":                         "[Service]\nExecStart=/usr/bin/etcd --name=%i --data-dir=/var/lib/etcd/%i\n",
				"/etc/systemd/system/multi-user.target.wants/etcd@main.service": "-> /usr/lib/systemd/system/etcd@.service",
			},
			map[string]string{"name": "main", "data-dir": "/var/lib/etcd/main"},
		},
		"a link": {
			files{unit: "-> /opt/etcd/unit", "/opt/etcd/unit": "[Service]\nExecStart=/opt/etcd/etcd --data-dir=/data\n"},
			map[string]string{"data-dir": "/data"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			units := service.FindUnits(t.Context(), tc.files.node(t), "etcd")
			if len(units) != 1 || units[0].Err != nil {
				t.Fatalf("found %+v", units)
			}
			c, err := units[0].Pod.Etcd()
			kit.Must(t, err)
			flags, err := c.EtcdFlags()
			kit.Must(t, err)
			for flag, want := range tc.want {
				if got, err := flags.Get(flag); err != nil || got.Value != want {
					t.Errorf("--%s=%s, error %v, want %s", flag, got.Value, err, want)
				}
			}
			storage, err := units[0].Pod.Storage()
			if err != nil || storage.Data.HostPath() != tc.want["data-dir"] {
				t.Errorf("data in %q, error %v", storage.Data.HostPath(), err)
			}
		})
	}
}

// A node can have several units that run etcd, and others that only have its name.
func TestOthers(t *testing.T) {
	t.Parallel()
	const folder = "/etc/systemd/system/"
	f := kubespray().and(files{
		folder + "etcd-events.service": "[Service]\nExecStart=/usr/local/bin/etcd\n",
		folder + "etcd-backup.service": "[Service]\nExecStart=/usr/local/bin/etcdctl snapshot save /backup\n",
		folder + "etcd-old.service":    "-> /dev/null",
	})
	var names []string
	for _, u := range service.FindUnits(t.Context(), f.node(t), "etcd") {
		names = append(names, u.Name)
	}
	if got := strings.Join(names, " "); got != "etcd.service etcd-events.service" {
		t.Errorf("found %s", got)
	}
}

// Lack is set if an environment file is missing, unless it is optional.
func TestLack(t *testing.T) {
	t.Parallel()
	for files, lacks := range map[string]bool{"/nowhere": true, "-/nowhere": false, "/etc/some*": false, "/etc/none*": true} {
		f := serviceSection("EnvironmentFile=" + files + "\nExecStart=/usr/bin/etcd\n").and(map[string]string{"/etc/some.env": ""})
		units := service.FindUnits(t.Context(), f.node(t), "etcd")
		if len(units) != 1 || units[0].Err != nil || lacks != (units[0].Lack != nil) {
			t.Errorf("%s: %+v", files, units)
		}
	}
}

// Err is set if the files do not determine the program's arguments, or if systemd does not load the unit.
func TestUnknown(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]error{
		"ExecStart=/usr/bin/etcd --name=%b":                                    service.ErrUnknownSettings,
		"ExecStart=/usr/bin/etcd --data-dir=${STATE_DIRECTORY}":                service.ErrUnknownSettings,
		"Environment=ETCD_NAME=%b\nExecStart=/usr/bin/etcd":                    service.ErrUnknownSettings,
		"Environment=A=%b\nExecStart=/usr/bin/etcd --name=${A}":                service.ErrUnknownSettings,
		"Environment=A=%b\nExecStart=/usr/bin/etcd":                            nil,
		"ExecStart=/usr/bin/etcd\nExecStart=/usr/bin/etcd --name=cp1":          service.ErrRefusedSettings,
		"ExecStart=/usr/bin/etcd\nExecStart=\nExecStart=/usr/bin/etcd --name=": nil,
		"ExecStart=/usr/bin/etcd '--name=cp1":                                  service.ErrRefusedSettings,
		"ExecStart=\"/usr/bin/etcd --name=cp1\"":                               service.ErrRefusedSettings,
		"ExecStart=bin/etcd --name=cp1":                                        service.ErrRefusedSettings,
		"ExecStart=/usr/bin/etcd ; /bin/true":                                  service.ErrRefusedSettings,
	} {
		units := service.FindUnits(t.Context(), serviceSection(lines).node(t), "etcd")
		if len(units) != 1 || !errors.Is(units[0].Err, want) {
			t.Errorf("%s: %+v, want %v", lines, units, want)
		}
	}
}

// Err is ErrWrapped if the unit starts a program whose flags for etcd are not known.
func TestWrapped(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]files{
		"two commands":         serviceSection("ExecStart=/bin/sh -c 'mkdir -p /data; etcd --data-dir=/data'\n"),
		"variable of a shell":  serviceSection("ExecStart=/bin/bash -c 'etcd --data-dir=/data --name=$$HOSTNAME'\n"),
		"command output":       serviceSection("ExecStart=/bin/sh -c 'ETCD_NAME=$$(hostname) etcd --data-dir=/data'\n"),
		"container":            serviceSection("ExecStart=/usr/bin/docker run --net=host quay.io/coreos/etcd:v3.6.5 etcd --data-dir=/etcd-data\n"),
		"script":               serviceSection("ExecStart=/usr/local/bin/etcd\n").and(files{"/usr/local/bin/etcd": "#!/bin/sh\nexec docker run etcd\n"}),
		"script, moved data":   kubespray().and(files{"/usr/local/bin/etcd": inDocker("/srv/etcd")}),
		"script, own setting":  kubespray().and(files{"/usr/local/bin/etcd": inDocker("/var/lib/etcd") + " --data-dir=/var/lib/etcd/data\n"}),
		"script, own variable": kubespray().and(files{"/usr/local/bin/etcd": strings.Replace(inDocker("/var/lib/etcd"), "--net", "-e ETCD_NAME=$HOSTNAME --net", 1)}),
		"script, other file":   kubespray().and(files{"/usr/local/bin/etcd": "#!/bin/sh\nexec docker run --env-file=/etc/other.env etcd\n"}),
	} {
		units := service.FindUnits(t.Context(), f.node(t), "etcd")
		if len(units) != 1 || !errors.Is(units[0].Err, staticpod.ErrWrapped) {
			t.Errorf("%s: %+v", name, units)
		}
	}
}

// The version of etcd in a container is known from the name of its image, also while etcd is stopped.
func TestImageInScript(t *testing.T) {
	t.Parallel()
	const image = "quay.io/coreos/etcd:v3.6.5"
	for script, want := range map[string]string{
		inDocker("/var/lib/etcd"):                                                            image,
		strings.Replace(inDocker("/var/lib/etcd"), image, "$IMAGE", 1):                       "",
		strings.Replace(inDocker("/var/lib/etcd"), image, image+" # "+image+".1", 1):         "",
		strings.Replace(inDocker("/var/lib/etcd"), image, `"registry:5000/etcd:3.7.3-0"`, 1): "registry:5000/etcd:3.7.3-0",
	} {
		units := service.FindUnits(t.Context(), kubespray().and(files{"/usr/local/bin/etcd": script}).node(t), "etcd")
		if len(units) != 1 || units[0].Err != nil {
			t.Fatalf("%+v", units)
		}
		if got := units[0].Pod.Pod.Containers[0].Image; got != want {
			t.Errorf("got %q, want %q:\n%s", got, want, script)
		}
	}
}
