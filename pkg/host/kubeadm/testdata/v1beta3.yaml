apiServer:
  extraArgs:
    audit-policy-file: /etc/kubernetes/audit/policy.yaml
    authorization-mode: Node,RBAC,Webhook
    max-requests-inflight: "800"
    service-account-issuer: https://kubernetes.default.svc.cluster.local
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
    bind-address: 0.0.0.0
etcd:
  local:
    dataDir: /var/lib/etcd
    extraArgs:
      quota-backend-bytes: "8589934592"
scheduler: {}
