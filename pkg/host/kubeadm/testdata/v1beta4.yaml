apiServer:
  extraArgs:
  - name: audit-policy-file
    value: /etc/kubernetes/audit/policy.yaml
  - name: max-requests-inflight
    value: "800"
  - name: service-account-issuer
    value: https://old.example.org
  - name: service-account-issuer
    value: https://kubernetes.default.svc.cluster.local
  - name: authorization-mode
    value: Node,RBAC,Webhook
  extraEnvs:
  - name: HTTPS_PROXY
    value: proxy.example.org
  extraVolumes:
  - hostPath: /etc/kubernetes/pki/audit
    mountPath: /audit
    name: k8s-certs-2
    pathType: ""
    readOnly: false
  - hostPath: /run/kms
    mountPath: /kms
    name: sock
    pathType: Directory
    readOnly: false
  timeoutForControlPlane: 4m
controllerManager:
  extraArgs:
  - name: bind-address
    value: 0.0.0.0
etcd:
  local:
    dataDir: /var/lib/etcd
    extraArgs:
    - name: quota-backend-bytes
      value: "8589934592"
scheduler: {}
