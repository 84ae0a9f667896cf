{{- $container := tpl (toYaml .Values.container) . | fromYaml }}
{{- $volumes := tpl (toYaml .Values.volumes) . | fromYamlArray }}
{{- if .Values.emptyDir }}{{ $volumes = append $volumes (dict "name" "data" "emptyDir" dict) }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.labels }}
  annotations: {{ toJson .Values.annotations }}
  ownerReferences: {{ toJson .Values.ownerReferences }}
spec:
  replicas: 3
  serviceName: {{ .Release.Name }}-members
  podManagementPolicy: {{ .Values.podManagementPolicy }}
  persistentVolumeClaimRetentionPolicy: {whenScaled: {{ .Values.whenScaled }}}
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
      annotations: {generation: {{ .Values.generation | quote }}, serviceName: {{ .Release.Name }}-members}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.gracePeriod }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      containers:
      - {{ merge $container (dict "name" "etcd" "ports" (list (dict "name" "client" "containerPort" 2379) (dict "name" "peer" "containerPort" 2380))) | toJson }}
      volumes: {{ toJson $volumes }}
  {{- if not .Values.emptyDir }}
  volumeClaimTemplates:
  - metadata:
      name: data
      annotations: {volumeType: local} # the kubelet applies fsGroup to a local volume, but not to a hostPath
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  {{- end }}
