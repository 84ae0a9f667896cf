# Like Kamaji: TLS, and etcd's users are the names in client certificates. The installer enables authentication.
podManagementPolicy: OrderedReady
scheme: https
suffix: .{{ .Release.Namespace }}.svc.cluster.local
certificates: true
publishUnready: false
volumes: [{name: certs, secret: {secretName: "{{ .Release.Name }}-certs"}}]
container:
  image: lab.test/etcd:tls
  command:
  - etcd
  - --name=$(POD_NAME)
  - --data-dir=/var/run/etcd
  - --listen-peer-urls=https://0.0.0.0:2380
  - --listen-client-urls=https://0.0.0.0:2379
  - --advertise-client-urls=https://$(POD_NAME).{{ include "domain" . }}:2379
  - --initial-advertise-peer-urls=https://$(POD_NAME).{{ include "domain" . }}:2380
  - --initial-cluster={{ include "peers" . }}
  - --initial-cluster-state=new
  - --initial-cluster-token=tenants
  - --client-cert-auth=true
  - --trusted-ca-file=/etc/etcd/pki/ca.crt
  - --cert-file=/etc/etcd/pki/server.pem
  - --key-file=/etc/etcd/pki/server-key.pem
  - --peer-client-cert-auth=true
  - --peer-trusted-ca-file=/etc/etcd/pki/ca.crt
  - --peer-cert-file=/etc/etcd/pki/peer.pem
  - --peer-key-file=/etc/etcd/pki/peer-key.pem
  env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  volumeMounts: [{name: data, mountPath: /var/run/etcd}, {name: certs, mountPath: /etc/etcd/pki}]
