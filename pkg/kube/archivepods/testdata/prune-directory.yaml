- apiVersion: batch/v1
  kind: CronJob
  metadata:
    labels:
      app.kubernetes.io/managed-by: etcd-restore
      app.kubernetes.io/name: prune-etcd-archive
    name: prune-etcd-archive
    namespace: kube-system
  spec:
    concurrencyPolicy: Forbid
    failedJobsHistoryLimit: 1
    jobTemplate:
      metadata:
        labels:
          app.kubernetes.io/managed-by: etcd-restore
          app.kubernetes.io/name: prune-etcd-archive
      spec:
        activeDeadlineSeconds: 43200
        backoffLimit: 2
        podFailurePolicy:
          rules:
          - action: FailJob
            onExitCodes:
              operator: In
              values:
              - 2
              - 5
              - 6
        template:
          metadata:
            labels:
              app.kubernetes.io/managed-by: etcd-restore
              app.kubernetes.io/name: prune-etcd-archive
          spec:
            affinity:
              nodeAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  nodeSelectorTerms:
                  - matchExpressions:
                    - key: node-role.kubernetes.io/control-plane
                      operator: Exists
            automountServiceAccountToken: false
            containers:
            - args:
              - archive
              - prune
              - /mnt/archive
              - --keep=14d
              - --yes
              command:
              - /usr/local/bin/etcdctl-snapshot-x
              env:
              - name: TMPDIR
                value: /tmp
              - name: ETCDCTL_ARCHIVE_JOB
                value: manifest
              image: kube-apiserver
              name: job
              resources:
                limits:
                  memory: 512Mi
                requests:
                  cpu: 20m
                  memory: 128Mi
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  add:
                  - DAC_OVERRIDE
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
              - mountPath: /tmp
                name: tmp
              - mountPath: /mnt/archive
                name: target
              - mountPath: /usr/local/bin/etcdctl-snapshot-x
                name: program
                readOnly: true
            dnsPolicy: Default
            enableServiceLinks: false
            hostNetwork: true
            restartPolicy: Never
            securityContext:
              runAsNonRoot: false
              runAsUser: 0
              seLinuxOptions:
                type: spc_t
              seccompProfile:
                type: RuntimeDefault
            tolerations:
            - key: node-role.kubernetes.io/control-plane
              operator: Exists
            - key: node-role.kubernetes.io/master
              operator: Exists
            - key: node-role.kubernetes.io/etcd
              operator: Exists
            - key: CriticalAddonsOnly
              operator: Exists
            volumes:
            - emptyDir: {}
              name: tmp
            - hostPath:
                path: /mnt/archive
                type: Directory
              name: target
            - hostPath:
                path: /var/lib/program
                type: File
              name: program
    schedule: 17 3 * * *
    startingDeadlineSeconds: 1800
    successfulJobsHistoryLimit: 1
