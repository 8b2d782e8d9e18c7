package coop.sahkar.deploy.cli.model;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.model.LayerCoverage.Layers;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Waits until all layers of a model are served, and shows a progress bar. */
final class ModelReadiness {
    private static final int POLL_MILLIS = 250;

    /** Coordinators assign replicas within this time after a model is first served. */
    private static final Duration REPLANNING = Duration.ofSeconds(3);

    private ModelReadiness() {}

    /**
     * Waits until workers serve every layer. Keeps waiting while no coordinator responds, and
     * prints what it waits for.
     *
     * @throws CommandFailure if the model is withdrawn meanwhile
     */
    static void awaitServed(
            List<CoordinatorAddress> coordinators, Transport transport, String modelId)
            throws InterruptedException {
        try (Progress bar = Progress.of("Layers served by workers", 1)) {
            WaitReport report = new WaitReport();
            long start = System.nanoTime();
            while (true) {
                String reason;
                try {
                    ModelCoverage model =
                            coverage(PoolCalls.status(coordinators, transport), modelId);
                    int missing = missingLayers(model);
                    bar.update(model.getBlockCount() - missing, model.getBlockCount());
                    if (missing == 0) {
                        return;
                    }
                    reason = model.getExplanation();
                } catch (CommandFailure failure) {
                    if (failure.exitCode() == ExitCode.MODEL_NOT_FOUND) {
                        throw failure;
                    }
                    reason = String.valueOf(failure.getMessage());
                }
                long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
                report.line(reason, elapsedMillis).ifPresent(bar::printLine);
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
        }
    }

    /**
     * Waits until a second worker holds every layer, or until the pool stops trying, because memory
     * does not allow it. Returns the layers that only one worker holds.
     */
    static Optional<Layers> awaitSecondHolders(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            String modelId,
            Consumer<String> note)
            throws InterruptedException {
        long pendingAtNanos = System.nanoTime();
        boolean announced = false;
        while (true) {
            PoolStatus status;
            try {
                status = PoolCalls.status(coordinators, transport);
            } catch (CommandFailure unreachable) {
                return Optional
                        .empty(); // the model is served, and replicas are fetched from workers
            }
            Optional<Layers> single =
                    new LayerCoverage(status)
                            .unreplicated().stream()
                                    .filter(layers -> layers.modelId().equals(modelId))
                                    .findFirst();
            List<WorkerStatus> workers =
                    status.getWorkersList().stream().filter(WorkerStatus::getPresent).toList();
            if (workers.stream().anyMatch(worker -> isPreparing(worker, modelId))) {
                pendingAtNanos = System.nanoTime();
                if (single.isPresent() && !announced) {
                    announced = true;
                    note.accept(
                            "The model is ready. Waiting until a second worker holds every layer; Ctrl-C skips that ...");
                }
            }
            if (single.isEmpty()
                    || workers.size() < 2
                    || System.nanoTime() - pendingAtNanos > REPLANNING.toNanos()) {
                return single;
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    /** True if the worker is assigned a shard that it neither serves nor has failed on. */
    private static boolean isPreparing(WorkerStatus worker, String modelId) {
        return worker.getAssignedList().stream()
                .filter(assigned -> assigned.getModelId().equals(modelId))
                .anyMatch(assigned ->
                        worker.getShardsList().stream()
                                .noneMatch(shard ->
                                        shard.getModelId().equals(modelId)
                                                && shard.getSpan().equals(assigned.getSpan())
                                                && (shard.getState()
                                                                == ShardState.SHARD_STATE_SERVING
                                                        || shard.getState()
                                                                == ShardState.SHARD_STATE_FAILED)));
    }

    private static ModelCoverage coverage(PoolStatus status, String modelId) {
        return status.getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .findFirst()
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.MODEL_NOT_FOUND,
                                modelId + " was withdrawn from the pool."));
    }

    private static int missingLayers(ModelCoverage model) {
        return model.getMissingList().stream().mapToInt(ModelReadiness::length).sum();
    }

    private static int length(SpanMessage span) {
        return span.getEnd() - span.getFirst();
    }
}
