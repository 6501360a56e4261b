# Tests of the rules: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  - name: the quorum is at risk only while a member is down
    interval: 5m
    input_series:
      - {series: 'up{job="kvstore-1", instance="a"}', values: 1 1 0 0}
      - {series: 'up{job="kvstore-2", instance="a"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-2", instance="b"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-3", instance="a"}', values: 1 1 0 0}
      - {series: 'up{job="kvstore-3", instance="b"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-3", instance="c"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-5", instance="a"}', values: 1 1 0 0}
      - {series: 'up{job="kvstore-5", instance="b"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-5", instance="c"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-5", instance="d"}', values: 1 1 1 1}
      - {series: 'up{job="kvstore-5", instance="e"}', values: 1 1 1 1}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: count by (job) (ALERTS{alertname="QuorumAtRisk", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{job="kvstore-1"}', value: 1}, {labels: '{job="kvstore-3"}', value: 1}]

  - name: an alarm fires once until it is disarmed, and links to the published page
    interval: 5m
    external_labels: {kvstore_runbook: "https://git.example.com/OPERATIONS.md"}
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="kvstore", instance="a", alarm_type="CORRUPT", server_id="9"}', values: 1 stale}
      - {series: 'etcd_debugging_server_alarms{job="kvstore", instance="b", alarm_type="CORRUPT", server_id="9"}', values: 1 stale}
    alert_rule_test:
      - alertname: AlarmRaised
        eval_time: 0m
        exp_alerts:
          - exp_labels: {severity: critical, job: kvstore, alarm_type: CORRUPT, server_id: "9"}
            exp_annotations:
              summary: "kvstore refuses writes: the alarm CORRUPT is raised for member 9."
              runbook_url: https://git.example.com/OPERATIONS.md#alarmraised
      - {alertname: AlarmRaised, eval_time: 5m, exp_alerts: []}

  - name: fast growth fires long before the quota is nearly full
    interval: 5m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="fast"}', values: 0+12x48}
      - {series: 'etcd_server_quota_backend_bytes{instance="fast"}', values: 1000x48}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="slow"}', values: 600+1x48}
      - {series: 'etcd_server_quota_backend_bytes{instance="slow"}', values: 1000x48}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="compacted-hourly"}', values: 0+40x11 1+40x11 2+40x11 3+40x12}
      - {series: 'etcd_server_quota_backend_bytes{instance="compacted-hourly"}', values: 1000x48}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="loaded-once"}', values: 0x23 700x24}
      - {series: 'etcd_server_quota_backend_bytes{instance="loaded-once"}', values: 1000x48}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="unlimited"}', values: 0+12x48}
      - {series: 'etcd_server_quota_backend_bytes{instance="unlimited"}', values: -1x48}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples: [{labels: '{alertname="SpaceRunsOut", instance="fast"}', value: 1}]

  - name: a certificate fires from 30 days before its end, and links to the installed page
    interval: 5m
    input_series:
      - {series: 'kvstore_certificate_expiration_timestamp_seconds{instance="a", file="expired.crt"}', values: 1x1}
      - {series: 'kvstore_certificate_expiration_timestamp_seconds{instance="a", file="29-days.crt"}', values: 2505900x1}
      - {series: 'kvstore_certificate_expiration_timestamp_seconds{instance="a", file="31-days.crt"}', values: 2678700x1}
    alert_rule_test:
      - alertname: CertificateExpires
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, file: expired.crt}
            exp_annotations:
              summary: "a: a certificate in expired.crt has expired."
              runbook_url: file:///usr/share/doc/kvstore/OPERATIONS.md#certificateexpires
          - exp_labels: {severity: warning, instance: a, file: 29-days.crt}
            exp_annotations:
              summary: "a: a certificate in 29-days.crt expires in 29d 0h 0m 0s."
              runbook_url: file:///usr/share/doc/kvstore/OPERATIONS.md#certificateexpires

  - name: an audit trail fires while it stays behind, and for a time after it dropped lines
    interval: 5m
    input_series:
      - {series: 'kvstore_audit_behind{instance="stuck"}', values: 0 1 1 0x4}
      - {series: 'kvstore_audit_behind{instance="brief"}', values: 0 0 1 0x4}
      - {series: 'kvstore_audit_behind{instance="dropped"}', values: 0x7}
      - {series: 'kvstore_audit_lines_dropped_total{instance="dropped"}', values: 0 9x6}
      - {series: 'kvstore_audit_lines_dropped_total{instance="long-ago"}', values: 9x7}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="AuditTrailBehind", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{instance="stuck"}', value: 1}, {labels: '{instance="dropped"}', value: 1}]
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
