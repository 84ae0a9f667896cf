# etcd of cp1. Ask the platform team before you touch it!

---
kind: Pod   # keys in no order, columns lined up
apiVersion: v1
spec:
  priorityClassName:   system-node-critical
  hostNetwork:         true


  volumes:
    # /var/lib/etcd is what it was called on the old machines
    - {name: data, hostPath: {path: '/srv/etcd', type: Directory}}   # a disk of its own
    - name: certs
      hostPath: &pki
        path: /etc/kubernetes/pki/etcd
  containers:
    - name: etcd
      image: "registry.example.org:5000/mirror/etcd:v3.6.6"
      command: [etcd, --name, cp1, --data-dir, /var/lib/etcd/data,   # two words each
                -wal-dir=/var/lib/etcd/wal]
      args:
        - --initial-advertise-peer-urls
        - >-
          https://198.51.100.11:2380
        - "--cert-file=/etc/kubernetes/pki/etcd/server.crt"
        - --client-cert-auth
        - --quota-backend-bytes=4294967296
      volumeMounts:
        - name: data
          mountPath: /var/lib/etcd/
        - name: certs
          mountPath: /etc/kubernetes/pki/etcd

metadata:
  namespace: kube-system
  name: etcd
  labels: {tier: control-plane, component: etcd}
# the end
