package coop.sahkar.coordinator.control.workers;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.base.ModelNames;
import coop.sahkar.model.capacity.ModelFilters;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Tells a donor what a machine is doing or why it is idle, and what would make it more useful. The
 * texts name no other machine, since guests read them too.
 */
public final class MachineActivities {
    private static final int MAX_NAMES = 3;

    private final PoolStatus status;
    private final PoolCapacity capacity;
    private final Map<String, WorkerStatus> workers;

    /** The machine's state. All from {@link #NO_MODELS} on are reasons why it has no layers. */
    public enum Kind {
        OFFLINE,
        PAUSED,
        EXCLUDED,
        QUARANTINED,
        LOCKED_OUT,
        UNREACHABLE,
        FAILED,
        SERVING,
        SPARE,
        PREPARING,
        NO_MODELS,
        NONE_ALLOWED,
        TOO_SMALL,
        ON_PROBATION,
        MODEL_UNAVAILABLE,
        NOT_LOADED,
        UNSTEADY,
        NOT_NEEDED
    }

    /** A state, and the text for the donor. */
    public record Activity(Kind kind, String text) {}

    public MachineActivities(PoolStatus status) {
        this.status = status;
        this.capacity = new PoolCapacity(status);
        this.workers =
                status.getWorkersList().stream()
                        .collect(
                                Collectors.toMap(
                                        worker -> worker.getHello().getWorkerId(),
                                        worker -> worker));
    }

    /**
     * Describes one machine.
     *
     * @param lockedOut whether a lockdown covers it
     */
    public Activity of(String workerId, boolean lockedOut) {
        WorkerStatus worker = workers.getOrDefault(workerId, WorkerStatus.getDefaultInstance());
        return obstacle(worker, lockedOut)
                .or(() -> engine(worker))
                .or(() -> work(worker))
                .orElseGet(() -> idleReason(worker));
    }

    private static Optional<Activity> obstacle(WorkerStatus worker, boolean lockedOut) {
        if (!worker.getExcluded().isEmpty()) {
            return worker.getQuarantined()
                    ? activity(
                            Kind.QUARANTINED,
                            "It gets no work, because it computed wrong results; it returns once it passes the pool's checks. Run 'sahkar doctor' on it.")
                    : activity(
                            Kind.EXCLUDED,
                            "The pool has excluded it. Its worker prints the reason, and an operator can readmit it.");
        }
        if (!worker.getPresent() && worker.getShortOfMemory()) {
            return activity(
                    Kind.PAUSED,
                    "It is paused while other programs need its memory. Close them, or run 'sahkar resume' on it.");
        }
        if (!worker.getPresent()) {
            return worker.getPaused()
                    ? activity(
                            Kind.PAUSED,
                            "It is paused, by you or by one of its limits. Its worker's page says which.")
                    : activity(
                            Kind.OFFLINE,
                            "It is not connected. If it is switched on, run 'sahkar doctor' on it.");
        }
        if (lockedOut) {
            return activity(
                    Kind.LOCKED_OUT, "It gets no work until the operators end the lockdown.");
        }
        return worker.getReach() == ReachState.REACH_STATE_UNREACHABLE
                ? activity(
                        Kind.UNREACHABLE,
                        "It gets no requests, because other machines cannot reach it. Run 'sahkar doctor' on it.")
                : Optional.empty();
    }

    private static Optional<Activity> engine(WorkerStatus worker) {
        if (!worker.getHello().getLendsEngine()) {
            return Optional.empty();
        }
        if (worker.getGuest()) {
            return activity(
                    Kind.NONE_ALLOWED, "It is idle, because only members may lend an engine.");
        }
        List<String> served = modelsIn(worker, ShardState.SHARD_STATE_SERVING);
        return served.isEmpty()
                ? activity(
                        Kind.NONE_ALLOWED,
                        "It is idle, because its engine is down or has none of the pool's models. Its worker's page says which.")
                : activity(Kind.SERVING, "Its engine serves %s.".formatted(names(served)));
    }

    private Optional<Activity> work(WorkerStatus worker) {
        List<String> failed = modelsIn(worker, ShardState.SHARD_STATE_FAILED);
        if (!failed.isEmpty()) {
            return activity(
                    Kind.FAILED,
                    "It could not load its layers of %s, and will try again. Run 'sahkar doctor' on it."
                            .formatted(names(failed)));
        }
        List<String> served = modelsIn(worker, ShardState.SHARD_STATE_SERVING);
        List<String> primary = served.stream().filter(id -> !isSpare(worker, id)).toList();
        if (!primary.isEmpty()) {
            return activity(
                    Kind.SERVING, "It serves %s.%s".formatted(names(primary), advice(worker)));
        }
        if (!served.isEmpty()) {
            return activity(
                    Kind.SPARE,
                    "It is a spare for %s, takes requests when other machines are busy or leave, and earns for being ready.%s"
                            .formatted(names(served), advice(worker)));
        }
        List<String> coming =
                Stream.concat(
                                worker.getAssignedList().stream().map(AssignedShard::getModelId),
                                worker.getPrefetchesList().stream().map(ShardReport::getModelId))
                        .toList();
        return coming.isEmpty()
                ? Optional.empty()
                : activity(
                        Kind.PREPARING,
                        "It is downloading or loading layers of %s.".formatted(names(coming)));
    }

    private static List<String> modelsIn(WorkerStatus worker, ShardState state) {
        return worker.getShardsList().stream()
                .filter(shard -> shard.getState() == state)
                .map(ShardReport::getModelId)
                .toList();
    }

    /** True if the model has a primary chain without this worker. */
    private boolean isSpare(WorkerStatus worker, String modelId) {
        return status.getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId) && model.hasLayout())
                .anyMatch(model ->
                        model.getLayout().getStagesList().stream()
                                .noneMatch(stage ->
                                        stage.getWorkerId()
                                                .equals(worker.getHello().getWorkerId())));
    }

    private Activity idleReason(WorkerStatus worker) {
        if (status.getModelsCount() == 0) {
            return new Activity(Kind.NO_MODELS, "It is idle, because the pool has no model yet.");
        }
        ModelFilter filter = ModelFilters.of(worker.getTerms());
        List<ModelCoverage> allowed =
                status.getModelsList().stream()
                        .filter(model -> filter.allows(model.getModelId()))
                        .toList();
        if (allowed.isEmpty()) {
            return new Activity(
                    Kind.NONE_ALLOWED,
                    "It is idle, because its limits allow none of the pool's models, such as %s. 'sahkar limits' changes that."
                            .formatted(namesOf(status.getModelsList())));
        }
        long layerBytes =
                allowed.stream()
                        .mapToLong(
                                model -> model.getMinBytes() / Math.max(1, model.getBlockCount()))
                        .min()
                        .orElseThrow();
        if (PoolCapacity.lentBytes(worker) < layerBytes) {
            return new Activity(
                    Kind.TOO_SMALL,
                    "It is idle, because it lends %s, and one layer needs about %s. 'sahkar limits --memory SIZE' lends more."
                            .formatted(
                                    ByteSizes.format(PoolCapacity.lentBytes(worker)),
                                    ByteSizes.format(layerBytes)));
        }
        if (worker.getOnProbation()) {
            return new Activity(
                    Kind.ON_PROBATION,
                    "It is idle until another machine has checked its results; in a pool with members, that must be a member's.");
        }
        return reasonAmong(allowed, worker);
    }

    private Activity reasonAmong(List<ModelCoverage> allowed, WorkerStatus worker) {
        List<ModelCoverage> unavailable =
                allowed.stream()
                        .filter(model -> model.getState() == ModelState.MODEL_STATE_UNAVAILABLE)
                        .toList();
        if (!unavailable.isEmpty()) {
            return new Activity(
                    Kind.MODEL_UNAVAILABLE,
                    "It is idle, because the pool cannot run %s yet.%s"
                            .formatted(namesOf(unavailable), advice(worker)));
        }
        if (allowed.stream()
                .allMatch(model -> model.getState() == ModelState.MODEL_STATE_ON_DEMAND)) {
            return new Activity(
                    Kind.NOT_LOADED,
                    "It is idle until a request loads a model.%s".formatted(advice(worker)));
        }
        return worker.getUnsteady()
                ? new Activity(
                        Kind.UNSTEADY,
                        "It is idle, because its connections have been too short to repay a download. It is most useful if it stays on for hours.")
                : new Activity(
                        Kind.NOT_NEEDED,
                        "It is idle for now, because the pool has no use for its memory.%s"
                                .formatted(advice(worker)));
    }

    /** Returns a sentence with a leading space, or nothing if the pool needs no more of it. */
    private String advice(WorkerStatus worker) {
        ModelFilter filter = ModelFilters.of(worker.getTerms());
        for (ModelCoverage model : status.getModelsList()) {
            String name = ModelNames.of(model.getModelId());
            long missingBytes =
                    model.getState() == ModelState.MODEL_STATE_UNAVAILABLE
                            ? capacity.requiredBytes(name, model.getMinBytes())
                                    - capacity.lentBytes()
                            : model.getContextMissingBytes();
            // A refusal is the donor's last word, so only a model that is merely not listed is
            // suggested.
            if (missingBytes > 0 && !filter.refuses(model.getModelId())) {
                return " %s would help: %s lacks about %s."
                        .formatted(
                                filter.allows(model.getModelId())
                                        ? "More memory"
                                        : "Allowing more models",
                                name,
                                ByteSizes.format(missingBytes));
            }
        }
        return worker.getUnsteady() ? " It would be more useful if it stayed on for hours." : "";
    }

    private static String namesOf(List<ModelCoverage> models) {
        return names(models.stream().map(ModelCoverage::getModelId).toList());
    }

    private static String names(List<String> modelIds) {
        List<String> names = modelIds.stream().map(ModelNames::of).distinct().toList();
        return names.size() <= MAX_NAMES
                ? String.join(", ", names)
                : "%s and %d more"
                        .formatted(
                                String.join(", ", names.subList(0, MAX_NAMES)),
                                names.size() - MAX_NAMES);
    }

    private static Optional<Activity> activity(Kind kind, String text) {
        return Optional.of(new Activity(kind, text));
    }
}
