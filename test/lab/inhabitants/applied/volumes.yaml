# Rancher's local-path-provisioner. A volume is a directory below /opt/volumes, and outlives its claim.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
apiVersion: v1
kind: Namespace
metadata: {name: volumes}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: volumes}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: volumes, name: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: local-path-config, namespace: volumes}
data:
  config.json: '{"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/opt/volumes"]}]}'
  setup: mkdir -m 0777 -p "$VOL_DIR"
  teardown: rm -r "$VOL_DIR"
  helperPod.yaml: '{apiVersion: v1, kind: Pod, metadata: {name: helper}, spec: {containers: [{name: helper, image: "lab.test/shell:1"}]}}'
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: provisioner, namespace: volumes}
spec:
  selector: {matchLabels: {app: provisioner}}
  template:
    metadata: {labels: {app: provisioner}}
    spec:
      containers:
      - name: provisioner
        image: lab.test/provisioner:1
        args: [start, --namespace=volumes, --service-account-name=default]
