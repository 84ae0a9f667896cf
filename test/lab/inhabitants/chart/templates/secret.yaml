# The first installation chooses the key. Without it, the records cannot be verified.
{{- $old := lookup "v1" "Secret" .Release.Namespace .Release.Name }}
apiVersion: v1
kind: Secret
metadata: {name: {{ .Release.Name }}}
data:
  KEY: {{ if $old }}{{ $old.data.KEY }}{{ else }}{{ randAlphaNum 32 | b64enc }}{{ end }}
