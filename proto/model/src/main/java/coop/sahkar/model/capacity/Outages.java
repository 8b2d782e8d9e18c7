package coop.sahkar.model.capacity;

import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** Says whose machines are missing when a model is unavailable. */
public final class Outages {
    private static final int MAX_LISTED = 3;
    private static final DateTimeFormatter WHEN =
            DateTimeFormatter.ofPattern("EEE HH:mm 'UTC'", Locale.ENGLISH).withZone(ZoneOffset.UTC);

    private Outages() {}

    /** Returns the offline workers that people should hear about, the first to return on top. */
    public static List<WorkerStatus> absentWorkers(PoolStatus status) {
        return status.getWorkersList().stream()
                .filter(worker -> !worker.getPresent() && worker.getExcluded().isEmpty())
                .sorted(
                        Comparator.comparing((WorkerStatus worker) -> !worker.getPaused())
                                .thenComparing(worker -> worker.getResumesAtMillis() == 0)
                                .thenComparingLong(WorkerStatus::getResumesAtMillis)
                                .thenComparingLong(WorkerStatus::getSilentMillis))
                .limit(MAX_LISTED)
                .toList();
    }

    /**
     * Returns a sentence for each of the {@link #absentWorkers}, with a space before it.
     *
     * @param named whether the reader may see the names of machines and owners
     */
    public static String absences(PoolStatus status, boolean named) {
        return absentWorkers(status).stream()
                .map(worker ->
                        " %s, which lends %s, %s."
                                .formatted(
                                        named ? "Machine " + label(worker) : "A machine",
                                        PoolCapacity.describeLent(worker),
                                        absence(worker)))
                .collect(Collectors.joining());
    }

    private static String absence(WorkerStatus worker) {
        if (!worker.getPaused()) {
            return "is offline";
        }
        if (worker.getShortOfMemory()) {
            return "is paused while other programs need its memory; its owner can close them, or run 'sahkar resume'";
        }
        return worker.getResumesAtMillis() == 0
                ? "is paused"
                : "is paused until "
                        + WHEN.format(
                                Instant.ofEpochMilli(worker.getResumesAtMillis()).plusSeconds(30));
    }

    /** Returns a machine's name, or else its worker's id. */
    public static String name(WorkerStatus worker) {
        WorkerHello hello = worker.getHello();
        return hello.getName().isEmpty() ? hello.getWorkerId() : hello.getName();
    }

    /** Like {@link #name(WorkerStatus)}, with the id as well if another machine has that name. */
    public static String name(PoolStatus status, String workerId) {
        return names(status).apply(workerId);
    }

    /** The same for many ids. */
    public static UnaryOperator<String> names(PoolStatus status) {
        Map<String, String> names = new HashMap<>();
        Map<String, Integer> counts = new HashMap<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            names.put(worker.getHello().getWorkerId(), name(worker));
            counts.merge(name(worker), 1, Integer::sum);
        }
        return id -> {
            String name = names.getOrDefault(id, id);
            return counts.getOrDefault(name, 0) > 1 ? "%s (%s)".formatted(name, id) : name;
        };
    }

    /** Returns a machine's name, or else its id, and its owner. */
    public static String label(WorkerStatus worker) {
        WorkerHello hello = worker.getHello();
        String name = name(worker);
        return hello.getOwner().isEmpty() ? name : "%s (%s)".formatted(name, hello.getOwner());
    }

    /**
     * Returns the models that have run and cannot be served now, although their name refers to
     * them.
     */
    public static List<ModelCoverage> unavailable(PoolStatus status) {
        return status.getModelsList().stream()
                .filter(model ->
                        model.getState() == ModelState.MODEL_STATE_UNAVAILABLE
                                && !model.getNameIsTaken()
                                && !model.getFirstLoad())
                .toList();
    }

    /**
     * True if the model's unserved layers are an outage. They are not if it has never run, or if it
     * is loading for another reason than a lost worker.
     */
    public static boolean isOutage(PoolStatus status, ModelCoverage model) {
        if (model.getFirstLoad() || model.getNameIsTaken() || ModelStates.isUnloaded(model)) {
            return false;
        }
        return model.getState() != ModelState.MODEL_STATE_LOADING
                || status.getWorkersList().stream()
                        .filter(worker -> !worker.getPresent())
                        .anyMatch(worker ->
                                model.getPinned()
                                        || worker.getAssignedList().stream()
                                                .anyMatch(shard ->
                                                        shard.getModelId()
                                                                .equals(model.getModelId())));
    }
}
