# Like Bitnami before chart 11, which Milvus ships: a pod that stops removes its member.
suffix: .{{ .Release.Namespace }}.svc.cluster.local
gracePeriod: 10
podSecurityContext: {fsGroup: 1001}
container:
  image: lab.test/etcd:3.5.14-oldscripts
  env:
  - {name: BITNAMI_DEBUG, value: "false"}
  - {name: MY_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  - {name: MY_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: MY_STS_NAME, value: "{{ .Release.Name }}"}
  - {name: QUIRK, value: "is-{{ .Values.quirk }}"}
  - {name: ETCD_ON_K8S, value: "yes"}
  - {name: ETCD_START_FROM_SNAPSHOT, value: "no"}
  - {name: ETCD_DISASTER_RECOVERY, value: "{{ ternary `yes` `no` .Values.disasterRecovery }}"}
  - {name: ETCD_NAME, value: $(MY_POD_NAME)}
  - {name: ETCD_DATA_DIR, value: /bitnami/etcd/data}
  - {name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380"}
  - {name: ETCD_LISTEN_CLIENT_URLS, value: "http://0.0.0.0:2379"}
  - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "http://$(MY_POD_NAME).{{ include `domain` . }}:2379"}
  - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(MY_POD_NAME).{{ include `domain` . }}:2380"}
  - {name: ETCD_INITIAL_CLUSTER, value: "{{ include `peers` . }}"}
  - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s}
  # A secret that resembles the peer URLs and the data directory.
  - {name: BACKUP_TOKEN, value: "{{ .Release.Namespace }}:/opt/bitnami/etcd/token"}
  - {name: ETCD_CLUSTER_DOMAIN, value: "{{ include `domain` . }}"}
  - {name: ETCD_INITIAL_CLUSTER_STATE, value: "{{ ternary `new` `existing` .Release.IsInstall }}"}
  - {name: ALLOW_NONE_AUTHENTICATION, value: "yes"}
  lifecycle: {preStop: {exec: {command: [/opt/bitnami/scripts/etcd/prestop.sh]}}}
  securityContext: {runAsUser: 1001, runAsNonRoot: true}
  readinessProbe: {httpGet: {path: /readyz, port: client}, periodSeconds: 1, timeoutSeconds: 5}
  volumeMounts: [{name: data, mountPath: /bitnami/etcd}]
