# Like etcd's guide for Kubernetes: flags with variables, and the mount is the data directory.
container:
  image: lab.test/etcd:guide
  command: [/usr/local/bin/etcd]
  args:
  - --name=$(HOSTNAME)
  - --data-dir=/data
  - --wal-dir=/data/wal
  - --listen-peer-urls=$(SCHEME)://0.0.0.0:2380
  - --listen-client-urls=$(SCHEME)://0.0.0.0:2379
  - --listen-metrics-urls=http://0.0.0.0:8080
  - --advertise-client-urls=$(SCHEME)://$(HOSTNAME).$(SERVICE):2379
  - --initial-advertise-peer-urls=$(SCHEME)://$(HOSTNAME).$(SERVICE):2380
  - --initial-cluster=etcd-0=$(SCHEME)://etcd-0.$(SERVICE):2380,etcd-1=$(SCHEME)://etcd-1.$(SERVICE):2380,etcd-2=$(SCHEME)://etcd-2.$(SERVICE):2380
  - --initial-cluster-state=new
  - --initial-cluster-token=etcd-$(NAMESPACE)
  env:
  - {name: HOSTNAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
  - {name: SERVICE, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['serviceName']"}}}
  - {name: SCHEME, value: http}
  readinessProbe: {httpGet: {path: /readyz, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
  volumeMounts: [{name: data, mountPath: /data}]
