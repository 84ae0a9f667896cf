# The objects in the namespace of one round. The test adds a Helm release.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, labels: {part: db}}
spec:
  replicas: 3
  serviceName: db
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: lab.test/db, envFrom: [{secretRef: {name: login}}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
{apiVersion: v1, kind: Service, metadata: {name: db, labels: {part: db}}, spec: {clusterIP: None, selector: {app: db}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login, labels: {part: db}}, stringData: {password: first}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {part: web}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      serviceAccountName: web
      containers: [{name: web, image: "lab.test/web:1"}]
      volumes:
      - {name: files, persistentVolumeClaim: {claimName: files}}
      - {name: settings, configMap: {name: settings}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files, labels: {part: web}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, labels: {part: web}}, data: {color: green}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: web, labels: {part: web}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, labels: {part: web}}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: web, labels: {part: web}}, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: web, labels: {part: web}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web}
subjects: [{kind: ServiceAccount, name: web}]
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, labels: {part: web}}, spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {hard: {persistentvolumeclaims: 20, secrets: 20}}}
---
{apiVersion: lab.test/v1, kind: Notice, metadata: {name: sale, labels: {part: web}}, spec: {text: cheap}}
---
{apiVersion: lab.test/v1, kind: Topic, metadata: {name: orders}, spec: {keep: 9223372036854775807, readers: [{id: 9007199254740993, share: 1}]}}
