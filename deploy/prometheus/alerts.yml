# Alert rules for a cluster whose nodes Prometheus scrapes under the job "dynamo":
#
#   scrape_configs:
#     - job_name: dynamo
#       static_configs: [{targets: ["n1:7171", "n2:7171", "n3:7171"]}]
#   rule_files: [alerts.yml]
#
# If the job has scrape_native_histograms, it also needs always_scrape_classic_histograms,
# because these rules and the dashboard use the classic buckets.
#
# A rule that fires after a single event has two parts. increase() only sees what is
# counted between two scrapes. The second part fires if a counter is not 0 in the first
# scrape of a process, for example because the node found damage while it started.
#
# docs/runbook.md says for each alert what it means and what to do.
groups:
  - name: dynamo
    rules:
      - alert: DynamoNodeDown
        expr: >-
          up{job="dynamo"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          runbook_url: docs/runbook.md#dynamonodedown
      - alert: DynamoNotServing
        expr: >-
          dynamo_serving == 0 unless dynamo_datacentre_leaving == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is running, but is not serving clients."
          runbook_url: docs/runbook.md#dynamonotserving
      - alert: DynamoIsolated
        expr: >-
          dynamo_isolated == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach any other member."
          runbook_url: docs/runbook.md#dynamoisolated
      - alert: DynamoMembersDead
        expr: >-
          max(dynamo_cluster_members{status="dead"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A node considers {{ $value }} members dead."
          runbook_url: docs/runbook.md#dynamomembersdead
      - alert: DynamoDatacentreCutOff
        expr: >-
          sum by (target) (dynamo_hints_pending{target=~"datacentre .+"} and on (job, instance) dynamo_cluster_members{status="dead"} > 0) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} keys have writes that {{ $labels.target }} has missed, and it cannot be reached."
          runbook_url: docs/runbook.md#dynamodatacentrecutoff
      - alert: DynamoReplicationLag
        expr: >-
          min by (job, from, to) (dynamo_replication_lag_seconds) > 900
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.to }} may lack writes that {{ $labels.from }} acknowledged more than 15 minutes ago."
          runbook_url: docs/runbook.md#dynamoreplicationlag
      - alert: DynamoNodesDisagree
        expr: >-
          max by (datacentre) (dynamo_layout_version * on (job, instance) group_left (datacentre) dynamo_datacentre_info) != min by (datacentre) ((dynamo_layout_version > 0) * on (job, instance) group_left (datacentre) dynamo_datacentre_info)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Nodes have different layouts."
          runbook_url: docs/runbook.md#dynamonodesdisagree
      - alert: DynamoUnderReplicated
        expr: >-
          dynamo_under_replicated == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows fewer than N nodes."
          runbook_url: docs/runbook.md#dynamounderreplicated
      - alert: DynamoRefilling
        expr: >-
          dynamo_refill_partitions_pending > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not copied {{ $value }} partitions to its empty disk yet."
          runbook_url: docs/runbook.md#dynamorefilling
      - alert: DynamoRefillWaits
        expr: >-
          dynamo_refill_waiting == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The refill of {{ $labels.instance }} is waiting for {{ $labels.peer }}, which does not answer."
          runbook_url: docs/runbook.md#dynamorefillwaits
      - alert: DynamoVotersLost
        expr: >-
          dynamo_voters_lost == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "All voters that {{ $labels.instance }} knows have lost their disks."
          runbook_url: docs/runbook.md#dynamovoterslost
      - alert: DynamoPartitionsIncomplete
        expr: >-
          increase(dynamo_incomplete_partitions_total[1h]) > 0
          or dynamo_incomplete_partitions_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 1h
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "Data may be lost: {{ $labels.instance }} has copied partitions from too few filled owners."
          runbook_url: docs/runbook.md#dynamopartitionsincomplete
      - alert: DynamoSalvageNeeded
        expr: >-
          dynamo_salvage_needed == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} keeps damaged tables with data that it could not copy again."
          runbook_url: docs/runbook.md#dynamosalvageneeded
      - alert: DynamoGuardedUnavailable
        expr: >-
          dynamo_guarded_partitions_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is refusing the guarded keys of {{ $value }} partitions."
          runbook_url: docs/runbook.md#dynamoguardedunavailable
      - alert: DynamoRequestsFail
        expr: >-
          sum(rate(dynamo_requests_total{status=~"quorum|timeout|overloaded|storage_full|not_ready|stopped|stale|no_majority"}[5m])) / sum(rate(dynamo_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests are failing."
          runbook_url: docs/runbook.md#dynamorequestsfail
      - alert: DynamoReducedQuorums
        expr: >-
          sum by (op) (increase(dynamo_reduced_quorums_total[5m])) > 0
          or sum by (op) (dynamo_reduced_quorums_total unless ignoring (op) dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 5m) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "Some {{ $labels.op }}s succeeded on fewer replicas than required."
          runbook_url: docs/runbook.md#dynamoreducedquorums
      - alert: DynamoQuorumsExpire
        expr: >-
          sum by (type) (rate(dynamo_quorum_total{result="expired"}[5m])) / sum by (type) (rate(dynamo_quorum_total[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.type }} quorums are timing out."
          runbook_url: docs/runbook.md#dynamoquorumsexpire
      - alert: DynamoRequestsSlow
        expr: >-
          histogram_quantile(0.99, sum by (op, le) (rate(dynamo_request_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of {{ $labels.op }} is {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook.md#dynamorequestsslow
      - alert: DynamoOverloaded
        expr: >-
          sum by (instance) (rate(dynamo_requests_total{status="overloaded"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is refusing requests because of overload."
          runbook_url: docs/runbook.md#dynamooverloaded
      - alert: DynamoConnectionsNearLimit
        expr: >-
          dynamo_client_connections / (dynamo_client_connections_limit > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its client connection limit."
          runbook_url: docs/runbook.md#dynamoconnectionsnearlimit
      - alert: DynamoClientsGrowKeys
        expr: >-
          sum by (limit) (increase(dynamo_limits_hit_total{limit=~"siblings|set_bytes|clock_entries"}[15m])) > 0
          or sum by (limit) (dynamo_limits_hit_total{limit=~"siblings|set_bytes|clock_entries"} unless ignoring (limit) dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 15m) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "Writes are refused: a key has reached its limit of {{ $labels.limit }}."
          runbook_url: docs/runbook.md#dynamoclientsgrowkeys
      - alert: DynamoReadsDiverge
        expr: >-
          sum(rate(dynamo_divergent_versions_total[15m])) / sum(rate(dynamo_requests_total{op="get",status="ok"}[15m])) > 0.1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of gets find siblings."
          runbook_url: docs/runbook.md#dynamoreadsdiverge
      - alert: DynamoHintsWait
        expr: >-
          sum by (target) (dynamo_hints_pending) > 0 and sum by (target) (delta(dynamo_hints_pending[1h])) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} keys have hints for {{ $labels.target }}, and the number is not falling."
          runbook_url: docs/runbook.md#dynamohintswait
      - alert: DynamoHintsFill
        expr: >-
          dynamo_hints_bytes / dynamo_hints_limit_bytes > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its hint storage."
          runbook_url: docs/runbook.md#dynamohintsfill
      - alert: DynamoHintsRefused
        expr: >-
          increase(dynamo_hints_refused_total[5m]) > 0
          or dynamo_hints_refused_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 5m
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no space for hints."
          runbook_url: docs/runbook.md#dynamohintsrefused
      - alert: DynamoAntiEntropyStuck
        expr: >-
          dynamo_antientropy_pairs_compared < dynamo_antientropy_pairs
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not compared all its partitions with the other owners for hours."
          runbook_url: docs/runbook.md#dynamoantientropystuck
      - alert: DynamoSyncsBreakOff
        expr: >-
          rate(dynamo_antientropy_syncs_failed_total[15m]) / rate(dynamo_antientropy_syncs_total[15m]) > 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Most anti-entropy exchanges on {{ $labels.instance }} are failing."
          runbook_url: docs/runbook.md#dynamosyncsbreakoff
      - alert: DynamoHashTreesWrong
        expr: >-
          increase(dynamo_hash_trees_total{source="wrong"}[1h]) > 0
          or dynamo_hash_trees_total{source="wrong"} > 0 unless ignoring (source) dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 1h
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found a hash tree that does not match its data."
          runbook_url: docs/runbook.md#dynamohashtreeswrong
      - alert: DynamoReadRepairsFail
        expr: >-
          rate(dynamo_read_repairs_failed_total[15m]) / rate(dynamo_read_repairs_total[15m]) > 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Most read repairs on {{ $labels.instance }} are failing."
          runbook_url: docs/runbook.md#dynamoreadrepairsfail
      - alert: DynamoLostData
        expr: >-
          increase(dynamo_lost_data_total[1h]) > 0
          or dynamo_lost_data_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 1h
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has lost acknowledged data."
          runbook_url: docs/runbook.md#dynamolostdata
      - alert: DynamoConflicts
        expr: >-
          increase(dynamo_conflicts_total[1h]) > 0
          or dynamo_conflicts_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 1h
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found two different values with the same dot."
          runbook_url: docs/runbook.md#dynamoconflicts
      - alert: DynamoRemovalOverdue
        expr: >-
          max by (job, peer) (dynamo_forgetting_overdue_seconds) > 3600
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "The removal of deleted and expired keys is overdue by {{ $value | humanizeDuration }}{{ with $labels.peer }}, and waits for {{ . }}{{ end }}."
          runbook_url: docs/runbook.md#dynamoremovaloverdue
      - alert: DynamoForgettingBlocked
        expr: >-
          dynamo_forgetting_blocked == 1 unless on (job) dynamo_forgetting_overdue_seconds > 3600
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot remove the tombstones of deleted keys, because a member does not answer."
          runbook_url: docs/runbook.md#dynamoforgettingblocked
      - alert: DynamoGuardedCopiesLacking
        expr: >-
          dynamo_guarded_copies_lacking > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Guarded keys lack {{ $value }} copies, and their owners are not catching up."
          runbook_url: docs/runbook.md#dynamoguardedcopieslacking
      - alert: DynamoLayoutStuck
        expr: >-
          (dynamo_layouts_live > 1 or dynamo_guarded_changing == 1)
          unless on (job) delta(dynamo_transfer_partitions_pending[30m]) < 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "A layout change has made no progress for hours."
          runbook_url: docs/runbook.md#dynamolayoutstuck
      - alert: DynamoLeftovers
        expr: >-
          dynamo_leftover_partitions > 0 unless delta(dynamo_leftover_partitions[30m]) < 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has had unowned keys in {{ $value }} partitions for hours."
          runbook_url: docs/runbook.md#dynamoleftovers
      - alert: DynamoPlansFail
        expr: >-
          increase(dynamo_layout_plans_total{result="failed"}[1h]) > 0
          or dynamo_layout_plans_total{result="failed"} > 0 unless ignoring (result) dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 1h
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not plan a layout."
          runbook_url: docs/runbook.md#dynamoplansfail
      - alert: DynamoForeignCluster
        expr: >-
          increase(dynamo_gossip_dropped_total{reason="foreign"}[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A node of another cluster is sending messages to {{ $labels.instance }}."
          runbook_url: docs/runbook.md#dynamoforeigncluster
      - alert: DynamoIDTaken
        expr: >-
          increase(dynamo_gossip_dropped_total{reason="taken"}[15m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A second process is using the ID of a live node."
          runbook_url: docs/runbook.md#dynamoidtaken
      - alert: DynamoMessagesInvalid
        expr: >-
          increase(dynamo_transport_dropped_total{reason="invalid"}[15m]) > 0
          or dynamo_transport_dropped_total{reason="invalid"} > 0 unless ignoring (reason) dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 15m
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is receiving malformed messages."
          runbook_url: docs/runbook.md#dynamomessagesinvalid
      - alert: DynamoSyncsSlow
        expr: >-
          histogram_quantile(0.99, sum by (instance, le) (rate(dynamo_storage_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook.md#dynamosyncsslow
      - alert: DynamoStorageStalls
        expr: >-
          sum by (instance) (rate(dynamo_storage_stalled_seconds_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Commits on {{ $labels.instance }} wait for the storage engine {{ $value | humanizePercentage }} of the time."
          runbook_url: docs/runbook.md#dynamostoragestalls
      - alert: DynamoDiskHangs
        expr: >-
          dynamo_storage_disk_hangs == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is hung. The node is not serving."
          runbook_url: docs/runbook.md#dynamodiskhangs
      - alert: DynamoStorageFull
        expr: >-
          dynamo_storage_room_state{state="full"} == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "The storage of {{ $labels.instance }} is full. It refuses writes except deletes."
          runbook_url: docs/runbook.md#dynamostoragefull
      - alert: DynamoCacheCannotEvict
        expr: >-
          dynamo_cache_obstacle == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          # The label has 16 for database 0.
          summary: >-
            Database {{ if eq $labels.database "16" }}0{{ else }}{{ $labels.database }}{{ end }} at {{ $labels.instance }}
            cannot keep its cache limit: {{ $labels.reason }}.
          runbook_url: docs/runbook.md#dynamocachecannotevict
      - alert: DynamoStorageLow
        expr: >-
          dynamo_storage_room_state{state="low"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The storage of {{ $labels.instance }} has little free space left."
          runbook_url: docs/runbook.md#dynamostoragelow
      - alert: DynamoStorageDamaged
        expr: >-
          increase(dynamo_storage_damaged_records_total[15m]) > 0
          or increase(dynamo_storage_scrub_damage_total[15m]) > 0
          or dynamo_storage_damaged_records_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 15m
          or dynamo_storage_scrub_damage_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 15m
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found {{ $value }} damaged locations on its disk."
          runbook_url: docs/runbook.md#dynamostoragedamaged
      - alert: DynamoStandstills
        expr: >-
          increase(dynamo_stalls_total[15m]) > 3
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stalled for several seconds, {{ $value }} times."
          runbook_url: docs/runbook.md#dynamostandstills
      - alert: DynamoClockOff
        expr: >-
          abs(dynamo_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from those of other nodes."
          runbook_url: docs/runbook.md#dynamoclockoff
      - alert: DynamoBreakerOpen
        expr: >-
          max by (peer) (max_over_time(dynamo_circuit_breaker_state{state="open"}[2m])) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not answer calls, so a node has stopped calling it."
          runbook_url: docs/runbook.md#dynamobreakeropen
      - alert: DynamoBackgroundThrottled
        expr: >-
          dynamo_background_throttled == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Background work on {{ $labels.instance }} has been slow for an hour, because requests are slow."
          runbook_url: docs/runbook.md#dynamobackgroundthrottled
      - alert: DynamoWorkExpires
        expr: >-
          rate(dynamo_expired_total{what="message"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dropping {{ $value }} messages per second because their deadline has passed."
          runbook_url: docs/runbook.md#dynamoworkexpires
      - alert: DynamoLogDropped
        expr: >-
          increase(dynamo_log_dropped_total[15m]) > 0
          or dynamo_log_dropped_total > 0 unless dynamo_process_start_time_seconds == dynamo_process_start_time_seconds offset 15m
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped log lines."
          runbook_url: docs/runbook.md#dynamologdropped
      - alert: DynamoCertificateEnds
        expr: >-
          dynamo_certificate_end_time_seconds - time() < 14 * 86400 and dynamo_certificate_end_time_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook.md#dynamocertificateends
      - alert: DynamoClientCertificateEnds
        expr: >-
          min by (job) (dynamo_client_certificate_end_time_seconds > 0) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A client certificate expires in {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook.md#dynamoclientcertificateends
      - alert: DynamoCertificateFiles
        expr: >-
          dynamo_certificate_files_unusable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed certificate files, and keeps its current certificate."
          runbook_url: docs/runbook.md#dynamocertificatefiles
      - alert: DynamoUsersFile
        expr: >-
          dynamo_users_file_unusable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its users file, so removed users keep their access."
          runbook_url: docs/runbook.md#dynamousersfile
      - alert: DynamoRedisRefused
        expr: >-
          count by (job, command, reason, helps) (increase(dynamo_redis_refused_total{reason!="inspection"}[1h]) > 0
          or dynamo_redis_refused_total{reason!="inspection"} > 0 unless dynamo_redis_refused_total == dynamo_redis_refused_total offset 1h)
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "The Redis command {{ $labels.command }} is refused ({{ $labels.reason }}). Remedy: {{ $labels.helps }}."
          runbook_url: docs/runbook.md#dynamoredisrefused
