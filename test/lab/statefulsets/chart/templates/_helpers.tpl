{{/* domain is the part of a member's host name after the name of its pod. */}}
{{- define "domain" }}{{ .Release.Name }}-members{{ tpl .Values.suffix . }}{{ end }}

{{/* peers is the value of initial-cluster. */}}
{{- define "peers" }}
{{- range $i := until 3 }}
{{- if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}={{ $.Values.scheme }}://{{ $.Release.Name }}-{{ $i }}.{{ include "domain" $ }}:2380
{{- end }}
{{- end }}
