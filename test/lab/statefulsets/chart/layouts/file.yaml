# Like CloudPirates, but with a configuration file for each member. The pods pass the Pod Security level "restricted".
suffix: .{{ .Release.Namespace }}.svc.cluster.local
podSecurityContext: {fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
configFile: |
  name: @POD@
  data-dir: /var/run/etcd/default.etcd
  listen-peer-urls: http://0.0.0.0:2380
  listen-client-urls: http://0.0.0.0:2379
  advertise-client-urls: http://@POD@.{{ include "domain" . }}:2379
  initial-advertise-peer-urls: http://@POD@.{{ include "domain" . }}:2380
  initial-cluster: {{ include "peers" . }}
  initial-cluster-state: new
volumes: [{name: config, configMap: {name: "{{ .Release.Name }}-config"}}]
container:
  image: lab.test/etcd:file
  command: [etcd]
  args: [--config-file, /etc/etcd/$(POD_NAME).yaml]
  env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  securityContext:
    runAsUser: 1000
    runAsGroup: 1000
    runAsNonRoot: true
    readOnlyRootFilesystem: true
    allowPrivilegeEscalation: false
    capabilities: {drop: [ALL]}
  readinessProbe: {httpGet: {path: /health, port: client}, periodSeconds: 1, timeoutSeconds: 5}
  volumeMounts: [{name: data, mountPath: /var/run/etcd}, {name: config, mountPath: /etc/etcd}]
