apiVersion: lab.test/v1
kind: Notice
metadata: {name: {{ .Release.Name }}}
spec: {text: {{ .Values.notice | quote }}}
