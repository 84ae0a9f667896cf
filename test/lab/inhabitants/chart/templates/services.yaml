apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}}
spec:
  selector: {app: {{ .Release.Name }}}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}-members}
spec:
  clusterIP: None
  selector: {app: {{ .Release.Name }}}
  ports: [{port: 8080}]
