package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RecordStatus;
import coop.sahkar.proto.v1.RelayUsage;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Prometheus metrics for alerting on the health of the pool and of this coordinator. Each scrape
 * uses one status snapshot.
 */
public final class PoolMetrics {
    private final MetricSnapshots.Builder metrics = MetricSnapshots.builder();

    private PoolMetrics() {}

    static MetricSnapshots of(GatewayPool pool) {
        PoolMetrics collector = new PoolMetrics();
        PoolStatus status = pool.status();
        collector.addCoordinator(pool, status);
        collector.addRecord(status.getRecord());
        collector.addWorkers(status);
        collector.addRelay(status.getRelay());
        collector.addModels(pool.models());
        collector.addRepairs(status.getRepairs());
        return collector.metrics.build();
    }

    /** Counts the connected workers. */
    public static long presentWorkers(PoolStatus status) {
        return count(status, WorkerStatus::getPresent);
    }

    /** Counts the models that are fully served and not failing. */
    public static long readyModels(List<ModelStatus> models) {
        return models.stream().filter(ModelStatus::getReady).count();
    }

    private static long count(PoolStatus status, Predicate<WorkerStatus> filter) {
        return status.getWorkersList().stream().filter(filter).count();
    }

    private void addCoordinator(GatewayPool pool, PoolStatus status) {
        boolean isLeader = status.getLeaderId().equals(status.getCoordinatorId());
        gauge(
                "sahkar_coordinator_ready",
                "1 when this coordinator is ready, as /health/ready says; else 0",
                pool.unreadiness().isEmpty() ? 1 : 0);
        gauge(
                "sahkar_coordinator_leads",
                "1 if this coordinator is the leader; else 0",
                isLeader ? 1 : 0);
        pool.freeDiskBytes()
                .ifPresent(bytes ->
                        gauge(
                                "sahkar_disk_free_bytes",
                                "Free space on the disk that holds the data directory",
                                bytes));
        pool.transport()
                .tls()
                .ifPresent(tls ->
                        gauge(
                                "sahkar_certificate_expiry_timestamp_seconds",
                                "Unix time at which this coordinator's certificate expires",
                                tls.credentials()
                                        .certificate()
                                        .getNotAfter()
                                        .toInstant()
                                        .getEpochSecond()));
    }

    private void addRecord(RecordStatus record) {
        gauge("sahkar_record_entries", "Entries in the public record", record.getEntries());
        gauge("sahkar_record_bytes", "Size of the public record's entries", record.getBytes());
        gauge(
                "sahkar_record_segments_missing",
                "Sealed segments of the public record that this coordinator lacks",
                record.getMissingSegments());
    }

    private void addRelay(RelayUsage usage) {
        gauge(
                "sahkar_relay_budget_bytes",
                "The relay's monthly budget; 0 for none",
                usage.getBudgetBytes());
        GaugeSnapshot.Builder relayed =
                GaugeSnapshot.builder()
                        .name("sahkar_relay_month_bytes")
                        .help("Bytes relayed in this calendar month, by kind");
        Map.of(
                        "tokens",
                        usage.getTokenBytes(),
                        "requests",
                        usage.getRequestBytes(),
                        "downloads",
                        usage.getDownloadBytes())
                .forEach((kind, bytes) ->
                        relayed.dataPoint(
                                GaugeDataPointSnapshot.builder()
                                        .labels(Labels.of("kind", kind))
                                        .value((double) bytes)
                                        .build()));
        metrics.metricSnapshot(relayed.build());
    }

    private void addWorkers(PoolStatus status) {
        gauge("sahkar_workers_present", "Connected workers", presentWorkers(status));
        gauge(
                "sahkar_workers_excluded",
                "Workers excluded by audits or by an operator",
                count(status, worker -> !worker.getExcluded().isEmpty()));
        gauge(
                "sahkar_workers_disputed",
                "Workers with which a witness disagrees, while too few others can settle it",
                count(status, worker -> !worker.getChecks().getDispute().isEmpty()));
        gauge(
                "sahkar_workers_lent_bytes",
                "Total memory lent by connected workers",
                status.getWorkersList().stream()
                        .filter(WorkerStatus::getPresent)
                        .mapToLong(PoolCapacity::lentBytes)
                        .sum());
    }

    private void addModels(List<ModelStatus> models) {
        gauge("sahkar_models_published", "Published models", models.size());
        gauge("sahkar_models_ready", "Models fully served and not failing", readyModels(models));
        GaugeSnapshot.Builder holders =
                GaugeSnapshot.builder()
                        .name("sahkar_model_holders")
                        .help(
                                "Workers that serve the model's least replicated layer; 0 if no complete route exists");
        for (ModelStatus model : models) {
            holders.dataPoint(
                    GaugeDataPointSnapshot.builder()
                            .labels(Labels.of("model", model.getModelId()))
                            .value(model.getHolders())
                            .build());
        }
        metrics.metricSnapshot(holders.build());
        GaugeSnapshot.Builder onDemand =
                GaugeSnapshot.builder()
                        .name("sahkar_model_on_demand")
                        .help("1 if the model is not loaded and a request would load it; else 0");
        for (ModelStatus model : models) {
            onDemand.dataPoint(
                    GaugeDataPointSnapshot.builder()
                            .labels(Labels.of("model", model.getModelId()))
                            .value(model.getState() == ModelState.MODEL_STATE_ON_DEMAND ? 1 : 0)
                            .build());
        }
        metrics.metricSnapshot(onDemand.build());
    }

    private void addRepairs(RepairsStatus repairs) {
        metrics.metricSnapshot(
                CounterSnapshot.builder()
                        .name("sahkar_repairs")
                        .help("Repairs of running generations, by outcome")
                        .dataPoint(repairDataPoint("finished", repairs.getFinished()))
                        .dataPoint(repairDataPoint("failed", repairs.getFailed()))
                        .build());
    }

    private static CounterDataPointSnapshot repairDataPoint(String outcome, long count) {
        return CounterDataPointSnapshot.builder()
                .labels(Labels.of("outcome", outcome))
                .value((double) count)
                .build();
    }

    private void gauge(String name, String help, long value) {
        metrics.metricSnapshot(
                GaugeSnapshot.builder()
                        .name(name)
                        .help(help)
                        .dataPoint(GaugeDataPointSnapshot.builder().value((double) value).build())
                        .build());
    }
}
