apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 198.51.100.11, bindPort: 7443}
nodeRegistration: {name: cp1.example.org, criSocket: "unix:///run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: @KUBERNETES@
clusterName: production
controlPlaneEndpoint: api.example.org:6443
imageRepository: registry.example.org:5000/k8s
networking: {podSubnet: 10.244.0.0/16}
etcd:
  local:
    dataDir: /mnt/etcd/data
    imageRepository: registry.example.org:5000/mirror
    serverCertSANs: [etcd1.example.org]
    extraArgs:
    - {name: quota-backend-bytes, value: "8589934592"}
    - {name: listen-metrics-urls, value: "http://127.0.0.1:2381,http://198.51.100.11:2381"}
    - {name: advertise-client-urls, value: "https://198.51.100.11:2379,https://etcd1.example.org:2379"}
    - {name: auto-compaction-retention, value: 8h}
    extraEnvs:
    - {name: ETCD_HEARTBEAT_INTERVAL, value: "250"}
    - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
apiServer:
  extraArgs:
  - {name: encryption-provider-config, value: /etc/kubernetes/enc/config.yaml}
  extraVolumes:
  - {name: enc, hostPath: /srv/encryption, mountPath: /etc/kubernetes/enc, readOnly: true, pathType: Directory}
controllerManager:
  extraArgs:
  - {name: node-monitor-grace-period, value: 30s}
scheduler:
  extraEnvs:
  - {name: GOMAXPROCS, value: "2"}
