# Alert rules for Orana. `runbook` names the section of the manual that says what to do.
# A cluster is one job. The labels `namespace` and `cluster` of Kubernetes, if there are any, tell equal jobs apart.
groups:
  - name: orana-members
    rules:
      - alert: OranaDown
        expr: |
          max by (cluster, namespace, job) (
            up{job=~".*orana.*"} or (up and on (cluster, namespace, job) max_over_time(orana_up[1d]))
          ) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus cannot reach any member of {{ $labels.job }}.'
          runbook: docs/operate/alerts.md#oranadown

      - alert: OranaMemberMissing
        expr: max by (cluster, namespace, job) (orana_members) - sum by (cluster, namespace, job) (orana_up) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} of the members of {{ $labels.job }} cannot be reached.'
          runbook: docs/operate/alerts.md#oranamembermissing

      - alert: OranaQuorumLost
        expr: max by (cluster, namespace, job) (orana_has_quorum) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.job }} has lost quorum. Writes have stopped, except for provisional registrations.'
          runbook: docs/operate/alerts.md#oranaquorumlost

      - alert: OranaMemberIsolated
        expr: |
          orana_has_quorum == 0 and orana_up == 1
          and on (cluster, namespace, job) orana_has_quorum == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has lost quorum.'
          runbook: docs/operate/alerts.md#oranamemberisolated

      - alert: OranaMemberRestarts
        expr: resets(orana_uptime_seconds[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has started {{ $value }} times in 30 minutes.'
          runbook: docs/operate/alerts.md#oranamemberrestarts

      - alert: OranaLeaderChangesOften
        expr: max by (cluster, namespace, job) (changes(orana_raft_term[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has had {{ $value }} elections in 10 minutes.'
          runbook: docs/operate/alerts.md#oranaleaderchangesoften

      - alert: OranaMemberLags
        expr: orana_lag_entries > 1000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} is {{ $value }} log entries behind.'
          runbook: docs/operate/alerts.md#oranamemberlags

      - alert: OranaPanic
        expr: increase(orana_request_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has hit a bug in Orana.'
          runbook: docs/operate/alerts.md#oranapanic

  - name: orana-storage
    rules:
      - alert: OranaDiskNearlyFull
        expr: |
          orana_disk_free_bytes < 1024 * 1024 * 1024
          and orana_disk_writes_rejected == 0 and orana_disk_failed == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space.'
          runbook: docs/operate/alerts.md#oranadisknearlyfull

      - alert: OranaDiskFull
        expr: orana_disk_writes_rejected == 1
        labels: {severity: critical}
        annotations:
          summary: 'Member {{ $labels.instance }} rejects writes, because its disk is full.'
          runbook: docs/operate/alerts.md#oranadiskfull

      - alert: OranaDiskFailed
        expr: orana_disk_failed == 1
        labels: {severity: critical}
        annotations:
          summary: 'The disk of member {{ $labels.instance }} is failing.'
          runbook: docs/operate/alerts.md#oranadiskfailed

      - alert: OranaDiskSlow
        expr: orana_disk_slow == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of member {{ $labels.instance }} is slow.'
          runbook: docs/operate/alerts.md#oranadiskslow

      - alert: OranaStateNearlyFull
        expr: max by (cluster, namespace, job) (orana_state_bytes / orana_state_limit_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The data of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its limit.'
          runbook: docs/operate/alerts.md#oranastatenearlyfull

      - alert: OranaCertificateExpires
        expr: orana_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The certificate "{{ $labels.certificate }}" of {{ $labels.instance }} expires within 30 days.'
          runbook: docs/operate/alerts.md#oranacertificateexpires

      # Only the leader has the metric, so the alert must not depend on the member.
      - alert: OranaSiteLinkDown
        expr: max by (cluster, namespace, job, site) (orana_site_link_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The link to the site {{ $labels.site }} is down.'
          runbook: docs/operate/alerts.md#oranasitelinkdown

      - alert: OranaStateDiverged
        expr: orana_state_outvoted == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The state of member {{ $labels.instance }} differs from that of a quorum.'
          runbook: docs/operate/alerts.md#oranastatediverged

      - alert: OranaStateDisputed
        expr: orana_state_disputed == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The state of member {{ $labels.instance }} differs from that of another member.'
          runbook: docs/operate/alerts.md#oranastatedisputed

      - alert: OranaClockSkew
        expr: abs(orana_clock_skew_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The system clock of member {{ $labels.instance }} differs from the time of the cluster.'
          runbook: docs/operate/alerts.md#oranaclockskew

      - alert: OranaTaskRestarts
        expr: increase(orana_task_restarts_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The background task {{ $labels.task }} failed on member {{ $labels.instance }}.'
          runbook: docs/operate/alerts.md#oranataskrestarts

      - alert: OranaBackupFails
        expr: orana_scheduled_backup_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} cannot write its scheduled backup.'
          runbook: docs/operate/alerts.md#oranabackupfails

      - alert: OranaBackupMissing
        expr: |
          min by (cluster, namespace, job) (orana_last_backup_age_seconds) > 2 * 86400
          or (
            max by (cluster, namespace, job) (orana_uptime_seconds) > 2 * 86400
            unless on (cluster, namespace, job) orana_last_backup_age_seconds
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }} has had no backup for two days.'
          runbook: docs/operate/alerts.md#oranabackupmissing

  - name: orana-clients
    rules:
      - alert: OranaSelfPreservationActive
        expr: max by (cluster, namespace, job) (orana_suspect_leases) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} clients of {{ $labels.job }} may have exited, and their instances stay listed.'
          runbook: docs/operate/alerts.md#oranaselfpreservationactive

      - alert: OranaConnectionsNearLimit
        expr: |
          orana_client_connections / orana_client_connections_limit > 0.8
          or (process_open_fds / process_max_fds > 0.8 and orana_up)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections or open files.'
          runbook: docs/operate/alerts.md#oranaconnectionsnearlimit

      - alert: OranaOverloaded
        expr: orana_scheduling_delay_seconds >= 0.5 or rate(orana_client_requests_shed_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} has too little CPU for its clients.'
          runbook: docs/operate/alerts.md#oranaoverloaded

      - alert: OranaClientsRejected
        expr: rate(orana_client_connections_rejected_total[2m]) + rate(orana_client_requests_rejected_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} rejects clients at a limit.'
          runbook: docs/operate/alerts.md#oranaclientsrejected

      - alert: OranaRequestsFail
        expr: |
          sum by (cluster, namespace, job, protocol) (rate(orana_protocol_errors_total[5m]))
          / sum by (cluster, namespace, job, protocol) (rate(orana_protocol_requests_total[5m])) > 0.05
          and sum by (cluster, namespace, job, protocol) (rate(orana_protocol_errors_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the {{ $labels.protocol }} requests to {{ $labels.job }} fail.'
          runbook: docs/operate/alerts.md#oranarequestsfail

      - alert: OranaPushesSlow
        expr: |
          histogram_quantile(0.99,
            sum by (cluster, namespace, job, instance, protocol, le) (rate(orana_protocol_push_delay_seconds_bucket[5m]))
          ) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Member {{ $labels.instance }} takes {{ $value | humanizeDuration }} to notify {{ $labels.protocol }} clients of a change.'
          runbook: docs/operate/alerts.md#oranapushesslow

      - alert: OranaLoginsFail
        expr: sum by (cluster, namespace, job, protocol) (rate(orana_logins_failed_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.protocol }} clients of {{ $labels.job }} keep sending wrong passwords or tokens.'
          runbook: docs/operate/alerts.md#oranaloginsfail

  - name: orana-services
    rules:
      - alert: OranaServiceDown
        expr: max by (cluster, namespace, job, orana_namespace, orana_group, orana_service) (orana_service_down) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.orana_service }} in {{ $labels.orana_namespace }} has no provider.'
          runbook: docs/operate/alerts.md#oranaservicedown

      - alert: OranaClientsStale
        expr: max by (cluster, namespace, job, orana_namespace, orana_application) (orana_stale_clients) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} processes of {{ $labels.orana_application }} in {{ $labels.orana_namespace }} are out of date.'
          runbook: docs/operate/alerts.md#oranaclientsstale

      - alert: OranaRolloutPaused
        expr: max by (cluster, namespace, job) (orana_problems{kind="rollout_paused"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} config rollouts are paused and need an operator.'
          runbook: docs/operate/alerts.md#oranarolloutpaused
