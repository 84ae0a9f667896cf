# For rule_files of Prometheus: alerts for the continuous backup of etcd (the archive).
# The metrics that begin with kube_ are those of kube-state-metrics.
groups:
  - name: etcd-archive
    rules:
      - alert: EtcdArchiveBehind
        expr: time() - max by (job) (etcd_archive_last_success_timestamp_seconds) > 120 or absent(etcd_archive_last_success_timestamp_seconds)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: New changes in etcd are not archived
          description: "To find the cause: kubectl etcd-restore archive status"
      - alert: EtcdArchiveExpires
        expr: max by (job) (etcd_archive_expiring) > 0
        labels: {severity: warning}
        annotations:
          summary: A lifecycle rule deletes objects of the archive
          description: "To find the rule: kubectl etcd-restore archive status"
      - alert: EtcdArchiveDrillOverdue
        expr: time() - max by (job) (etcd_archive_last_drill_timestamp_seconds) > 31 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No restore from the archive was tested for 31 days
          description: "To test one: kubectl etcd-restore archive drill"
      - alert: EtcdArchivePKIOutdated
        # The kubelet creates the pod of an API server again when its manifest changes.
        expr: >-
          time() - max by (job) (etcd_archive_pki_timestamp_seconds) > 90 * 86400
          or max by (job) (etcd_archive_pki_timestamp_seconds)
          < scalar(max(kube_pod_created{namespace="kube-system", pod=~"kube-apiserver-.+"}))
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The backup of the CA certificates and keys is missing or may be outdated
          description: "To store them: kubectl etcd-restore archive keep-pki"
      - alert: EtcdArchiveJobFails
        expr: >-
          max by (cronjob) (kube_cronjob_status_last_schedule_time{namespace="kube-system", cronjob=~"(prune|copy)-etcd-archive"})
          unless max by (cronjob) (kube_cronjob_status_last_successful_time{namespace="kube-system"})
          >= max by (cronjob) (kube_cronjob_status_last_schedule_time{namespace="kube-system"})
          or max by (cronjob) (kube_cronjob_next_schedule_time{namespace="kube-system", cronjob=~"(prune|copy)-etcd-archive"}) < time()
          or max by (cronjob) (max_over_time(kube_cronjob_spec_suspend{namespace="kube-system", cronjob=~"(prune|copy)-etcd-archive"}[3d]))
          unless max by (cronjob) (kube_cronjob_spec_suspend{namespace="kube-system"}) == 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: The CronJob {{ $labels.cronjob }} fails, does not start, is suspended or was deleted
          description: "To find the cause: kubectl etcd-restore archive status"
