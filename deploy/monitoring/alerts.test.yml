# For `promtool test rules alerts.test.yml`. Each test has a minute in which no alert fires, and a later one in which
# only its own alert does. A series has one value for each minute.
rule_files: [alerts.yml]
tests:
  # One member is enough. Another job counts if it has had the metrics of Orana.
  - name: OranaDown
    interval: 1m
    input_series:
      - {series: 'up{job="orana", instance="a"}', values: 1x9 0x10}
      - {series: 'up{job="orana", instance="b"}', values: 0x20}
      - {series: 'up{job="registry", instance="c"}', values: 1x9 0x10}
      - {series: 'orana_up{job="registry", instance="c"}', values: 1x9 stale}
      - {series: 'up{job="applications", instance="d"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 12m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaDown", severity="critical", job="orana"}'}
          - {value: 1, labels: '{alertname="OranaDown", severity="critical", job="registry"}'}

  # A restart is silent, and the members of another cluster do not count.
  - name: OranaMemberMissing
    interval: 1m
    input_series:
      - {series: 'orana_members{job="orana", instance="a"}', values: 2x20}
      - {series: 'orana_up{job="orana", instance="a"}', values: 1x20}
      - {series: 'orana_up{job="orana", instance="b"}', values: 1x3 stale 1x4 stale}
      - {series: 'orana_members{job="other", instance="c"}', values: 1x20}
      - {series: 'orana_up{job="other", instance="c"}', values: 1x20}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 13m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaMemberMissing", severity="warning", job="orana"}'}

  # An election is silent, and so is a cluster beside it.
  - name: OranaQuorumLost
    interval: 1m
    input_series:
      - {series: 'orana_has_quorum{job="orana", instance="a"}', values: 1x3 0 1x4 0x10}
      - {series: 'orana_has_quorum{job="orana", instance="b"}', values: 1x3 0 1x4 0x10}
      - {series: 'orana_has_quorum{job="other", instance="c"}', values: 1x20}
    promql_expr_test:
      - {eval_time: 4m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 12m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaQuorumLost", severity="critical", job="orana"}'}

  # A member that was removed is silent.
  - name: OranaMemberIsolated
    interval: 1m
    input_series:
      - {series: 'orana_has_quorum{job="orana", instance="a"}', values: 1x9 0x10}
      - {series: 'orana_up{job="orana", instance="a"}', values: 1x20}
      - {series: 'orana_has_quorum{job="orana", instance="b"}', values: 1x20}
      - {series: 'orana_has_quorum{job="orana", instance="c"}', values: 0x20}
      - {series: 'orana_up{job="orana", instance="c"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 12m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaMemberIsolated", severity="warning", job="orana", instance="a"}'}

  # Two restarts are silent.
  - name: OranaMemberRestarts
    interval: 1m
    input_series:
      - {series: 'orana_uptime_seconds{job="orana", instance="a"}', values: 600 10 70 10 70 130 10 70}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 7m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaMemberRestarts", severity="warning", job="orana", instance="a"}'}

  # A restart of three members is silent.
  - name: OranaLeaderChangesOften
    interval: 1m
    input_series:
      - {series: 'orana_raft_term{job="orana", instance="a"}', values: 1 2 3 4 4 5 5}
    promql_expr_test:
      - {eval_time: 4m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 6m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaLeaderChangesOften", severity="warning", job="orana"}'}

  # A member that catches up is silent.
  - name: OranaMemberLags
    interval: 1m
    input_series:
      - {series: 'orana_lag_entries{job="orana", instance="a"}', values: 0 5000 2000 0x6 5000x10}
    promql_expr_test:
      - {eval_time: 2m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 13m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaMemberLags", severity="warning", job="orana", instance="a"}'}

  # One is enough.
  - name: OranaPanic
    interval: 1m
    input_series:
      - {series: 'orana_request_panics_total{job="orana", instance="a"}', values: 0x9 1x10}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 11m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaPanic", severity="warning", job="orana", instance="a"}'}

  # Half a gigabyte is too little.
  - name: OranaDiskNearlyFull
    interval: 1m
    input_series:
      - {series: 'orana_disk_free_bytes{job="orana", instance="a"}', values: 2e9x9 5e8x10}
      - {series: 'orana_disk_writes_rejected{job="orana", instance="a"}', values: 0x20}
      - {series: 'orana_disk_failed{job="orana", instance="a"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 16m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaDiskNearlyFull", severity="warning", job="orana", instance="a"}'}

  # It replaces the warning.
  - name: OranaDiskFull
    interval: 1m
    input_series:
      - {series: 'orana_disk_free_bytes{job="orana", instance="a"}', values: 2e9x9 1e8x10}
      - {series: 'orana_disk_writes_rejected{job="orana", instance="a"}', values: 0x9 1x10}
      - {series: 'orana_disk_failed{job="orana", instance="a"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 16m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaDiskFull", severity="critical", job="orana", instance="a"}'}

  # It fires at once.
  - name: OranaDiskFailed
    interval: 1m
    input_series:
      - {series: 'orana_disk_failed{job="orana", instance="a"}', values: 0x9 1x10}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 10m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaDiskFailed", severity="critical", job="orana", instance="a"}'}

  # A short delay is silent.
  - name: OranaDiskSlow
    interval: 1m
    input_series:
      - {series: 'orana_disk_slow{job="orana", instance="a"}', values: 0 1 1 0x6 1x10}
    promql_expr_test:
      - {eval_time: 2m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 13m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaDiskSlow", severity="warning", job="orana", instance="a"}'}

  # All members have the same data, and give one alert.
  - name: OranaStateNearlyFull
    interval: 1m
    input_series:
      - {series: 'orana_state_bytes{job="orana", instance="a"}', values: 79x9 81x10}
      - {series: 'orana_state_limit_bytes{job="orana", instance="a"}', values: 100x20}
      - {series: 'orana_state_bytes{job="orana", instance="b"}', values: 79x9 81x10}
      - {series: 'orana_state_limit_bytes{job="orana", instance="b"}', values: 100x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 16m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaStateNearlyFull", severity="warning", job="orana"}'}

  # The test starts in 1970, 30 days and 10 minutes before the end.
  - name: OranaCertificateExpires
    interval: 1m
    input_series:
      - {series: 'orana_certificate_expiry_timestamp_seconds{job="orana", instance="a", certificate="member"}', values: 2592600x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 11m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaCertificateExpires", severity="warning", job="orana", instance="a", certificate="member"}'}

  # A short cut is silent, and a change of leader does not end the alert.
  - name: OranaSiteLinkDown
    interval: 1m
    input_series:
      - {series: 'orana_site_link_up{job="orana", instance="a", site="west"}', values: 1 0 1 1 0 0 stale}
      - {series: 'orana_site_link_up{job="orana", instance="b", site="west"}', values: _ _ _ _ _ _ 0 0 0}
    promql_expr_test:
      - {eval_time: 3m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 7m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaSiteLinkDown", severity="warning", job="orana", site="west"}'}

  - name: OranaStateDiverged
    interval: 1m
    input_series:
      - {series: 'orana_state_outvoted{job="orana", instance="a"}', values: 0x9 1x10}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 13m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaStateDiverged", severity="critical", job="orana", instance="a"}'}

  - name: OranaStateDisputed
    interval: 1m
    input_series:
      - {series: 'orana_state_disputed{job="orana", instance="a"}', values: 0x9 1x40}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 45m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaStateDisputed", severity="warning", job="orana", instance="a"}'}

  - name: OranaClockSkew
    interval: 1m
    input_series:
      - {series: 'orana_clock_skew_seconds{job="orana", instance="a"}', values: 0x9 -5x10}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 18m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaClockSkew", severity="warning", job="orana", instance="a"}'}

  - name: OranaTaskRestarts
    interval: 1m
    input_series:
      - {series: 'orana_task_restarts_total{job="orana", instance="a", task="event-log"}', values: 0x9 1x10}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 12m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaTaskRestarts", severity="warning", job="orana", instance="a", task="event-log"}'}

  # A failure that the next attempt fixes is silent.
  - name: OranaBackupFails
    interval: 1m
    input_series:
      - {series: 'orana_scheduled_backup_failed{job="orana", instance="a"}', values: 1x5 0x3 1x20}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 26m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaBackupFails", severity="warning", job="orana", instance="a"}'}

  # The backup is old, or there has never been one. A new cluster is silent.
  - name: OranaBackupMissing
    interval: 1m
    input_series:
      - {series: 'orana_last_backup_age_seconds{job="orana", instance="a"}', values: 172200+60x30}
      - {series: 'orana_uptime_seconds{job="orana", instance="a"}', values: 900000+60x30}
      - {series: 'orana_uptime_seconds{job="never", instance="b"}', values: 172200+60x30}
      - {series: 'orana_uptime_seconds{job="new", instance="c"}', values: 0+60x30}
    promql_expr_test:
      - {eval_time: 20m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 28m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaBackupMissing", severity="warning", job="orana"}'}
          - {value: 1, labels: '{alertname="OranaBackupMissing", severity="warning", job="never"}'}

  # A client that returns at once is silent.
  - name: OranaSelfPreservationActive
    interval: 1m
    input_series:
      - {series: 'orana_suspect_leases{job="orana", instance="a"}', values: 0 3 0x7 12x10}
    promql_expr_test:
      - {eval_time: 1m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 12m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaSelfPreservationActive", severity="warning", job="orana"}'}

  # The open files of other programs do not count.
  - name: OranaConnectionsNearLimit
    interval: 1m
    input_series:
      - {series: 'orana_client_connections{job="orana", instance="a"}', values: 79x9 81x10}
      - {series: 'orana_client_connections_limit{job="orana", instance="a"}', values: 100x20}
      - {series: 'process_open_fds{job="orana", instance="b"}', values: 79x9 81x10}
      - {series: 'process_max_fds{job="orana", instance="b"}', values: 100x20}
      - {series: 'orana_up{job="orana", instance="b"}', values: 1x20}
      - {series: 'process_open_fds{job="other", instance="c"}', values: 99x20}
      - {series: 'process_max_fds{job="other", instance="c"}', values: 100x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 16m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaConnectionsNearLimit", severity="warning", job="orana", instance="a"}'}
          - {value: 1, labels: '{alertname="OranaConnectionsNearLimit", severity="warning", job="orana", instance="b"}'}

  # One burst is silent.
  - name: OranaClientsRejected
    interval: 1m
    input_series:
      - {series: 'orana_client_connections_rejected_total{job="orana", instance="a"}', values: 0 50x20}
      - {series: 'orana_client_requests_rejected_total{job="orana", instance="a"}', values: 0x9 10+10x10}
    promql_expr_test:
      - {eval_time: 7m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 17m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaClientsRejected", severity="warning", job="orana", instance="a"}'}

  # A reconnect storm of two minutes is silent.
  - name: OranaOverloaded
    interval: 1m
    input_series:
      - {series: 'orana_scheduling_delay_seconds{job="orana", instance="a"}', values: 0 1 1 0x17}
      - {series: 'orana_client_requests_shed_total{job="orana", instance="a"}', values: 0 500x8 510+10x10}
    promql_expr_test:
      - {eval_time: 7m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 17m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaOverloaded", severity="warning", job="orana", instance="a"}'}

  # A few errors of a quiet protocol are silent.
  - name: OranaRequestsFail
    interval: 1m
    input_series:
      - {series: 'orana_protocol_requests_total{job="orana", instance="a", protocol="nacos"}', values: 0+600x40}
      - {series: 'orana_protocol_errors_total{job="orana", instance="a", protocol="nacos"}', values: 0+12x19 288+60x20}
      - {series: 'orana_protocol_requests_total{job="orana", instance="a", protocol="http"}', values: 0+2x40}
      - {series: 'orana_protocol_errors_total{job="orana", instance="a", protocol="http"}', values: 0+1x40}
    promql_expr_test:
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 38m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaRequestsFail", severity="warning", job="orana", protocol="nacos"}'}

  # From minute 20 on, no push is fast.
  - name: OranaPushesSlow
    interval: 1m
    input_series:
      - {series: 'orana_protocol_push_delay_seconds_bucket{job="orana", instance="a", protocol="nacos", le="1.0"}', values: 0+10x19 190x20}
      - {series: 'orana_protocol_push_delay_seconds_bucket{job="orana", instance="a", protocol="nacos", le="5.0"}', values: 0+10x40}
      - {series: 'orana_protocol_push_delay_seconds_bucket{job="orana", instance="a", protocol="nacos", le="+Inf"}', values: 0+10x40}
    promql_expr_test:
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 35m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaPushesSlow", severity="warning", job="orana", instance="a", protocol="nacos"}'}

  # A user who mistypes is silent. A client that tries every 5 s is not.
  - name: OranaLoginsFail
    interval: 1m
    input_series:
      - {series: 'orana_logins_failed_total{job="orana", instance="a", protocol="nacos"}', values: 0 3x18 15+12x20}
    promql_expr_test:
      - {eval_time: 12m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 35m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaLoginsFail", severity="warning", job="orana", protocol="nacos"}'}

  # A short gap is silent, and two members give one alert.
  - name: OranaServiceDown
    interval: 1m
    input_series:
      - {series: 'orana_service_down{job="services", instance="a", orana_service="pay"}', values: 0 1 0x7 1x10}
      - {series: 'orana_service_down{job="services", instance="b", orana_service="pay"}', values: 0 1 0x7 1x10}
    promql_expr_test:
      - {eval_time: 3m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 15m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaServiceDown", severity="critical", job="services", orana_service="pay"}'}

  - name: OranaClientsStale
    interval: 1m
    input_series:
      - {series: 'orana_stale_clients{job="services", instance="a", orana_application="pay"}', values: 2x10}
    promql_expr_test:
      - {eval_time: 3m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 8m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaClientsStale", severity="warning", job="services", orana_application="pay"}'}

  - name: OranaRolloutPaused
    interval: 1m
    input_series:
      - {series: 'orana_problems{job="services", instance="a", kind="rollout_paused", level="warning"}', values: 1x10}
    promql_expr_test:
      - {eval_time: 1m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 4m
        expr: count without (alertstate) (ALERTS{alertstate="firing"})
        exp_samples:
          - {value: 1, labels: '{alertname="OranaRolloutPaused", severity="warning", job="services"}'}
