package coop.sahkar.coordinator.liveness;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Passes check tasks and their results between the leader's auditor and the workers' control
 * streams. Soft state, with one entry per registered worker. Thread-safe.
 */
public final class CheckBoard {
    /**
     * Asks a worker for the fingerprints of some layers.
     *
     * @param shard the serving shard that computes them; null if the worker obtains the layers
     * @param input the rows to start from; empty for those of the seed
     */
    public record Task(
            long id, HeldShard layers, @Nullable Span shard, long seed, ByteString input) {}

    /** A worker's answer to a task. */
    public sealed interface Result {}

    /**
     * The fingerprints of some layers.
     *
     * @param input the rows that the first of the layers received
     */
    public record Computed(Span layers, Fingerprints fingerprints, ByteString input)
            implements Result {}

    public record Declined(String reason) implements Result {}

    /**
     * What witnesses have found about a worker.
     *
     * @param checked the confirmed layers of its shards
     * @param dispute a disagreement that too few witnesses could not settle; empty if none
     * @param cleared whether it has passed the check that ends a probation
     * @param doubted whether a witness disagrees with it
     */
    public record Findings(
            List<HeldShard> checked, String dispute, boolean cleared, boolean doubted) {
        public static final Findings NONE = new Findings(List.of(), "", false, false);
    }

    /** The leader's tasks and findings, by worker id. */
    public record Posted(Map<String, List<Task>> tasks, Map<String, Findings> findings) {}

    private record Report(List<HeldShard> files, Findings relayed) {}

    private final Map<String, Report> reports = new ConcurrentHashMap<>();
    private final Map<String, String> selfTestFailures = new ConcurrentHashMap<>();
    private final Map<Long, Result> results = new ConcurrentHashMap<>();
    private volatile @Nullable Posted posted;
    private volatile Runnable listener = () -> {};

    /** Sets the one listener for new tasks and findings, which must not block. */
    public void onChange(Runnable newListener) {
        listener = newListener;
    }

    /**
     * Replaces all tasks and findings.
     *
     * @param next null unless this coordinator is the leader
     */
    public void post(@Nullable Posted next, Set<String> registered) {
        reports.keySet().retainAll(registered);
        if (!Objects.equals(posted, next)) {
            posted = next;
            Set<Long> open =
                    next == null
                            ? Set.of()
                            : next.tasks().values().stream()
                                    .flatMap(List::stream)
                                    .map(Task::id)
                                    .collect(Collectors.toSet());
            results.keySet().retainAll(open);
            listener.run();
        }
    }

    public boolean isLeading() {
        return posted != null;
    }

    public List<Task> tasks(String workerId) {
        Posted current = posted;
        return current == null ? List.of() : current.tasks().getOrDefault(workerId, List.of());
    }

    /** On a follower, returns the leader's findings as the worker relays them. */
    public Findings findings(String workerId) {
        Posted current = posted;
        Report report = reports.get(workerId);
        if (current != null) {
            return current.findings().getOrDefault(workerId, Findings.NONE);
        }
        return report == null ? Findings.NONE : report.relayed();
    }

    /** Returns the layers that a worker keeps on disk for checks. */
    public List<HeldShard> files(String workerId) {
        Report report = reports.get(workerId);
        return report == null ? List.of() : report.files();
    }

    public void onReport(
            String workerId, String selfTestFailure, List<HeldShard> files, Findings relayed) {
        reports.put(workerId, new Report(files, relayed));
        if (!selfTestFailure.isEmpty() && isLeading()) {
            selfTestFailures.put(workerId, selfTestFailure);
        }
    }

    /** Keeps the first result of one of this worker's own tasks. */
    public void onResult(String workerId, long taskId, Result result) {
        if (tasks(workerId).stream().anyMatch(task -> task.id() == taskId)) {
            results.putIfAbsent(taskId, result);
        }
    }

    public Optional<Result> result(long taskId) {
        return Optional.ofNullable(results.get(taskId));
    }

    /** Returns and removes what workers' self-tests have found, by worker id. */
    public SortedMap<String, String> takeSelfTestFailures() {
        SortedMap<String, String> taken = new TreeMap<>(selfTestFailures);
        taken.forEach(selfTestFailures::remove);
        return taken;
    }
}
