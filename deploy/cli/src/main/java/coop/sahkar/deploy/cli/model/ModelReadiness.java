package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.ModelNames;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.model.LayerCoverage.Layers;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Waits until all layers of a model are served, and shows a progress bar. */
final class ModelReadiness {
    private static final int POLL_MILLIS = 250;

    /** Within this time, replicas of a served model are assigned, and workers report new work. */
    private static final Duration REPLANNING = Duration.ofSeconds(3);

    private ModelReadiness() {}

    /**
     * Waits until workers serve every layer. Keeps waiting while no coordinator responds, and
     * prints what it waits for.
     *
     * @param replaces whether to wait for the model to get its name too
     * @throws CommandFailure if the model is withdrawn meanwhile, fails its load test, or is a
     *     replacement that fails to load
     */
    static void awaitServed(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            String modelId,
            boolean replaces)
            throws InterruptedException {
        try (Progress bar = Progress.of("Layers served by workers", 1)) {
            WaitReport report = new WaitReport();
            long start = System.nanoTime();
            while (true) {
                String reason;
                boolean failed = false;
                try {
                    ModelCoverage model =
                            coverage(PoolCalls.status(coordinators, transport), modelId);
                    failed =
                            model.getReplacementFailed()
                                    || ModelStates.loadTestFailure(model).isPresent();
                    int missing = missingLayers(model);
                    boolean unloaded = ModelStates.isUnloaded(model);
                    bar.update(
                            unloaded ? 0 : model.getBlockCount() - missing, model.getBlockCount());
                    boolean onDemand = model.getState() == ModelState.MODEL_STATE_ON_DEMAND;
                    if (onDemand
                            || (missing == 0 && !unloaded && !isAboutToTakeName(model, replaces))) {
                        return;
                    }
                    reason = ModelStates.loadTestFailure(model).orElse(waitReason(model));
                } catch (CommandFailure failure) {
                    if (failure.exitCode() == ExitCode.MODEL_NOT_FOUND) {
                        throw failure;
                    }
                    reason = String.valueOf(failure.getMessage());
                }
                if (failed) {
                    throw new CommandFailure(ExitCode.FAILED, reason);
                }
                long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
                report.line(reason, elapsedMillis).ifPresent(bar::printLine);
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
        }
    }

    private static String waitReason(ModelCoverage model) {
        boolean copied =
                model.getCopy().getComplete()
                        && !model.getReplacementFailed()
                        && model.getCopy().getFile().isEmpty();
        return model.getExplanation()
                + (copied ? " The coordinator has a copy, so Ctrl-C stops only this wait." : "");
    }

    private static boolean isAboutToTakeName(ModelCoverage model, boolean replaces) {
        return replaces && model.getNameIsTaken();
    }

    /** Waits while workers verify their loaded shards of a model that was published again. */
    static void awaitVerified(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            String modelId,
            Consumer<String> note)
            throws InterruptedException {
        long pendingAtNanos = System.nanoTime();
        note.accept(
                "Workers are verifying their files of the model, and download damaged parts again ...");
        while (System.nanoTime() - pendingAtNanos < REPLANNING.toNanos()) {
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            PoolStatus status;
            try {
                status = PoolCalls.status(coordinators, transport);
            } catch (CommandFailure unreachable) {
                return; // the next wait reports that
            }
            if (status.getWorkersList().stream()
                    .filter(WorkerStatus::getPresent)
                    .flatMap(worker -> worker.getShardsList().stream())
                    .anyMatch(shard ->
                            shard.getModelId().equals(modelId)
                                    && shard.getState() == ShardState.SHARD_STATE_SERVING
                                    && shard.getBytesDone() == 0
                                    && shard.getBytesTotal() > 0)) {
                pendingAtNanos = System.nanoTime();
            }
        }
    }

    /** States a published model's request defaults, and its file's values that cannot apply. */
    static List<String> describeDefaults(PoolOptions pool, String modelId) {
        try {
            ModelCoverage model =
                    coverage(
                            PoolCalls.status(pool.addresses(), pool.publisherTransport()), modelId);
            DefaultsReport report =
                    new DefaultsReport(
                            model.getNameIsTaken() ? modelId : ModelNames.of(modelId),
                            model.getDefaults());
            return Stream.concat(report.summary().stream(), report.unapplied().stream())
                    .map(line -> ModelNames.of(modelId) + ": " + line)
                    .toList();
        } catch (CommandFailure _) {
            return List.of();
        }
    }

    /** States a published model's measured memory, if any, and its context if it fits. */
    static void describe(PoolOptions pool, String modelId, Consumer<String> note) {
        try {
            ModelCoverage model =
                    coverage(
                            PoolCalls.status(pool.addresses(), pool.publisherTransport()), modelId);
            ModelStates.loadTestMemory(model).ifPresent(note);
            if (ModelStates.hasReducedContext(model)) {
                note.accept(MemoryEstimate.reducedContext(model));
            } else if (model.getContextLength() > 0
                    && model.getState() != ModelState.MODEL_STATE_UNAVAILABLE) {
                note.accept("Its context is %d tokens.".formatted(model.getContextLength()));
            }
        } catch (CommandFailure _) {
            // The model is published all the same.
        }
    }

    /**
     * Waits until the coordinator has its copy, or says why it keeps none.
     *
     * @param stays whether this process goes on serving the file
     * @throws CommandFailure if the weights would be on no disk of the pool
     */
    static void awaitCopy(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            String modelId,
            boolean stays,
            Consumer<String> note)
            throws InterruptedException {
        ModelCoverage model = coverage(PoolCalls.status(coordinators, transport), modelId);
        if (ModelStates.isBeingCopied(model)) {
            try (Progress bar =
                    Progress.ofBytes(
                            "Copying to the coordinator",
                            Math.max(1, model.getCopy().getBytesTotal()))) {
                while (ModelStates.isBeingCopied(model)) {
                    bar.update(
                            model.getCopy().getBytesDone(),
                            Math.max(1, model.getCopy().getBytesTotal()));
                    TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
                    model = coverage(PoolCalls.status(coordinators, transport), modelId);
                }
            }
        }
        String problem = model.getCopy().getProblem();
        if (problem.isEmpty()) {
            return;
        }
        if (!stays && !model.getOnDisks()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "Some layers are on no worker's disk, and the coordinator keeps no copy: %s. Publish with --keep-serving, or allow the coordinator more disk space (docs/publish.md)."
                            .formatted(problem));
        }
        note.accept(
                "The coordinator keeps no copy: %s. If the workers that hold the model leave, publish it again."
                        .formatted(problem));
    }

    /**
     * Waits until the coordinator has the tokenizer of a model without weights.
     *
     * @throws CommandFailure if it keeps no copy
     */
    static void awaitTokenizerCopy(
            List<CoordinatorAddress> coordinators, Transport transport, String modelId)
            throws InterruptedException {
        ModelCoverage model = coverage(PoolCalls.status(coordinators, transport), modelId);
        while (ModelStates.isBeingCopied(model)) {
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            model = coverage(PoolCalls.status(coordinators, transport), modelId);
        }
        if (!model.getCopy().getProblem().isEmpty()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The coordinator keeps no copy of the tokenizer: %s. Publish with --keep-serving, or allow the coordinator more disk space (docs/publish.md)."
                            .formatted(model.getCopy().getProblem()));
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
