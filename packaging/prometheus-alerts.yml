# Alert rules for Prometheus. They expect the job name "quorate".
#
# Prometheus sees the clusters only with an API token:
#   sudo quorate token create prometheus --role viewer --expires 365d
#
# Scrape each instance at its own address. If the job has several installations, give the targets of each a
# label "installation". Without it, the rules take them for an active instance and its standbys.
groups:
  - name: quorate
    rules:
      - alert: QuorateClusterNoQuorum
        expr: quorate_cluster_verdict == 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has no quorum: writes fail"
          description: "The page of the cluster in Quorate shows the cause and the next step."

      - alert: QuorateClusterUnknown
        expr: quorate_cluster_verdict == 3
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The state of {{ $labels.cluster }} is unknown"
          description: "Quorate cannot reach enough of its members to know whether it has a quorum."

      # Not for a maintenance or a plan, unless it is overdue or something else fails meanwhile.
      - alert: QuorateClusterAtRisk
        expr: quorate_cluster_verdict == 1 unless quorate_cluster_risk_planned == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} is at risk"
          description: "It works, but a voter is missing, or an issue reduces its availability."

      # Such as an expired certificate, or a credential that the cluster rejects.
      - alert: QuorateClusterCriticalIssue
        expr: >-
          quorate_cluster_issues_by_severity{severity="critical"} > 0
          and on (instance, cluster) (quorate_cluster_verdict == 0 or quorate_cluster_risk_planned == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} has critical issues"
          description: "They do not reduce its availability yet. The Issues page of Quorate lists them."

      - alert: QuorateRestoreTestFailed
        expr: quorate_cluster_restore_test_failed == 1
        labels:
          severity: warning
        annotations:
          summary: "The newest restore test of {{ $labels.cluster }} failed"
          description: "Its snapshots may be useless. The Snapshots page of Quorate shows the cause."

      # Only for clusters whose schedule has restore_test_within.
      - alert: QuorateRestoreTestOverdue
        expr: quorate_cluster_restore_test_overdue == 1
        labels:
          severity: warning
        annotations:
          summary: "The restore test of {{ $labels.cluster }} is overdue"
          description: "No recent snapshot has passed one. The Issues page of Quorate shows the next step."

      - alert: QuorateIssue
        expr: sum by (job, instance) (quorate_own_issues{severity=~"warning|critical"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Quorate on {{ $labels.instance }} has issues of its own"
          description: "For example with its audit log, its disk or its notifications. The Issues page lists them."

      - alert: QuorateDown
        expr: up{job="quorate"} == 0 unless on (job, installation) quorate_active == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Quorate on {{ $labels.instance }} is down or rejects the token of Prometheus"
          description: "Your clusters do not depend on Quorate, but nobody is notified of their issues."

      - alert: QuorateNoActiveInstance
        expr: max by (job, installation) (quorate_active) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No instance of Quorate is active"
          description: "Nobody can sign in, and Prometheus sees no clusters. Check PostgreSQL, and the log of each instance."

      - alert: QuorateNoStandby
        expr: >-
          sum by (job, installation) (quorate_can_be_active) == 1
          and count by (job, installation) (up{job="quorate"}) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "No standby of Quorate can take over"
          description: "It is down, cannot use PostgreSQL, or lacks audit.key. Its log has the cause."

      # Without its database, Quorate cannot check the token.
      - alert: QuorateClustersNotVisible
        expr: >-
          sum by (job, instance) (quorate_own_issues)
          unless sum by (job, instance) (quorate_cluster_verdict)
          unless on (job, instance) quorate_active == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus sees no clusters of Quorate on {{ $labels.instance }}"
          description: "Prometheus needs an API token with the role viewer. Without it, alerts about clusters never fire."
