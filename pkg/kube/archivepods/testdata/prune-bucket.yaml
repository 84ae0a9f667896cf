- apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: UFJVTkVS
  kind: Secret
  metadata:
    labels:
      app.kubernetes.io/managed-by: etcd-restore
      app.kubernetes.io/name: prune-etcd-archive
    name: prune-etcd-archive
    namespace: kube-system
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
              - s3://backups/prod
              - --keep=14d
              - --yes
              - --archive-key
              - /etc/etcd-archive/archive-write.key
              command:
              - etcdctl-snapshot-x
              env:
              - name: TMPDIR
                value: /tmp
              - name: ETCDCTL_ARCHIVE_JOB
                value: manifest
              - name: AWS_CA_BUNDLE
                value: /etc/etcd-archive/ca.crt
              - name: ETCDCTL_SSE_C_KEY
                valueFrom:
                  secretKeyRef:
                    key: ETCDCTL_SSE_C_KEY
                    name: etcd-archive
                    optional: true
              - name: ETCDCTL_SSE
                value: AES256
              - name: AWS_CONFIG_FILE
                value: /etc/etcd-archive-job/aws-config
              - name: AWS_ACCESS_KEY_ID
                valueFrom:
                  secretKeyRef:
                    key: AWS_ACCESS_KEY_ID
                    name: prune-etcd-archive
                    optional: true
              - name: AWS_SECRET_ACCESS_KEY
                valueFrom:
                  secretKeyRef:
                    key: AWS_SECRET_ACCESS_KEY
                    name: prune-etcd-archive
                    optional: true
              - name: AWS_SESSION_TOKEN
                valueFrom:
                  secretKeyRef:
                    key: AWS_SESSION_TOKEN
                    name: prune-etcd-archive
                    optional: true
              - name: AZURE_STORAGE_KEY
                valueFrom:
                  secretKeyRef:
                    key: AZURE_STORAGE_KEY
                    name: prune-etcd-archive
                    optional: true
              - name: AZURE_STORAGE_SAS_TOKEN
                valueFrom:
                  secretKeyRef:
                    key: AZURE_STORAGE_SAS_TOKEN
                    name: prune-etcd-archive
                    optional: true
              - name: AZURE_CLIENT_SECRET
                valueFrom:
                  secretKeyRef:
                    key: AZURE_CLIENT_SECRET
                    name: prune-etcd-archive
                    optional: true
              image: etcd-restore:test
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
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
              - mountPath: /tmp
                name: tmp
              - mountPath: /etc/etcd-archive
                name: archivers
                readOnly: true
              - mountPath: /etc/etcd-archive-job
                name: credentials
                readOnly: true
            dnsPolicy: Default
            enableServiceLinks: false
            hostNetwork: true
            restartPolicy: Never
            securityContext:
              runAsNonRoot: false
              runAsUser: 0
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
            - name: archivers
              secret:
                defaultMode: 256
                items:
                - key: archive-write.key
                  path: archive-write.key
                - key: ca.crt
                  path: ca.crt
                secretName: etcd-archive
            - name: credentials
              secret:
                defaultMode: 256
                secretName: prune-etcd-archive
    schedule: 17 3 * * *
    startingDeadlineSeconds: 1800
    successfulJobsHistoryLimit: 1
