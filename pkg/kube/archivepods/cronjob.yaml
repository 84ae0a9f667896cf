apiVersion: batch/v1
kind: CronJob
metadata:
  namespace: kube-system
spec:
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800 # so that a restored cluster does not make up for the runs since its snapshot
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 2
      podFailurePolicy: # another attempt does not change wrong usage, damage or a refusal
        rules: [{action: FailJob, onExitCodes: {operator: In, values: [2, 5, 6]}}]
      activeDeadlineSeconds: 43200 # a run that hangs would prevent all later ones; the next run continues the work
      template:
        spec:
          restartPolicy: Never
          affinity: # these nodes have the program and the image, and can reach the store
            nodeAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                nodeSelectorTerms: [{matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]}]
          tolerations: # not all taints, or the pod could be assigned to a node that is down
            - {key: node-role.kubernetes.io/control-plane, operator: Exists}
            - {key: node-role.kubernetes.io/master, operator: Exists}
            - {key: node-role.kubernetes.io/etcd, operator: Exists}
            - {key: CriticalAddonsOnly, operator: Exists}
          hostNetwork: true # to reach the store in the same way as the archivers
          dnsPolicy: Default
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsUser: 0 # the program on the node and the files of the Secrets are only readable by root
            runAsNonRoot: false
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: job
              command: [etcdctl-snapshot-x]
              env:
                - {name: TMPDIR, value: /tmp}
              resources:
                requests: {cpu: 20m, memory: 128Mi} # on a busy node, etcd gets the processor first
                limits: {memory: 512Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: tmp, emptyDir: {}}
