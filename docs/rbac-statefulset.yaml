# Permissions for "kubectl etcd-restore --statefulset", for the users in the group etcd-restore.
# Change the group in both bindings, then run: kubectl -n NAMESPACE apply -f rbac-statefulset.yaml
#
# These users can read all Secrets and PVCs in the namespace, because they can create pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: etcd-restore-statefulset}
rules:
  # A restore patches the replicas.
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, patch]}
  # Work pods, and etcd's pods. A WebSocket needs get, and SPDY needs create.
  - {apiGroups: [""], resources: [pods], verbs: [get, list, create, delete]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
  # A restore or rejoin creates missing PVCs.
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, create]}
  # A ConfigMap records each restore or rejoin.
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, update]}
  # Optional: to report why etcd or the archiver fails.
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
# In addition, for "archive install", "archive status" and "archive remove", and for the archive in "status".
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: etcd-restore-statefulset-archive}
rules:
  - {apiGroups: [apps], resources: [deployments], verbs: [get, create, patch, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, create, patch, delete]}
  # Optional: to report why the archiver does not start.
  - {apiGroups: [""], resources: [events], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: etcd-restore-statefulset}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: etcd-restore-statefulset}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: etcd-restore}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: etcd-restore-statefulset-archive}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: etcd-restore-statefulset-archive}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: etcd-restore}]
