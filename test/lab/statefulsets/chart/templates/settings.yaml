{{- if .Values.configFile }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}-config}
data:
  {{- range until 3 }}
  {{- $pod := printf "%s-%d" $.Release.Name . }}
  {{ $pod }}.yaml: {{ tpl $.Values.configFile $ | replace "@POD@" $pod | quote }}
  {{- end }}
{{- end }}
{{- if .Values.rootPassword }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ .Release.Name }}}
stringData: {etcd-root-password: {{ .Values.rootPassword | quote }}}
{{- end }}
{{- if .Values.certificates }}
{{- $ca := genCA "etcd" 30 }}
{{- $hosts := list "localhost" (printf "*.%s" (include "domain" .)) }}
{{- $server := genSignedCert "server" (list "127.0.0.1") $hosts 30 $ca }}
{{- $peer := genSignedCert "peer" nil $hosts 30 $ca }}
{{- $root := genSignedCert "root" nil nil 30 $ca }}
---
# Hooks create the certificates, so that an upgrade does not replace them.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-certs
  annotations: {helm.sh/hook: pre-install}
stringData: {{ dict "ca.crt" $ca.Cert "ca.key" $ca.Key "server.pem" $server.Cert "server-key.pem" $server.Key "peer.pem" $peer.Cert "peer-key.pem" $peer.Key | toJson }}
---
# The pods do not mount this Secret.
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ .Release.Name }}-root-client-certs
  annotations: {helm.sh/hook: pre-install}
stringData: {{ dict "tls.crt" $root.Cert "tls.key" $root.Key | toJson }}
{{- end }}
