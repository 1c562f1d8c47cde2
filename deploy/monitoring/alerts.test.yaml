# Unit tests of alerts.yaml, for `promtool test rules`. Each series has one value a minute.
rule_files: [alerts.yaml]
tests:
  - name: a node stays down, while another only restarts
    interval: 1m
    input_series:
      - {series: 'up{job="hyroute", instance="a"}', values: 1 0x10}
      - {series: 'up{job="hyroute", instance="b"}', values: 1 0 1x10}
      - {series: 'up{job="other", instance="c"}', values: 0x10}
    alert_rule_test:
      - {alertname: HyrouteNodeDown, eval_time: 2m}
      - alertname: HyrouteNodeDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: a}
            exp_annotations:
              summary: a is down, or has not finished its start
              description: Read its log. Stop no other member until it is back.
      - {alertname: HyrouteNotScraped, eval_time: 10m}

  - name: all targets have gone
    interval: 1m
    input_series:
      - {series: 'up{job="hyroute", instance="a"}', values: 1 stale}
    alert_rule_test:
      - {alertname: HyrouteNotScraped, eval_time: 4m}
      - alertname: HyrouteNotScraped
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus knows of no hyroute node
              description: All nodes have gone, or no job has "hyroute" in its name.

  - name: a node stays unready
    interval: 1m
    input_series:
      - {series: 'hyroute_ready{job="hyroute", instance="a"}', values: 1 0x10}
      - {series: 'hyroute_ready{job="hyroute", instance="b"}', values: 1 0 1x10}
    alert_rule_test:
      - {alertname: HyrouteNodeNotReady, eval_time: 5m}
      - alertname: HyrouteNodeNotReady
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a is not ready
              description: Its /readyz gives the cause. Stop no other member until it is ready.

  - name: the queues stop on all nodes, and not only on one
    interval: 1m
    input_series:
      - {series: 'hyroute_queues_available{job="hyroute", instance="a"}', values: 0x10}
      - {series: 'hyroute_queues_available{job="hyroute", instance="b"}', values: 1x4 0x5}
    alert_rule_test:
      - {alertname: HyrouteQueuesUnavailable, eval_time: 4m}
      - alertname: HyrouteQueuesUnavailable
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute}
            exp_annotations:
              summary: No node of hyroute runs the queues, topics and logs
              description: Two members may be down, or the stored data does not open. Read the nodes' logs.

  - name: a link stays broken
    interval: 1m
    input_series:
      - {series: 'hyroute_cluster_unreachable_members{job="hyroute", instance="a"}', values: 0 1x10}
      - {series: 'hyroute_cluster_unreachable_members{job="hyroute", instance="b"}', values: 0 1 0x10}
    alert_rule_test:
      - {alertname: HyrouteMemberUnreachable, eval_time: 2m}
      - alertname: HyrouteMemberUnreachable
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a cannot reach 1 of the other members
              description: If all members run, a link between them is broken. Check the network and the cluster port.

  - name: a member stays out of service
    interval: 1m
    input_series:
      - {series: 'hyroute_cluster_in_service{job="hyroute", instance="a"}', values: 1 0x10}
      - {series: 'hyroute_cluster_in_service{job="hyroute", instance="b"}', values: 1 0 1x10}
    alert_rule_test:
      - {alertname: HyrouteMemberOutOfService, eval_time: 1m}
      - alertname: HyrouteMemberOutOfService
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a sends its clients to the other members
              description: It is cut off, or stands aside for a broken link or a wrong clock. See its /readyz.

  - name: a clock stays wrong
    interval: 1m
    input_series:
      - {series: 'hyroute_cluster_clock_skew_seconds{job="hyroute", instance="a"}', values: 0 -7200x10}
      - {series: 'hyroute_cluster_clock_skew_seconds{job="hyroute", instance="b"}', values: 0 7200 0x10}
      - {series: 'hyroute_cluster_clock_skew_seconds{job="hyroute", instance="c"}', values: 2x11}
    alert_rule_test:
      - {alertname: HyrouteClockSkew, eval_time: 1m}
      - alertname: HyrouteClockSkew
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: The clock of a differs from the other members' by 7200 s
              description: Check NTP on all members. A member stands aside if it is over 10 s from both others.

  - name: a copy stays incomplete
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_copy_complete{job="hyroute", instance="a"}', values: 1 0x10}
      - {series: 'hyroute_storage_copy_complete{job="hyroute", instance="b"}', values: 1 0 1x10}
    alert_rule_test:
      - {alertname: HyrouteCopyIncomplete, eval_time: 5m}
      - alertname: HyrouteCopyIncomplete
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: a}
            exp_annotations:
              summary: a has an incomplete copy of the data
              description: A member fetches it from the others, so stop none. A single node's log names what is lost.

  - name: damage is reported at once
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_damaged_files{job="hyroute", instance="a"}', values: 0 0 2}
      - {series: 'hyroute_storage_damaged_files{job="hyroute", instance="b"}', values: 0x2}
    alert_rule_test:
      - {alertname: HyrouteDataDamaged, eval_time: 1m}
      - alertname: HyrouteDataDamaged
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: a}
            exp_annotations:
              summary: a has damaged files
              description: Its log names them. Check the disk, and see "Damaged data" in docs/durability.md.

  - name: a repair is reported for an hour, also at a start that follows another repair
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_repairs_total{job="hyroute", instance="a"}', values: 0x69 1x140}
      - {series: 'process_start_time_seconds{job="hyroute", instance="a"}', values: 0x149 9000x60}
    alert_rule_test:
      - {alertname: HyrouteDataRepaired, eval_time: 69m}
      - alertname: HyrouteDataRepaired
        eval_time: 71m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a has repaired its data in the last hour
              description: Its log names the files. Damage that returns means a failing disk.
      - {alertname: HyrouteDataRepaired, eval_time: 140m}
      - alertname: HyrouteDataRepaired
        eval_time: 151m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a has repaired its data in the last hour
              description: Its log names the files. Damage that returns means a failing disk.

  - name: the check for damage stands still
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_last_check_timestamp_seconds{job="hyroute", instance="a"}', values: 0x30}
      - {series: 'hyroute_storage_last_check_timestamp_seconds{job="hyroute", instance="b"}', values: 0+60x30}
    alert_rule_test:
      - {alertname: HyrouteDamageCheckStopped, eval_time: 15m}
      - alertname: HyrouteDamageCheckStopped
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a no longer checks its files for damage
              description: Its disk may hang, or its clock is wrong.

  - name: a journal stalls, unlike one that is slow or waits for an election
    interval: 15s
    input_series:
      - {series: 'hyroute_journal_stalled_seconds{job="hyroute", instance="a"}', values: 0+15x8}
      - {series: 'hyroute_journal_stalled_seconds{job="hyroute", instance="b"}', values: 3x8}
      - {series: 'hyroute_journal_stalled_seconds{job="hyroute", instance="c"}', values: 0 0 0 12 27 0x3}
    alert_rule_test:
      - {alertname: HyrouteJournalStalled, eval_time: 30s}
      - alertname: HyrouteJournalStalled
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: a}
            exp_annotations:
              summary: a cannot write its journal, so it confirms no sends
              description: A disk hangs or fails, or NATS does not answer. See "A failing disk" in docs/durability.md.

  - name: a node has no memory for more clients, while another only slows a user down
    interval: 1m
    input_series:
      - series: hyroute_limit_refusals_total{job="hyroute", instance="a", limit="available memory (MiB)"}
        values: 0 0 40x20
      - series: hyroute_limit_refusals_total{job="hyroute", instance="b", limit="limits.perUser.messagesPerSecond"}
        values: 0+5x22
    alert_rule_test:
      - alertname: HyrouteNodeFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a, limit: available memory (MiB)}
            exp_annotations:
              summary: a refuses new clients at its available memory (MiB)
              description: Raise that limit, or add nodes. See "A full node" in docs/node-limits.md.
      - {alertname: HyrouteNodeFull, eval_time: 15m}

  - name: one sync fails
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_write_failures_total{job="hyroute", instance="a"}', values: 0 0 1x70}
      - {series: 'hyroute_storage_write_failures_total{job="hyroute", instance="b"}', values: 0x72}
    alert_rule_test:
      - alertname: HyrouteWriteFailed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: a failed to write or sync a file in the last hour
              description: Its log gives the cause. See "A failing disk" in docs/durability.md.
      - {alertname: HyrouteWriteFailed, eval_time: 65m}

  - name: a disk stays full
    interval: 1m
    input_series:
      - {series: 'hyroute_disk_full{job="hyroute", instance="a"}', values: 0 1x10}
      - {series: 'hyroute_disk_full{job="hyroute", instance="b"}', values: 0 1 0x10}
    alert_rule_test:
      - {alertname: HyrouteDiskFull, eval_time: 1m}
      - alertname: HyrouteDiskFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: a}
            exp_annotations:
              summary: a has no room to store messages
              description: Consume or delete data, enlarge the disk, or raise limits.disk.

  - name: much space is not freed, unlike a tolerated share or a small amount
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_reclaimable_bytes{job="hyroute", instance="a"}', values: 104857600x40}
      - {series: 'hyroute_room_log_offloaded_bytes{job="hyroute", instance="a"}', values: 104857600x40}
      - {series: 'hyroute_storage_reclaimable_bytes{job="hyroute-large", instance="b"}', values: 104857600x40}
      - {series: 'hyroute_room_log_offloaded_bytes{job="hyroute-large", instance="b"}', values: 1048576000x40}
      - {series: 'hyroute_storage_reclaimable_bytes{job="hyroute-small", instance="c"}', values: 8388608x40}
      - {series: 'hyroute_room_log_offloaded_bytes{job="hyroute-small", instance="c"}', values: 0x40}
    alert_rule_test:
      - {alertname: HyrouteSpaceNotFreed, eval_time: 29m}
      - alertname: HyrouteSpaceNotFreed
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a}
            exp_annotations:
              summary: Deleted logs of hyroute still take 100MiB
              description: Read the queue owner's log, and see "Disk space" in docs/durability.md.

  - name: two releases stay side by side, until the upgrade is finished
    interval: 1m
    input_series:
      - {series: 'hyroute_storage_format_info{job="hyroute", instance="a", release="0.6.0"}', values: 1x80}
      - {series: 'hyroute_storage_format_info{job="hyroute", instance="b", release="0.5.0"}', values: 1x69 stale}
      - {series: 'hyroute_storage_format_info{job="hyroute", instance="b", release="0.6.0"}', values: _x70 1x10}
    alert_rule_test:
      - {alertname: HyrouteMixedReleases, eval_time: 59m}
      - alertname: HyrouteMixedReleases
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute}
            exp_annotations:
              summary: The nodes of hyroute run different releases
              description: Finish the upgrade, before you upgrade the clients.
      - {alertname: HyrouteMixedReleases, eval_time: 72m}

  - name: one certificate enters its last week and is renewed, while another expires
    interval: 1m
    input_series:
      - series: 'hyroute_certificate_expiry_timestamp_seconds{job="hyroute", instance="a", use="tls"}'
        values: 605400x39 7776000x20 # 7 days and 10 minutes, then 90 days
      - series: 'hyroute_certificate_expiry_timestamp_seconds{job="hyroute", instance="b", use="nats"}'
        values: 600x60
    alert_rule_test:
      - {alertname: HyrouteCertificateExpiring, eval_time: 24m}
      - alertname: HyrouteCertificateExpiring
        eval_time: 27m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a, use: tls}
            exp_annotations:
              summary: The tls certificate of a expires in less than 7 days
              description: Renew it. If the files are new, the node's log says why it keeps the old certificate.
      - {alertname: HyrouteCertificateExpiring, eval_time: 41m}
      - {alertname: HyrouteCertificateExpired, eval_time: 9m}
      - alertname: HyrouteCertificateExpired
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: hyroute, instance: b, use: nats}
            exp_annotations:
              summary: The nats certificate of b has expired
              description: New connections fail. Renew it, or remove an expired intermediate from its chain.

  - name: a TURN server runs out of ports, while it refuses wrong credentials all the time
    interval: 1m
    input_series:
      - {series: 'hyroute_turn_refusals_total{job="hyroute", instance="a", reason="ports"}', values: 0x5 3x20}
      - {series: 'hyroute_turn_refusals_total{job="hyroute", instance="a", reason="credentials"}', values: 0+1x25}
    alert_rule_test:
      - {alertname: HyrouteTURNFull, eval_time: 5m}
      - alertname: HyrouteTURNFull
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: hyroute, instance: a, reason: ports}
            exp_annotations:
              summary: The TURN server of a has run out of ports
              description: Clients that need TURN stay on the relay. Widen --turn-ports, or raise the open-file limit.
      - {alertname: HyrouteTURNFull, eval_time: 20m}
