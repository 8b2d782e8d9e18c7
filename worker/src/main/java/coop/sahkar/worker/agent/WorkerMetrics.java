package coop.sahkar.worker.agent;

import coop.sahkar.worker.agent.config.WorkerDescriptor;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.ring.RingCounters;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.List;
import java.util.function.Supplier;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;

/**
 * A worker's Prometheus metrics. Labels are models, blocks and phases: they have low cardinality
 * and contain no caller input.
 */
final class WorkerMetrics {
    private static final double MICROS_PER_SECOND = 1e6;

    private final MetricSnapshots.Builder metrics = MetricSnapshots.builder();
    private final View view;

    /**
     * The values behind one scrape.
     *
     * @param lentBytes the RAM and GPU memory lent
     * @param storedBytes the disk space used by shards
     * @param storeLimitBytes the disk space lent
     * @param sessions the sessions currently admitted to this worker
     */
    record View(
            WorkerDescriptor self,
            long lentBytes,
            long storedBytes,
            long storeLimitBytes,
            int sessions,
            RingCounters ring,
            DiskCache.Stats diskCache,
            int unloadedSessions,
            List<ShardStatus> shards) {}

    private WorkerMetrics(View view) {
        this.view = view;
    }

    /**
     * Creates a registry that collects fresh values on every scrape.
     *
     * @param view supplies the worker's current state
     */
    static PrometheusMeterRegistry registry(Supplier<View> view) {
        PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
        registry.getPrometheusRegistry().register(() -> of(view.get()));
        return registry;
    }

    static MetricSnapshots of(View view) {
        WorkerMetrics collector = new WorkerMetrics(view);
        collector.addWorkerMetrics();
        collector.addDiskCacheMetrics();
        collector.addRingMetrics();
        collector.addShardMetrics();
        return collector.metrics.build();
    }

    private void addWorkerMetrics() {
        WorkerDescriptor self = view.self();
        metrics.metricSnapshot(
                GaugeSnapshot.builder()
                        .name("sahkar_worker")
                        .help("Always 1; the labels identify the worker")
                        .dataPoint(
                                GaugeDataPointSnapshot.builder()
                                        .labels(
                                                Labels.of(
                                                        "worker", self.workerId(),
                                                        "software", self.software(),
                                                        "library", self.library()))
                                        .value(1)
                                        .build())
                        .build());
        gauge("sahkar_worker_lent_bytes", "Memory the donor lends", view.lentBytes());
        gauge("sahkar_worker_threads", "Compute threads", self.threads());
        gauge("sahkar_store_bytes", "Disk space used by shards", view.storedBytes());
        gauge("sahkar_store_limit_bytes", "Disk space lent", view.storeLimitBytes());
        gauge("sahkar_sessions", "Sessions routed through this worker", view.sessions());
    }

    private void addDiskCacheMetrics() {
        DiskCache.Stats disk = view.diskCache();
        gauge("sahkar_disk_cache_bytes", "Disk space used by cached chats", disk.usedBytes());
        gauge(
                "sahkar_disk_cache_limit_bytes",
                "Disk space for cached chats; 0 if the disk cache is off",
                disk.limitBytes());
        gauge(
                "sahkar_disk_cache_unloaded_sessions",
                "Cached chats that wait for their shard to be loaded again",
                view.unloadedSessions());
        counter("sahkar_disk_cache_written_bytes", "KV state written to disk", disk.writtenBytes());
        counter("sahkar_disk_cache_read_bytes", "KV state read from disk", disk.readBytes());
        counter("sahkar_disk_cache_evictions", "Files deleted for lack of space", disk.evictions());
        counter(
                "sahkar_disk_cache_failures",
                "Files lost to an I/O error or damage",
                disk.failures());
    }

    private void addRingMetrics() {
        RingCounters ring = view.ring();
        counter("sahkar_ring_sent", "Messages handed to the network", ring.sent());
        counter("sahkar_ring_received", "Valid messages received", ring.received());
        counter(
                "sahkar_ring_violations",
                "Links closed because a peer violated the protocol",
                ring.violations());
        counter("sahkar_ring_refused_sessions", "Sessions rejected", ring.refusedSessions());
        counter(
                "sahkar_ring_dropped",
                "Messages dropped because their session had ended",
                ring.dropped());
        counter("sahkar_ring_broken_links", "Links that closed unexpectedly", ring.brokenLinks());
        counter(
                "sahkar_ring_refused_peers",
                "Handshakes and calls rejected because of the peer's certificate",
                ring.refusedPeers());
        counter(
                "sahkar_ring_full_mailboxes",
                "Times reading paused because a stage's mailbox was full",
                ring.fullMailboxes());
    }

    private void addShardMetrics() {
        GaugeSnapshot.Builder phases =
                GaugeSnapshot.builder()
                        .name("sahkar_shard_phase")
                        .help("1 for the phase each shard is in");
        for (ShardStatus shard : view.shards()) {
            phases.dataPoint(
                    GaugeDataPointSnapshot.builder()
                            .labels(
                                    labels(shard)
                                            .merge(
                                                    Labels.of(
                                                            "phase",
                                                            shard.phase()
                                                                    .name()
                                                                    .toLowerCase(
                                                                            java.util.Locale
                                                                                    .ROOT))))
                            .value(1)
                            .build());
        }
        metrics.metricSnapshot(phases.build());
        stageGauge("sahkar_stage_kv_cells", "KV cache size in positions", StageStats::kvCells);
        stageGauge(
                "sahkar_stage_kv_reserved",
                "KV cache positions reserved for sessions",
                StageStats::kvReserved);
        stageGauge("sahkar_stage_sessions", "Open sessions", StageStats::sessions);
        stageGauge("sahkar_stage_resting", "Prefix cache entries", StageStats::cachedSessions);
        stageGauge(
                "sahkar_stage_resting_cells",
                "Positions held by the prefix cache",
                StageStats::cachedCells);
        stageGauge(
                "sahkar_stage_resting_bytes",
                "Memory used by prefix cache entries offloaded from the KV cache",
                StageStats::cachedBytes);
        stageGauge(
                "sahkar_stage_queued_rows", "Rows waiting to be computed", StageStats::queuedRows);
        stageGauge(
                "sahkar_stage_decode_seconds",
                "Mean time of recent decode batches; 0 when idle",
                stats -> stats.decodeMicros() / MICROS_PER_SECOND);
        stageGauge(
                "sahkar_stage_hop_p50_seconds",
                "Median time of a decode row outside computation",
                stats -> stats.hopMicrosP50() / MICROS_PER_SECOND);
        stageGauge(
                "sahkar_stage_hop_p99_seconds",
                "99th percentile of the time of a decode row outside computation",
                stats -> stats.hopMicrosP99() / MICROS_PER_SECOND);
        stageGauge(
                "sahkar_stage_token_outside_seconds",
                "Median round trip time per token of sessions running alone, excluding all stages' computation; heads only",
                stats -> stats.soloOverheadMicros() / MICROS_PER_SECOND);
        addStageCounters();
    }

    private void addStageCounters() {
        stageCounter("sahkar_stage_rows", "Rows computed", StageStats::rowsComputed);
        stageCounter("sahkar_stage_batches", "Batches computed", StageStats::batches);
        stageCounter("sahkar_stage_hops", "Decode rows that were timed", StageStats::hops);
        stageCounter(
                "sahkar_stage_dropped",
                "Messages dropped because their route is unknown",
                StageStats::droppedMessages);
        stageCounter(
                "sahkar_stage_waited",
                "Frames that waited for missing earlier positions",
                StageStats::gapDroppedFrames);
        stageCounter(
                "sahkar_stage_asked", "Requests to resend positions", StageStats::resendRequests);
        stageCounter("sahkar_stage_resent", "Frames resent", StageStats::resentFrames);
        stageCounter(
                "sahkar_stage_preemptions",
                "Sessions paused because the KV cache was full",
                StageStats::preemptions);
        stageCounter("sahkar_stage_repairs", "Routes repaired by this head", StageStats::repairs);
        stageCounter(
                "sahkar_stage_reopened",
                "Sessions reopened on a newer route",
                StageStats::reopened);
        stageCounter("sahkar_stage_rows_again", "Rows recomputed", StageStats::rowsRecomputed);
        stageCounter(
                "sahkar_stage_rows_reused",
                "Positions served from the prefix cache",
                StageStats::rowsReused);
        stageCounter(
                "sahkar_stage_moved",
                "Sessions taken over from a draining worker after a replay in advance",
                StageStats::handovers);
        stageCounter(
                "sahkar_stage_rows_moved",
                "Positions that those sessions held when they were taken over",
                StageStats::rowsHandedOver);
        stageCounter(
                "sahkar_stage_not_moved",
                "Sessions that this head moved off a draining worker without a replay in advance",
                StageStats::handoverFailures);
        stageCounter(
                "sahkar_stage_drafts", "Draft tokens proposed by this head", StageStats::drafts);
        stageCounter(
                "sahkar_stage_drafts_right", "Draft tokens accepted", StageStats::draftsAccepted);
    }

    private void gauge(String name, String help, long value) {
        metrics.metricSnapshot(
                GaugeSnapshot.builder()
                        .name(name)
                        .help(help)
                        .dataPoint(GaugeDataPointSnapshot.builder().value((double) value).build())
                        .build());
    }

    private void counter(String name, String help, long value) {
        metrics.metricSnapshot(
                CounterSnapshot.builder()
                        .name(name)
                        .help(help)
                        .dataPoint(CounterDataPointSnapshot.builder().value((double) value).build())
                        .build());
    }

    private void stageGauge(String name, String help, ToDoubleFunction<StageStats> value) {
        GaugeSnapshot.Builder builder = GaugeSnapshot.builder().name(name).help(help);
        for (ShardStatus shard : view.shards()) {
            StageStats stats = shard.stats();
            if (stats != null) {
                builder.dataPoint(
                        GaugeDataPointSnapshot.builder()
                                .labels(labels(shard))
                                .value(value.applyAsDouble(stats))
                                .build());
            }
        }
        metrics.metricSnapshot(builder.build());
    }

    private void stageCounter(String name, String help, ToLongFunction<StageStats> value) {
        CounterSnapshot.Builder builder = CounterSnapshot.builder().name(name).help(help);
        for (ShardStatus shard : view.shards()) {
            StageStats stats = shard.stats();
            if (stats != null) {
                builder.dataPoint(
                        CounterDataPointSnapshot.builder()
                                .labels(labels(shard))
                                .value((double) value.applyAsLong(stats))
                                .build());
            }
        }
        metrics.metricSnapshot(builder.build());
    }

    private static Labels labels(ShardStatus shard) {
        return Labels.of("model", shard.key().modelId(), "blocks", shard.key().span().toString());
    }
}
