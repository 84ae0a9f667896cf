spec: {volumes: [{name: etcd-data, hostPath: {path: /mnt/etcd}}]}
