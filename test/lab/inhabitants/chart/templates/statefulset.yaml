apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-members
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
      annotations: {notice: {{ .Values.notice | quote }}}
    spec:
      containers:
      - name: records
        image: lab.test/tenant:1
        args:
        - write
        - /data/records
        {{- range until (int .Values.replicas) }}
        - http://{{ $.Release.Name }}-{{ . }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc.cluster.local:8080
        {{- end }}
        envFrom: [{secretRef: {name: {{ .Release.Name }}}}]
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, timeoutSeconds: 10}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
