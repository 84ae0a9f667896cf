# Like Karmada, only --initial-cluster has the peer URLs. Like Pachyderm, a shell executes etcd.
suffix: .{{ .Release.Namespace }}.svc.cluster.local
container:
  image: lab.test/etcd:scripts
  command:
  - sh
  - -ec
  - |
    exec etcd --name "$(hostname)" --data-dir /var/lib/etcd/data \
      --listen-peer-urls http://0.0.0.0:2380 --listen-client-urls http://0.0.0.0:2379 \
      --advertise-client-urls http://{{ include "domain" . }}:2379 \
      --initial-cluster {{ include "peers" . }}
  volumeMounts: [{name: data, mountPath: /var/lib/etcd}]
