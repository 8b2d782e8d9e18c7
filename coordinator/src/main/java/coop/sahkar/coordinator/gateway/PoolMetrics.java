package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.page.WorkerListing;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.List;
import java.util.function.Predicate;

/**
 * How the pool fares as this coordinator sees it, and how the coordinator itself does: what an
 * operator wants to be woken for. One look serves a whole page.
 */
final class PoolMetrics {
    private final MetricSnapshots.Builder metrics = MetricSnapshots.builder();

    private PoolMetrics() {}

    static MetricSnapshots of(GatewayPool pool) {
        PoolMetrics page = new PoolMetrics();
        PoolStatus status = pool.status();
        page.coordinator(pool, status);
        page.workers(status);
        page.models(pool.models());
        page.repairs(status.getRepairs());
        return page.metrics.build();
    }

    /** Workers attached now. */
    static long present(PoolStatus status) {
        return count(status, WorkerStatus::getPresent);
    }

    /** Models that a chain of workers covers now. */
    static long ready(List<ModelStatus> models) {
        return models.stream().filter(ModelStatus::getReady).count();
    }

    private static long count(PoolStatus status, Predicate<WorkerStatus> which) {
        return status.getWorkersList().stream().filter(which).count();
    }

    private void coordinator(GatewayPool pool, PoolStatus status) {
        boolean leads = status.getLeaderId().equals(status.getCoordinatorId());
        gauge(
                "sahkar_coordinator_ready",
                "1 when this coordinator knows a leader, as /health/ready says; else 0",
                pool.ready() ? 1 : 0);
        gauge("sahkar_coordinator_leads", "1 for the one that leads; else 0", leads ? 1 : 0);
        pool.freeDiskBytes()
                .ifPresent(bytes ->
                        gauge(
                                "sahkar_disk_free_bytes",
                                "Room on the disk that holds its data folder",
                                bytes));
        pool.transport()
                .tls()
                .ifPresent(tls ->
                        gauge(
                                "sahkar_certificate_expiry_timestamp_seconds",
                                "Unix time at which the certificate that it shows expires",
                                tls.credentials()
                                        .certificate()
                                        .getNotAfter()
                                        .toInstant()
                                        .getEpochSecond()));
    }

    private void workers(PoolStatus status) {
        gauge("sahkar_workers_present", "Workers attached now", present(status));
        gauge(
                "sahkar_workers_excluded",
                "Workers that may take no part, since audits or an operator said so",
                count(status, worker -> !worker.getExcluded().isEmpty()));
        gauge(
                "sahkar_workers_lent_bytes",
                "Memory that the workers attached now lend together",
                status.getWorkersList().stream()
                        .filter(WorkerStatus::getPresent)
                        .mapToLong(WorkerListing::lentBytes)
                        .sum());
    }

    private void models(List<ModelStatus> models) {
        gauge("sahkar_models_published", "Models of the pool", models.size());
        gauge("sahkar_models_ready", "Models that a chain of workers covers now", ready(models));
        GaugeSnapshot.Builder holders =
                GaugeSnapshot.builder()
                        .name("sahkar_model_holders")
                        .help(
                                "Workers that serve the block of a model that fewest serve; 0 where no chain covers it");
        for (ModelStatus model : models) {
            holders.dataPoint(
                    GaugeDataPointSnapshot.builder()
                            .labels(Labels.of("model", model.getModelId()))
                            .value(model.getHolders())
                            .build());
        }
        metrics.metricSnapshot(holders.build());
    }

    private void repairs(RepairsStatus repairs) {
        metrics.metricSnapshot(
                CounterSnapshot.builder()
                        .name("sahkar_repairs")
                        .help("Repairs of running generations, by what they came to")
                        .dataPoint(repaired("finished", repairs.getFinished()))
                        .dataPoint(repaired("failed", repairs.getFailed()))
                        .build());
    }

    private static CounterDataPointSnapshot repaired(String outcome, long count) {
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
