- apiVersion: batch/v1
  kind: CronJob
  metadata:
    labels:
      app.kubernetes.io/managed-by: etcd-restore
      app.kubernetes.io/name: copy-etcd-archive
    name: copy-etcd-archive
    namespace: kube-system
  spec:
    concurrencyPolicy: Forbid
    failedJobsHistoryLimit: 1
    jobTemplate:
      metadata:
        labels:
          app.kubernetes.io/managed-by: etcd-restore
          app.kubernetes.io/name: copy-etcd-archive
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
              app.kubernetes.io/name: copy-etcd-archive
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
              - copy
              - /mnt/archive
              - s3://second/prod
              - --keep=14d
              command:
              - /usr/local/bin/etcdctl-snapshot-x
              env:
              - name: TMPDIR
                value: /tmp
              - name: ETCDCTL_ARCHIVE_JOB
                value: manifest
              - name: TO_AWS_CONFIG_FILE
                value: /etc/etcd-archive-job/aws-config
              - name: TO_AWS_REGION
                value: auto
              - name: TO_AWS_ACCESS_KEY_ID
                valueFrom:
                  secretKeyRef:
                    key: AWS_ACCESS_KEY_ID
                    name: mine
                    optional: true
              - name: TO_AWS_SECRET_ACCESS_KEY
                valueFrom:
                  secretKeyRef:
                    key: AWS_SECRET_ACCESS_KEY
                    name: mine
                    optional: true
              - name: TO_AWS_SESSION_TOKEN
                valueFrom:
                  secretKeyRef:
                    key: AWS_SESSION_TOKEN
                    name: mine
                    optional: true
              - name: TO_AZURE_STORAGE_KEY
                valueFrom:
                  secretKeyRef:
                    key: AZURE_STORAGE_KEY
                    name: mine
                    optional: true
              - name: TO_AZURE_STORAGE_SAS_TOKEN
                valueFrom:
                  secretKeyRef:
                    key: AZURE_STORAGE_SAS_TOKEN
                    name: mine
                    optional: true
              - name: TO_AZURE_CLIENT_SECRET
                valueFrom:
                  secretKeyRef:
                    key: AZURE_CLIENT_SECRET
                    name: mine
                    optional: true
              - name: TO_ETCDCTL_SSE_C_KEY
                valueFrom:
                  secretKeyRef:
                    key: ETCDCTL_SSE_C_KEY
                    name: mine
                    optional: true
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
                name: archive
                readOnly: true
              - mountPath: /etc/etcd-archive
                name: archivers
                readOnly: true
              - mountPath: /etc/etcd-archive-job
                name: credentials
                readOnly: true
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
              name: archive
            - name: archivers
              secret:
                defaultMode: 256
                secretName: etcd-archive
            - name: credentials
              secret:
                defaultMode: 256
                secretName: mine
            - hostPath:
                path: /var/lib/program
                type: File
              name: program
    schedule: 47 * * * *
    startingDeadlineSeconds: 1800
    successfulJobsHistoryLimit: 1
