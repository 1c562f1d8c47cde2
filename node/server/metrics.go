package server

import (
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/internal/logbuffer"
	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	namespace = "hyroute"
	// stallLimit is how long a write to the journal may take before the metrics call the queues unavailable. The node
	// itself keeps waiting, because the disk may only be slow.
	stallLimit = 30 * time.Second
)

// A collector reads the counters of the node and the broker at each scrape. Only collectQueues puts client-chosen names
// in labels, so clients cannot create time series unless Config.QueueMetrics is set.
type collector struct{ server *Server }

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, out) }

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	describe := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(namespace+"_"+name, help, labels, nil)
	}
	counter := func(name, help string, value uint64) {
		out <- prometheus.MustNewConstMetric(describe(name, help), prometheus.CounterValue, float64(value))
	}
	gauge := func(name, help string, value int64) {
		out <- prometheus.MustNewConstMetric(describe(name, help), prometheus.GaugeValue, float64(value))
	}

	n := c.server.node.Stats()
	counter("relay_frames_total", "Session frames relayed.", n.Frames)
	counter("relay_bytes_total", "Bytes of relayed frames.", n.FrameBytes)
	counter("relay_refused_frames_total", "Session frames not relayed.", n.RefusedFrames)
	counter("json_messages_total", "JSON messages routed.", n.Messages)
	counter("slow_clients_total", "Native clients closed because they did not read.", n.SlowClients)
	gauge("registry_entries", "Registered names, including offline ones.", n.Entries)

	lostLines := logbuffer.Of(c.server.config.Logger).Dropped()
	counter("log_lines_dropped_total", "Log lines lost because their reader stalled or had gone.", lostLines)

	c.collectCertificates(out)
	c.server.listeners.collectTURN(out)

	var b broker.Stats
	var stored journal.Stats
	var stalled time.Duration
	var room rooms.Stats
	var logs roomlog.Stats
	var moves roomlog.Counters
	q := c.server.owner.current.Load()
	if q != nil {
		b = q.broker.Stats()
		room = q.native.rooms.Stats()
		logs = q.logs.Stats()
		if q.journal != nil {
			stored = q.journal.Stats()
			stalled = q.journal.Stalled()
			moves = q.logs.Counters()
		}
	}
	c.server.services.topics.addStats(&b)
	if q != nil {
		collectWebhooks(out, q)
	}
	if q != nil && c.server.config.QueueMetrics != "" {
		omitted := collectQueues(out, q, c.server.config.QueueMetrics)
		gauge("queue_metrics_omitted", "Queues and subscriptions beyond the limit of --queue-metrics.", int64(omitted))
	}
	gauge("queue_owner", "1 if this node runs the queues, topics and logs.", oneIf(q != nil))
	gauge("queues_available", "1 if this node, or one that it can reach, runs them.",
		oneIf(c.server.owner.available() && stalled < stallLimit))
	gauge("ready", "1 while /readyz succeeds.", oneIf(c.server.Ready() == nil))
	if c.server.storage != nil {
		out <- formatMetric()
		gauge("journal_bytes", "Size of the journal.", stored.LogBytes)
		gauge("journal_live_bytes", "The part of the journal that is still needed.", stored.LiveBytes)
		counter("journal_records_total", "Synced writes to the journal.", stored.Records)
		counter("journal_compactions_total", "Compactions of the journal.", stored.Compactions)
		gauge("journal_stalled_seconds", "How long the current write to the journal has been waiting.",
			int64(stalled.Seconds()))
		gauge("room_logs_offloaded", "Logs that have left the journal.", int64(logs.Offloaded))
		gauge("room_log_offloaded_bytes", "Their size on the disk.", logs.BlobBytes)
		gauge("storage_reclaimable_bytes", "Disk space that deleted logs still take.", logs.Reclaimable)
		counter("room_log_offloads_total", "Logs moved out of the journal.", moves.Offloads)
		counter("room_log_loads_total", "Offloaded logs opened.", moves.Loads)
		counter("room_log_returns_total", "Logs moved back into the journal.", moves.Returns)
		counter("room_log_offload_failures_total", "Failed attempts to offload logs or to read one.", moves.Failures)
		failed := c.server.storage.embedded != nil && c.server.storage.embedded.Failed()
		gauge("disk_full", "1 while the disk is too full for sends, or cannot be written.",
			oneIf(stored.Full || failed))
	}
	if c.server.storage != nil {
		files := c.server.storage.fileStats()
		damaged := int64(files.Damaged) + oneIf(logs.MissingParts > 0)
		gauge("storage_damaged_files", "Damaged or missing files, and those that were set aside.", damaged)
		gauge("storage_copy_complete", "1 unless this node's copy is known to lack data.",
			oneIf(c.server.storage.copyIsComplete() && logs.MissingParts == 0))
		if c.server.storage.embedded != nil {
			counter("storage_write_failures_total", "Times that a failed write or sync stopped the storage.",
				c.server.storage.embedded.Failures())
			counter("storage_repairs_total", "Files repaired, and copies fetched again.", files.Repairs)
			gauge("storage_last_check_timestamp_seconds", "When the check for damage last advanced.",
				files.LastCheck.Unix())
		}
	}
	if c.server.member != nil {
		gauge("cluster_nodes", "Nodes that this one can reach, itself included.", int64(c.server.member.Stats().Nodes))
		gauge("cluster_in_service", "1 unless this node sends its clients to the others.",
			oneIf(c.server.member.Ready() == nil))
		gauge("cluster_unreachable_members", "Nodes of the cluster that this one cannot reach.", int64(c.server.unreachable()))
		skew := describe("cluster_clock_skew_seconds", "How far this node's clock is ahead of the median of the nodes.")
		out <- prometheus.MustNewConstMetric(skew, prometheus.GaugeValue, c.server.member.Mesh().ClockSkew().Seconds())
		gauge("forwarded_connections", "Connections passed to the queue owner.", c.server.owner.gateway.forwarded.Load())
	}
	if c.server.config.Cluster != nil {
		replicas := c.server.storage.replicas.Status()
		gauge("replicas", "Streams and buckets of which this member must hold a replica.", int64(replicas.Total))
		gauge("replicas_current", "Those whose replica on this member is current.", int64(replicas.Current))
	}
	share := c.server.services.rooms.partitions().Stats()
	gauge("rooms", "Rooms that run on this node.", int64(room.Rooms+share.Rooms))
	gauge("room_members", "Members of those rooms.", int64(room.Members+share.Members))
	gauge("room_partitions", "Its share of the rooms, in 64ths.", int64(room.Partitions+share.Partitions))
	gauge("room_logs", "Rooms that have a log.", int64(logs.Logs))
	gauge("room_log_bytes", "Size of their entries and snapshots.", logs.Bytes)
	gauge("addresses", "Queue and topic addresses.", int64(b.Addresses))
	gauge("queues", "Queues, including those of subscriptions.", int64(b.Queues))
	gauge("subscriptions", "Topic filters.", int64(b.Bindings))
	gauge("consumers", "Consumers of queues and subscriptions.", int64(b.Consumers))
	gauge("messages_waiting", "Messages waiting for a consumer.", int64(b.Waiting))
	gauge("messages_unacknowledged", "Messages delivered and not yet acknowledged.", int64(b.Unacknowledged))
	gauge("messages_retained", "Retained messages.", int64(b.Retained))
	counter("messages_received_total", "Messages accepted for queues and topics.", b.Received)
	counter("messages_acknowledged_total", "Deliveries acknowledged.", b.Acknowledged)
	counter("messages_dead_lettered_total", "Messages moved to a dead-letter queue.", b.DeadLettered)

	counts := map[drops.Reason]uint64{
		drops.QueueFull: 0, drops.MemoryLimit: 0, drops.Expired: 0, drops.Undeliverable: 0,
	}
	maps.Copy(counts, c.server.services.Drops.Counts())
	dropped := describe("messages_dropped_total", "Messages dropped.", "reason")
	for reason, count := range counts {
		out <- prometheus.MustNewConstMetric(dropped, prometheus.CounterValue, float64(count), string(reason))
	}

	memory := c.server.services.Budget
	gauge("memory_limit_bytes", "The memory budget.", memory.Limit())
	counter("memory_refusals_total", "Reservations that the memory budget refused.", memory.Refusals())
	used := describe("memory_used_bytes", "Use of the memory budget.", "kind")
	for _, kind := range budget.Kinds() {
		out <- prometheus.MustNewConstMetric(used, prometheus.GaugeValue, float64(memory.UsedBy(kind)), kind.String())
	}
}

func (c collector) collectCertificates(out chan<- prometheus.Metric) {
	expiry := prometheus.NewDesc(namespace+"_certificate_expiry_timestamp_seconds",
		"The earliest expiry in the certificate chain.", []string{"use"}, nil)
	report := func(use string, pair *pemfile.KeyPair) {
		out <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, float64(pair.Expiry().Unix()), use)
	}
	if listeners := c.server.settings.Load().certificate; listeners != nil {
		report("tls", listeners.get())
	}
	if n := c.server.config.NATS; n != nil && n.Cert != "" {
		if pair, err := pemfile.ReadKeyPair(n.Cert, n.Key); err == nil { // each connection reads these files too
			report("nats", pair)
		}
	}
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}
