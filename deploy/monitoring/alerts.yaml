# Alert rules for Prometheus. Give each cluster, or single node, a job of its own with "hyroute" in its name.
# The waits outlast a restart, an election and a failover. docs/monitoring.md explains the metrics.
groups:
  - name: hyroute-service
    rules:
      - alert: HyrouteNodeDown
        expr: up{job=~".*hyroute.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down, or has not finished its start"
          description: Read its log. Stop no other member until it is back.
      - alert: HyrouteNotScraped
        expr: absent(up{job=~".*hyroute.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus knows of no hyroute node
          description: All nodes have gone, or no job has "hyroute" in its name.
      - alert: HyrouteNodeNotReady
        expr: hyroute_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: Its /readyz gives the cause. Stop no other member until it is ready.
      - alert: HyrouteQueuesUnavailable
        expr: max by (job) (hyroute_queues_available) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} runs the queues, topics and logs
          description: Two members may be down, or the stored data does not open. Read the nodes' logs.
      - alert: HyrouteNodeFull
        expr: >-
          increase(hyroute_limit_refusals_total{limit=~"available memory.*|open-file limit|limits.connections"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses new clients at its {{ $labels.limit }}"
          description: Raise that limit, or add nodes. See "A full node" in docs/node-limits.md.
      - alert: HyrouteTURNFull
        expr: increase(hyroute_turn_refusals_total{reason=~"ports|open-files"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The TURN server of {{ $labels.instance }} has run out of {{ $labels.reason }}"
          description: Clients that need TURN stay on the relay. Widen --turn-ports, or raise the open-file limit.
      - alert: HyrouteMemberUnreachable
        expr: hyroute_cluster_unreachable_members > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of the other members"
          description: If all members run, a link between them is broken. Check the network and the cluster port.
      - alert: HyrouteMemberOutOfService
        expr: hyroute_cluster_in_service == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sends its clients to the other members"
          description: It is cut off, or stands aside for a broken link or a wrong clock. See its /readyz.
      - alert: HyrouteClockSkew
        expr: abs(hyroute_cluster_clock_skew_seconds) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the other members' by {{ $value }} s
          description: Check NTP on all members. A member stands aside if it is over 10 s from both others.
      - alert: HyrouteCertificateExpiring
        expr: 0 < hyroute_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.use }} certificate of {{ $labels.instance }} expires in less than 7 days
          description: Renew it. If the files are new, the node's log says why it keeps the old certificate.
      - alert: HyrouteCertificateExpired
        expr: hyroute_certificate_expiry_timestamp_seconds <= time()
        labels: {severity: critical}
        annotations:
          summary: The {{ $labels.use }} certificate of {{ $labels.instance }} has expired
          description: New connections fail. Renew it, or remove an expired intermediate from its chain.

  - name: hyroute-storage
    rules:
      - alert: HyrouteCopyIncomplete
        expr: hyroute_storage_copy_complete == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has an incomplete copy of the data"
          description: A member fetches it from the others, so stop none. A single node's log names what is lost.
      - alert: HyrouteDataDamaged
        expr: hyroute_storage_damaged_files > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged files"
          description: Its log names them. Check the disk, and see "Damaged data" in docs/durability.md.
      # A repair can be over between two scrapes. One at the start shows no increase if the last run had as many.
      - alert: HyrouteDataRepaired
        expr: >-
          increase(hyroute_storage_repairs_total[1h]) > 0
          or (hyroute_storage_repairs_total > 0 and time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired its data in the last hour"
          description: Its log names the files. Damage that returns means a failing disk.
      - alert: HyrouteDamageCheckStopped
        expr: time() - hyroute_storage_last_check_timestamp_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} no longer checks its files for damage"
          description: Its disk may hang, or its clock is wrong.
      - alert: HyrouteJournalStalled
        expr: hyroute_journal_stalled_seconds > 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its journal, so it confirms no sends"
          description: A disk hangs or fails, or NATS does not answer. See "A failing disk" in docs/durability.md.
      - alert: HyrouteWriteFailed
        expr: increase(hyroute_storage_write_failures_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to write or sync a file in the last hour"
          description: Its log gives the cause. See "A failing disk" in docs/durability.md.
      - alert: HyrouteDiskFull
        expr: hyroute_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no room to store messages"
          description: Consume or delete data, enlarge the disk, or raise limits.disk.
      # A node with enough room keeps up to 8 MiB or an eighth of its closed logs, whichever is more.
      - alert: HyrouteSpaceNotFreed
        expr: >-
          hyroute_storage_reclaimable_bytes > 32 * 1024 * 1024
          and hyroute_storage_reclaimable_bytes > hyroute_room_log_offloaded_bytes / 4
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Deleted logs of {{ $labels.job }} still take {{ $value | humanize1024 }}B
          description: Read the queue owner's log, and see "Disk space" in docs/durability.md.

  - name: hyroute-releases
    rules:
      - alert: HyrouteMixedReleases
        expr: count by (job) (group by (job, release) (hyroute_storage_format_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The nodes of {{ $labels.job }} run different releases
          description: Finish the upgrade, before you upgrade the clients.
