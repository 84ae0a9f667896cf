apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}-members}
spec:
  clusterIP: None
  publishNotReadyAddresses: {{ .Values.publishUnready }}
  selector: {app: {{ .Release.Name }}}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
