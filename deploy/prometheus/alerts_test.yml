# Unit tests of the rules: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: events that a new node counted before its first scrape fire, and the alerts end
    interval: 1m
    input_series:
      - {series: 'dynamo_process_start_time_seconds{instance="n1"}', values: "_x5 100x200"}
      - {series: 'dynamo_storage_damaged_records_total{instance="n1"}', values: "_x5 2x200"}
      - {series: 'dynamo_hash_trees_total{instance="n1",source="wrong"}', values: "_x5 1x200"}
      - {series: 'dynamo_hash_trees_total{instance="n1",source="built"}', values: "_x5 9x200"}
      - {series: 'dynamo_limits_hit_total{instance="n1",limit="siblings"}', values: "_x5 3x200"}
      - {series: 'dynamo_log_dropped_total{instance="n1"}', values: "_x5 0x200"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 4m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 7m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoHashTreesWrong"})', eval_time: 7m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoClientsGrowKeys"})', eval_time: 7m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoLogDropped"})', eval_time: 7m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"DynamoStorageDamaged|DynamoHashTreesWrong|DynamoClientsGrowKeys"})', eval_time: 70m, exp_samples: []}

  - name: a restarted node that finds as much damage as before fires again
    interval: 1m
    input_series:
      - {series: 'dynamo_process_start_time_seconds{instance="n1"}', values: "100x100 _x3 6200x100"}
      - {series: 'dynamo_storage_damaged_records_total{instance="n1"}', values: "0 2x99 _x3 2x100"}
      - {series: 'dynamo_lost_data_total{instance="n1"}', values: "0x100 _x3 0x100"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 2m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 90m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 106m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoStorageDamaged"})', eval_time: 140m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoLostData"})', eval_time: 106m, exp_samples: []}

  - name: replication lag causes one alert for each direction, and none for a node that has not measured it or whose datacentre leaves
    interval: 1m
    input_series:
      - {series: 'dynamo_replication_lag_seconds{job="a",instance="n1",from="eu",to="us"}', values: "0+60x40 60x10"}
      - {series: 'dynamo_replication_lag_seconds{job="a",instance="n2",from="eu",to="us"}', values: "1000000x50"}
      - {series: 'dynamo_replication_lag_seconds{job="a",instance="n1",from="us",to="eu"}', values: "60x50"}
      - {series: 'dynamo_serving{job="a",instance="n1"}', values: "0x50"}
      - {series: 'dynamo_datacentre_leaving{job="a",instance="n1"}', values: "1x50"}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 14m, exp_samples: []}
      - expr: count by (alertname, from) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="DynamoReplicationLag",from="eu"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 45m, exp_samples: []}

  - name: a member that delays the removal on several nodes causes one alert, and a blocked cluster without overdue keys has its own
    interval: 1m
    input_series:
      - {series: 'dynamo_forgetting_overdue_seconds{job="a",instance="n1",peer="n3"}', values: "0+60x1500 stale"}
      - {series: 'dynamo_forgetting_overdue_seconds{job="a",instance="n2",peer="n3"}', values: "0+50x1500 stale"}
      - {series: 'dynamo_forgetting_blocked{job="a",instance="n1"}', values: "1x1500 0"}
      - {series: 'dynamo_forgetting_blocked{job="b",instance="n4"}', values: "1x1500 0"}
    alert_rule_test:
      - alertname: DynamoRemovalOverdue
        eval_time: 2h
        exp_alerts:
          - exp_labels: {job: a, peer: n3, severity: warning}
            exp_annotations:
              summary: The removal of deleted and expired keys is overdue by 2h 0m 0s, and waits for n3.
              runbook_url: docs/runbook.md#dynamoremovaloverdue
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 59m, exp_samples: []}
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 1490m
        exp_samples:
          - {labels: '{job="a",alertname="DynamoRemovalOverdue"}', value: 1}
          - {labels: '{job="b",alertname="DynamoForgettingBlocked"}', value: 1}
      - {expr: 'count(ALERTS)', eval_time: 1503m, exp_samples: []}

  - name: a client certificate causes one alert from two weeks before its expiry until it is renewed
    interval: 1m
    input_series:
      - {series: 'dynamo_client_certificate_end_time_seconds{instance="n1"}', values: "1210200x30 31536000x10"}
      - {series: 'dynamo_client_certificate_end_time_seconds{instance="n2"}', values: "1210200x30 31536000x10"}
      - {series: 'dynamo_client_certificate_end_time_seconds{instance="n3"}', values: "0x40"}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 9m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoClientCertificateEnds",alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS)', eval_time: 35m, exp_samples: []}

  - name: events between two scrapes fire
    interval: 1m
    input_series:
      - {series: 'dynamo_process_start_time_seconds{instance="n1"}', values: "100x200"}
      - {series: 'dynamo_lost_data_total{instance="n1"}', values: "0x100 1x100"}
      - {series: 'dynamo_conflicts_total{instance="n1"}', values: "0x100 1x100"}
      - {series: 'dynamo_hints_refused_total{instance="n1"}', values: "0x100 1x100"}
      - {series: 'dynamo_layout_plans_total{instance="n1",result="failed"}', values: "0x100 1x100"}
      - {series: 'dynamo_transport_dropped_total{instance="n1",reason="invalid"}', values: "0x100 1x100"}
      - {series: 'dynamo_log_dropped_total{instance="n1"}', values: "0x100 1x100"}
    promql_expr_test:
      - {expr: 'count(ALERTS)', eval_time: 100m, exp_samples: []}
      - {expr: 'count(ALERTS)', eval_time: 102m, exp_samples: [{labels: "{}", value: 6}]}
      - {expr: 'count(ALERTS)', eval_time: 170m, exp_samples: []}

  - name: writes on fewer replicas than required, also before the first scrape of a node
    interval: 1m
    input_series:
      - {series: 'dynamo_process_start_time_seconds{instance="n1"}', values: "100x60"}
      - {series: 'dynamo_reduced_quorums_total{instance="n1",op="write"}', values: "0x20 3x40"}
      - {series: 'dynamo_reduced_quorums_total{instance="n1",op="read"}', values: "0x60"}
      - {series: 'dynamo_process_start_time_seconds{instance="n2"}', values: "_x40 2500x20"}
      - {series: 'dynamo_reduced_quorums_total{instance="n2",op="write"}', values: "_x40 0x20"}
      - {series: 'dynamo_reduced_quorums_total{instance="n2",op="read"}', values: "_x40 7x20"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoReducedQuorums"})', eval_time: 19m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoReducedQuorums",op="read"})', eval_time: 23m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoReducedQuorums"})', eval_time: 35m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoReducedQuorums",op="read"})', eval_time: 43m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoReducedQuorums"})', eval_time: 55m, exp_samples: []}
    alert_rule_test:
      - alertname: DynamoReducedQuorums
        eval_time: 23m
        exp_alerts:
          - exp_labels: {op: write, severity: critical}
            exp_annotations:
              summary: "Some writes succeeded on fewer replicas than required."
              runbook_url: docs/runbook.md#dynamoreducedquorums

  - name: background work must be slowed down for an hour, also on a new node
    interval: 1m
    input_series:
      - {series: 'dynamo_background_throttled{instance="n1"}', values: "_x5 1x100"}
      - {series: 'dynamo_background_throttled{instance="n2"}', values: "1x50 0 1x55"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing",instance="n1"})', eval_time: 67m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertstate="firing",instance="n2"})', eval_time: 105m, exp_samples: []}

  - name: connections near their limit, and a node without a limit
    interval: 1m
    input_series:
      - {series: 'dynamo_client_connections{instance="n1"}', values: "900x20"}
      - {series: 'dynamo_client_connections_limit{instance="n1"}', values: "1000x20"}
      - {series: 'dynamo_client_connections{instance="n2"}', values: "900x20"}
      - {series: 'dynamo_client_connections_limit{instance="n2"}', values: "0x20"}
    alert_rule_test:
      - alertname: DynamoConnectionsNearLimit
        eval_time: 6m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations:
              summary: "n1 is at 90% of its client connection limit."
              runbook_url: docs/runbook.md#dynamoconnectionsnearlimit

  - name: a node that reaches no other member
    interval: 1m
    input_series:
      - {series: 'dynamo_isolated{instance="n1"}', values: "0x10 1x10"}
      - {series: 'dynamo_isolated{instance="n2"}', values: "0x20"}
    alert_rule_test:
      - {alertname: DynamoIsolated, eval_time: 12m, exp_alerts: []}
      - alertname: DynamoIsolated
        eval_time: 14m
        exp_alerts:
          - exp_labels: {instance: n1, severity: critical}
            exp_annotations:
              summary: "n1 cannot reach any other member."
              runbook_url: docs/runbook.md#dynamoisolated

  - name: a disk that hangs for some minutes
    interval: 1m
    input_series:
      - {series: 'dynamo_storage_disk_hangs{instance="n1"}', values: "0x4 1x4 0x4"}
    alert_rule_test:
      - alertname: DynamoDiskHangs
        eval_time: 6m
        exp_alerts:
          - exp_labels: {instance: n1, severity: critical}
            exp_annotations:
              summary: "The disk of n1 is hung. The node is not serving."
              runbook_url: docs/runbook.md#dynamodiskhangs
      - {alertname: DynamoDiskHangs, eval_time: 11m, exp_alerts: []}

  - name: a clock that is behind, and one that is nearly right
    interval: 1m
    input_series:
      - {series: 'dynamo_clock_offset_seconds{instance="n1"}', values: "0x5 -72x10"}
      - {series: 'dynamo_clock_offset_seconds{instance="n2"}', values: "0.9x15"}
    alert_rule_test:
      - {alertname: DynamoClockOff, eval_time: 9m, exp_alerts: []}
      - alertname: DynamoClockOff
        eval_time: 12m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations:
              summary: "The clock of n1 differs by 1m 12s from those of other nodes."
              runbook_url: docs/runbook.md#dynamoclockoff

  - name: a datacentre that is cut off, and a dead node while the other datacentre can be reached
    interval: 1m
    input_series:
      - {series: 'dynamo_cluster_members{instance="n1",status="dead"}', values: "0x10 1x10 3x10"}
      - {series: 'dynamo_cluster_members{instance="n1",status="alive"}', values: "6x10 5x10 3x10"}
      - {series: 'dynamo_hints_pending{instance="n1",target="datacentre us"}', values: "7x5 0x15 40x10"}
      - {series: 'dynamo_hints_pending{instance="n1",target="n3"}', values: "0x10 9x20"}
    alert_rule_test:
      - {alertname: DynamoDatacentreCutOff, eval_time: 20m, exp_alerts: []}
      - alertname: DynamoDatacentreCutOff
        eval_time: 28m
        exp_alerts:
          - exp_labels: {target: datacentre us, severity: critical}
            exp_annotations:
              summary: "40 keys have writes that datacentre us has missed, and it cannot be reached."
              runbook_url: docs/runbook.md#dynamodatacentrecutoff

  - name: datacentres have their own layouts, whose numbers are only compared within each
    interval: 1m
    input_series:
      - {series: 'dynamo_layout_version{instance="n1"}', values: "5x60"}
      - {series: 'dynamo_layout_version{instance="n2"}', values: "5x60"}
      - {series: 'dynamo_layout_version{instance="n3"}', values: "6x60"}
      - {series: 'dynamo_layout_version{instance="n4"}', values: "6x30 7x30"}
      - {series: 'dynamo_datacentre_info{instance="n1",datacentre="eu"}', values: "1x60"}
      - {series: 'dynamo_datacentre_info{instance="n2",datacentre="eu"}', values: "1x60"}
      - {series: 'dynamo_datacentre_info{instance="n3",datacentre="us"}', values: "1x60"}
      - {series: 'dynamo_datacentre_info{instance="n4",datacentre="us"}', values: "1x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoNodesDisagree"})', eval_time: 29m, exp_samples: []}
      - {expr: 'count by (datacentre) (ALERTS{alertname="DynamoNodesDisagree",alertstate="firing"})', eval_time: 50m, exp_samples: [{labels: '{datacentre="us"}', value: 1}]}

  - name: nodes of a cluster without datacentres that disagree
    interval: 1m
    input_series:
      - {series: 'dynamo_layout_version{instance="n1"}', values: "5x30"}
      - {series: 'dynamo_layout_version{instance="n2"}', values: "5x10 6x20"}
      - {series: 'dynamo_datacentre_info{instance="n1"}', values: "1x30"}
      - {series: 'dynamo_datacentre_info{instance="n2"}', values: "1x30"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoNodesDisagree"})', eval_time: 10m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoNodesDisagree",alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: "{}", value: 1}]}

  - name: a certificate that expires in 14 days, one that expires later, and a node without TLS
    interval: 1m
    input_series:
      - {series: 'dynamo_certificate_end_time_seconds{instance="n1"}', values: "1210200x40"}
      - {series: 'dynamo_certificate_end_time_seconds{instance="n2"}', values: "9999999x40"}
      - {series: 'dynamo_certificate_end_time_seconds{instance="n3"}', values: "0x40"}
      - {series: 'dynamo_certificate_files_unusable{instance="n1"}', values: "0x40"}
      - {series: 'dynamo_certificate_files_unusable{instance="n2"}', values: "0x10 1x30"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoCertificateFiles",alertstate="firing"})', eval_time: 12m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoCertificateFiles",alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: "{}", value: 1}]}
    alert_rule_test:
      - {alertname: DynamoCertificateEnds, eval_time: 9m, exp_alerts: []}
      - alertname: DynamoCertificateEnds
        eval_time: 17m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations:
              summary: "The certificate of n1 expires in 13d 23h 53m 0s."
              runbook_url: docs/runbook.md#dynamocertificateends

  - name: guarded keys that stay unavailable fire, and a short cut does not
    interval: 1m
    input_series:
      - {series: 'dynamo_guarded_partitions_unavailable{instance="n1"}', values: "0x4 12 0x4 12x5 0x5"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoGuardedUnavailable",alertstate="firing"})', eval_time: 6m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoGuardedUnavailable",alertstate="firing"})', eval_time: 13m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoGuardedUnavailable",alertstate="firing"})', eval_time: 20m, exp_samples: []}

  - name: guarded keys that lack copies for long fire, and a short catch-up does not
    interval: 1m
    input_series:
      - {series: 'dynamo_guarded_copies_lacking{instance="n1"}', values: "0x9 500x19 0x9 7x60 0x20"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoGuardedCopiesLacking",alertstate="firing"})', eval_time: 29m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoGuardedCopiesLacking",alertstate="firing"})', eval_time: 80m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoGuardedCopiesLacking",alertstate="firing"})', eval_time: 120m, exp_samples: []}

  - name: guarded keys that move for hours count as a stuck layout change
    interval: 1m
    input_series:
      - {series: 'dynamo_layouts_live{instance="n1"}', values: "1x130"}
      - {series: 'dynamo_guarded_changing{instance="n1"}', values: "1x130"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoLayoutStuck",alertstate="firing"})', eval_time: 1h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoLayoutStuck",alertstate="firing"})', eval_time: 125m, exp_samples: [{labels: "{}", value: 1}]}

  - name: a move of many hours fires only when it stands still
    interval: 1m
    input_series:
      - {series: 'dynamo_layouts_live{job="dynamo",instance="n1"}', values: "2x460"}
      - {series: 'dynamo_transfer_partitions_pending{job="dynamo",instance="n4"}', values: "768-1x300 468x160"}
      - {series: 'dynamo_leftover_partitions{job="dynamo",instance="n1"}', values: "768-1x300 468x160"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"DynamoLayoutStuck|DynamoLeftovers",alertstate="firing"})', eval_time: 5h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"DynamoLayoutStuck|DynamoLeftovers",alertstate="firing"})', eval_time: 455m, exp_samples: [{labels: "{}", value: 2}]}

  - name: a long refill fires, and a short one does not
    interval: 1m
    input_series:
      - {series: 'dynamo_refill_partitions_pending{instance="n1"}', values: "64 20 0x20"}
      - {series: 'dynamo_refill_partitions_pending{instance="n2"}', values: "64-2x10 0x10"}
      - {series: 'dynamo_refill_waiting{instance="n1",peer=""}', values: "0x20"}
      - {series: 'dynamo_refill_waiting{instance="n2",peer="n3"}', values: "1x10 stale"}
    alert_rule_test:
      - eval_time: 7m
        alertname: DynamoRefilling
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations:
              summary: "n2 has not copied 50 partitions to its empty disk yet."
              runbook_url: docs/runbook.md#dynamorefilling
      - eval_time: 7m
        alertname: DynamoRefillWaits
        exp_alerts:
          - exp_labels: {severity: critical, instance: n2, peer: n3}
            exp_annotations:
              summary: "The refill of n2 is waiting for n3, which does not answer."
              runbook_url: docs/runbook.md#dynamorefillwaits
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"DynamoRefill.*"})', eval_time: 15m, exp_samples: []}

  - name: lost voters fire until the loss is accepted
    interval: 1m
    input_series:
      - {series: 'dynamo_voters_lost{instance="n1"}', values: "0x4 1x9 0x9"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoVotersLost",alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoVotersLost"})', eval_time: 20m, exp_samples: []}

  - name: kept tables fire until they are salvaged
    interval: 1m
    input_series:
      - {series: 'dynamo_salvage_needed{instance="n1"}', values: "0x4 1x9 0x9"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoSalvageNeeded",alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: "{}", value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoSalvageNeeded"})', eval_time: 20m, exp_samples: []}

  - name: incomplete partitions fire, also if they were copied before the first scrape
    interval: 1m
    input_series:
      - {series: 'dynamo_incomplete_partitions_total{instance="n1"}', values: "64x90"}
      - {series: 'dynamo_incomplete_partitions_total{instance="n2"}', values: "0x90"}
      - {series: 'dynamo_process_start_time_seconds{instance="n1"}', values: "1x90"}
    promql_expr_test:
      - {expr: 'count by (instance) (ALERTS{alertname="DynamoPartitionsIncomplete"})', eval_time: 2m, exp_samples: [{labels: '{instance="n1"}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoPartitionsIncomplete"})', eval_time: 80m, exp_samples: []}

  - name: a single refused command of Redis fires for an hour, although its series begins with it
    interval: 1m
    input_series:
      - {series: 'dynamo_redis_refused_total{instance="n1",command="FLUSHDB",reason="flush",helps="database"}', values: "_x70 1x90 2x10"}
      - {series: 'dynamo_redis_refused_total{instance="n2",command="other",reason="no_command",helps="nothing"}', values: "0x170"}
      - {series: 'dynamo_redis_refused_total{instance="n2",command="LATENCY",reason="inspection",helps="nothing"}', values: "_x30 1+1x140"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DynamoRedisRefused"})', eval_time: 60m, exp_samples: []}
      - {expr: 'count by (command) (ALERTS{alertname="DynamoRedisRefused"})', eval_time: 72m, exp_samples: [{labels: '{command="FLUSHDB"}', value: 1}]}
      - {expr: 'count(ALERTS{alertname="DynamoRedisRefused"})', eval_time: 140m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="DynamoRedisRefused"})', eval_time: 165m, exp_samples: [{labels: "{}", value: 1}]}

  - name: the alert for a cache has the number that users know
    interval: 1m
    input_series:
      - {series: 'dynamo_cache_obstacle{instance="n1",database="16",reason="no_majority"}', values: "1x9"}
      - {series: 'dynamo_cache_obstacle{instance="n1",database="2",reason="no_majority"}', values: "1x9"}
    alert_rule_test:
      - alertname: DynamoCacheCannotEvict
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, database: "16", reason: no_majority}
            exp_annotations:
              summary: "Database 0 at n1 cannot keep its cache limit: no_majority."
              runbook_url: docs/runbook.md#dynamocachecannotevict
          - exp_labels: {severity: warning, instance: n1, database: "2", reason: no_majority}
            exp_annotations:
              summary: "Database 2 at n1 cannot keep its cache limit: no_majority."
              runbook_url: docs/runbook.md#dynamocachecannotevict

  - name: a cache that cannot evict causes an alert with the reason, unless that ends soon
    interval: 1m
    input_series:
      - {series: 'dynamo_cache_obstacle{instance="n1",database="2",reason="catching_up"}', values: "1 1 0x20"}
      - {series: 'dynamo_cache_obstacle{instance="n1",database="2",reason="no_majority"}', values: "0x4 1x9 0x7"}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 3m, exp_samples: []}
      - expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="DynamoCacheCannotEvict",reason="no_majority"}', value: 1}]
      - {expr: 'count(ALERTS)', eval_time: 18m, exp_samples: []}
