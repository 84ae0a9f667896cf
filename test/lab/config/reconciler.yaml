# Applies a directory of the machine every ten seconds, as GitOps tools apply a repository.
apiVersion: v1
kind: Namespace
metadata: {name: reconciler}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reconciler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: reconciler, name: default}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: reconciler, namespace: reconciler}
spec:
  selector: {matchLabels: {app: reconciler}}
  template:
    metadata: {labels: {app: reconciler}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: reconciler
        image: lab.test/kubectl:1
        command: [sh, -c]
        args: ["while :; do kubectl apply --server-side --force-conflicts --field-manager=reconciler --validate=false -f /applied; sleep 10; done"]
        volumeMounts: [{name: applied, mountPath: /applied, readOnly: true}]
      volumes: [{name: applied, hostPath: {path: "@DIRECTORY@", type: Directory}}]
