# Tests of the alert rules: promtool test rules packaging/test/prometheus-alerts.yml
rule_files:
  - ../prometheus-alerts.yml
evaluation_interval: 30s
tests:
  - name: each state of a cluster has its alert
    interval: 30s
    input_series:
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="healthy"}'
        values: 0x20
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="at-risk"}'
        values: 1x20
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="stopped"}'
        values: 2x20
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="silent"}'
        values: 3x20
      - series: 'quorate_cluster_issues_by_severity{job="quorate", instance="a", cluster="healthy", severity="critical"}'
        values: 2x20
      - series: 'quorate_cluster_issues_by_severity{job="quorate", instance="a", cluster="stopped", severity="critical"}'
        values: 1x20
      - series: 'quorate_own_issues{job="quorate", instance="a", severity="warning"}'
        values: 0x20
    alert_rule_test:
      - alertname: QuorateClusterNoQuorum
        eval_time: 1m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: stopped, severity: critical }
            exp_annotations:
              summary: "stopped has no quorum: writes fail"
              description: "The page of the cluster in Quorate shows the cause and the next step."
      - alertname: QuorateClusterUnknown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: silent, severity: critical }
            exp_annotations:
              summary: "The state of silent is unknown"
              description: "Quorate cannot reach enough of its members to know whether it has a quorum."
      - alertname: QuorateClusterAtRisk
        eval_time: 3m
        exp_alerts: []
      - alertname: QuorateClusterAtRisk
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: at-risk, severity: warning }
            exp_annotations:
              summary: "at-risk is at risk"
              description: "It works, but a voter is missing, or an issue reduces its availability."
      - alertname: QuorateClusterCriticalIssue
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: healthy, severity: warning }
            exp_annotations:
              summary: "healthy has critical issues"
              description: "They do not reduce its availability yet. The Issues page of Quorate lists them."
      - alertname: QuorateIssue
        eval_time: 6m
        exp_alerts: []
      - alertname: QuorateClustersNotVisible
        eval_time: 10m
        exp_alerts: []

  - name: a maintenance has no alert until it is overdue or something else fails
    interval: 30s
    input_series:
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="patched"}'
        values: 1x40
      - series: 'quorate_cluster_risk_planned{job="quorate", instance="a", cluster="patched"}'
        values: 1x20 0x20
      - series: 'quorate_cluster_verdict{job="quorate", instance="a", cluster="locked-out"}'
        values: 1x40
      - series: 'quorate_cluster_risk_planned{job="quorate", instance="a", cluster="locked-out"}'
        values: 1x40
      - series: 'quorate_cluster_issues_by_severity{job="quorate", instance="a", cluster="locked-out", severity="critical"}'
        values: 1x40
    alert_rule_test:
      - alertname: QuorateClusterAtRisk
        eval_time: 10m
        exp_alerts: []
      - alertname: QuorateClusterAtRisk
        eval_time: 16m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: patched, severity: warning }
            exp_annotations:
              summary: "patched is at risk"
              description: "It works, but a voter is missing, or an issue reduces its availability."
      - alertname: QuorateClusterCriticalIssue
        eval_time: 10m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: locked-out, severity: warning }
            exp_annotations:
              summary: "locked-out has critical issues"
              description: "They do not reduce its availability yet. The Issues page of Quorate lists them."

  - name: a restore test failed, or is overdue
    interval: 30s
    input_series:
      - series: 'quorate_cluster_restore_test_failed{job="quorate", instance="a", cluster="damaged"}'
        values: 1x4
      - series: 'quorate_cluster_restore_test_failed{job="quorate", instance="a", cluster="untested"}'
        values: 0x4
      - series: 'quorate_cluster_restore_test_overdue{job="quorate", instance="a", cluster="damaged"}'
        values: 0x4
      - series: 'quorate_cluster_restore_test_overdue{job="quorate", instance="a", cluster="untested"}'
        values: 1x4
    alert_rule_test:
      - alertname: QuorateRestoreTestFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: damaged, severity: warning }
            exp_annotations:
              summary: "The newest restore test of damaged failed"
              description: "Its snapshots may be useless. The Snapshots page of Quorate shows the cause."
      - alertname: QuorateRestoreTestOverdue
        eval_time: 1m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, cluster: untested, severity: warning }
            exp_annotations:
              summary: "The restore test of untested is overdue"
              description: "No recent snapshot has passed one. The Issues page of Quorate shows the next step."

  - name: Quorate is down, has issues, or shows no clusters
    interval: 30s
    input_series:
      - series: 'up{job="quorate", instance="a"}'
        values: 0x40
      - series: 'up{job="quorate", instance="b"}'
        values: 1x40
      - series: 'quorate_own_issues{job="quorate", instance="b", severity="info"}'
        values: 1x40
      - series: 'quorate_own_issues{job="quorate", instance="b", severity="critical"}'
        values: 1x40
    alert_rule_test:
      - alertname: QuorateDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { job: quorate, instance: a, severity: critical }
            exp_annotations:
              summary: "Quorate on a is down or rejects the token of Prometheus"
              description: "Your clusters do not depend on Quorate, but nobody is notified of their issues."
      - alertname: QuorateIssue
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: quorate, instance: b, severity: warning }
            exp_annotations:
              summary: "Quorate on b has issues of its own"
              description: "For example with its audit log, its disk or its notifications. The Issues page lists them."
      - alertname: QuorateClustersNotVisible
        eval_time: 16m
        exp_alerts:
          - exp_labels: { job: quorate, instance: b, severity: warning }
            exp_annotations:
              summary: "Prometheus sees no clusters of Quorate on b"
              description: "Prometheus needs an API token with the role viewer. Without it, alerts about clusters never fire."

  - name: an active instance and its standby
    interval: 30s
    input_series:
      - series: 'up{job="quorate", installation="healthy", instance="a"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="healthy", instance="a"}'
        values: 1x40
      - series: 'quorate_can_be_active{job="quorate", installation="healthy", instance="a"}'
        values: 1x40
      - series: 'up{job="quorate", installation="healthy", instance="b"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="healthy", instance="b"}'
        values: 0x40
      - series: 'quorate_can_be_active{job="quorate", installation="healthy", instance="b"}'
        values: 1x40
      - series: 'up{job="quorate", installation="standby-down", instance="c"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="standby-down", instance="c"}'
        values: 1x40
      - series: 'quorate_can_be_active{job="quorate", installation="standby-down", instance="c"}'
        values: 1x40
      - series: 'up{job="quorate", installation="standby-down", instance="d"}'
        values: 0x40
      - series: 'up{job="quorate", installation="single", instance="e"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="single", instance="e"}'
        values: 1x40
      - series: 'quorate_can_be_active{job="quorate", installation="single", instance="e"}'
        values: 1x40
      - series: 'up{job="quorate", installation="database-down", instance="f"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="database-down", instance="f"}'
        values: 0x40
      - series: 'quorate_can_be_active{job="quorate", installation="database-down", instance="f"}'
        values: 0x40
      - series: 'up{job="quorate", installation="database-down", instance="g"}'
        values: 1x40
      - series: 'quorate_active{job="quorate", installation="database-down", instance="g"}'
        values: 0x40
      - series: 'quorate_can_be_active{job="quorate", installation="database-down", instance="g"}'
        values: 0x40
      - series: 'quorate_own_issues{job="quorate", installation="database-down", instance="f", severity="critical"}'
        values: 1x40
    alert_rule_test:
      - alertname: QuorateNoActiveInstance
        eval_time: 2m
        exp_alerts:
          - exp_labels: { job: quorate, installation: database-down, severity: critical }
            exp_annotations:
              summary: "No instance of Quorate is active"
              description: "Nobody can sign in, and Prometheus sees no clusters. Check PostgreSQL, and the log of each instance."
      - alertname: QuorateNoStandby
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: quorate, installation: standby-down, severity: warning }
            exp_annotations:
              summary: "No standby of Quorate can take over"
              description: "It is down, cannot use PostgreSQL, or lacks audit.key. Its log has the cause."
      - alertname: QuorateDown
        eval_time: 6m
        exp_alerts: []
      - alertname: QuorateClustersNotVisible
        eval_time: 16m
        exp_alerts: []
