apiServer:
  extraArgs:
  - {name: enable-admission-plugins, value: "AlwaysPullImages,NodeRestriction"}
  - {name: encryption-provider-config, value: /etc/kubernetes/hardening/encryption.yaml}
  - {name: audit-policy-file, value: /etc/kubernetes/hardening/audit.yaml}
  - {name: audit-log-path, value: /var/log/audit/kube-apiserver.log}
  extraVolumes:
  - {name: hardening, hostPath: /etc/kubernetes/hardening, mountPath: /etc/kubernetes/hardening, readOnly: true}
  - {name: audit, hostPath: /var/log/audit, mountPath: /var/log/audit, pathType: DirectoryOrCreate}
