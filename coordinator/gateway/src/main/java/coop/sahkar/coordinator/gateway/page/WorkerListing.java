package coop.sahkar.coordinator.gateway.page;

import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.LinkKinds;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** The sorted, paginated list of workers shown in the web UI. Not thread-safe. */
public final class WorkerListing {
    public static final int MAX_PAGE_SIZE = 200;

    private final PoolStatus status;

    /** True if some layers are not served, or if there is no model. */
    private final boolean coverageIncomplete;

    private List<WorkerStatus> ordered = List.of();
    private final UnaryOperator<String> displayNames;
    private final UnaryOperator<String> labels;
    private final ToLongFunction<String> sinceMillis;

    /** What a worker is doing, or why it is idle, in display order. The names appear in JSON. */
    public enum WorkerActivity {
        /** It serves at least one shard. */
        SERVING,
        /** It is downloading or loading its shards. */
        PREPARING,
        /** Downloading or loading failed and is being retried. */
        FAILING,
        /** Peers cannot connect to it. */
        UNREACHABLE,
        /** It is in reserve, because other workers cover all models. */
        SPARE,
        /** It is idle because there is no model, or the pool lacks the memory for one. */
        WAITING,
        /** It is handing over its shards before it shuts down. */
        LEAVING,
        /** It was excluded for computing wrong results. */
        EXCLUDED,
        /** Its account is suspended. */
        SUSPENDED,
        /** It is offline. */
        AWAY
    }

    private record Row(WorkerActivity activity, WorkerStatus worker) {}

    /**
     * Creates a listing from a pool status.
     *
     * @param displayNames maps a worker id to the name that the viewer may see
     * @param labels like {@code displayNames}, but to the machine's own name and its owner
     * @param sinceMillis maps a worker id to the Unix time of its last state change; 0 if unknown
     */
    public WorkerListing(
            PoolStatus status,
            UnaryOperator<String> displayNames,
            UnaryOperator<String> labels,
            ToLongFunction<String> sinceMillis) {
        this.displayNames = displayNames;
        this.labels = labels;
        this.sinceMillis = sinceMillis;
        this.status = status;
        this.coverageIncomplete =
                status.getModelsCount() == 0
                        || status.getModelsList().stream()
                                .anyMatch(model -> model.getMissingCount() > 0);
    }

    /** Returns this listing for a guest, who sees the names of these workers. */
    public WorkerListing naming(Set<String> own) {
        if (own.isEmpty()) {
            return this;
        }
        Map<String, String> ownLabels =
                status.getWorkersList().stream()
                        .filter(worker -> own.contains(worker.getHello().getWorkerId()))
                        .collect(
                                Collectors.toMap(
                                        worker -> worker.getHello().getWorkerId(), Outages::label));
        WorkerListing listing =
                new WorkerListing(
                        status,
                        displayNames,
                        id -> ownLabels.containsKey(id) ? ownLabels.get(id) : labels.apply(id),
                        sinceMillis);
        listing.ordered = ordered();
        return listing;
    }

    /** Sorts lazily, because sorting a large pool is slow. */
    private List<WorkerStatus> ordered() {
        if (ordered.isEmpty()) {
            ordered =
                    status.getWorkersList().stream()
                            .map(worker -> new Row(activity(worker), worker))
                            .sorted(
                                    Comparator.comparing(Row::activity)
                                            .thenComparing(
                                                    row -> row.worker().getHello().getWorkerId()))
                            .map(Row::worker)
                            .toList();
        }
        return ordered;
    }

    /**
     * Whether tokens to or from the worker pass a coordinator, because a link has not become
     * direct.
     */
    static boolean isRelayed(WorkerStatus worker) {
        return (worker.getPresent() || worker.getLeaving())
                && worker.getReach() == ReachState.REACH_STATE_RELAYED
                && !LinkKinds.areAllDirect(worker);
    }

    static WorkerActivity activity(WorkerStatus worker) {
        if (!worker.getExcluded().isEmpty()) {
            return worker.getAccountSuspended()
                    ? WorkerActivity.SUSPENDED
                    : WorkerActivity.EXCLUDED;
        }
        if (worker.getLeaving()) {
            return WorkerActivity.LEAVING;
        }
        if (!worker.getPresent()) {
            return WorkerActivity.AWAY;
        }
        WorkerActivity activity = WorkerActivity.SPARE;
        for (ShardReport shard : worker.getShardsList()) {
            WorkerActivity shardActivity = activityOf(shard.getState());
            activity = shardActivity.compareTo(activity) < 0 ? shardActivity : activity;
        }
        return switch (worker.getReach()) {
            case REACH_STATE_TESTING, REACH_STATE_UNREACHABLE -> WorkerActivity.UNREACHABLE;
            default -> activity;
        };
    }

    private static WorkerActivity activityOf(ShardState state) {
        return switch (state) {
            case SHARD_STATE_SERVING, SHARD_STATE_DRAINING -> WorkerActivity.SERVING;
            case SHARD_STATE_FETCHING, SHARD_STATE_LOADING -> WorkerActivity.PREPARING;
            case SHARD_STATE_FAILED -> WorkerActivity.FAILING;
            case SHARD_STATE_UNSPECIFIED, UNRECOGNIZED -> WorkerActivity.SPARE;
        };
    }

    /**
     * Returns one page of workers as JSON fields.
     *
     * @param first the zero-based offset
     * @param count the page size, capped at {@link #MAX_PAGE_SIZE}
     * @param search a name substring, an activity or "relayed", which finds the few workers that
     *     need attention in a large pool; empty for all
     */
    public Map<String, Object> page(int first, int count, String search) {
        String query = search.toLowerCase(Locale.ROOT);
        List<WorkerStatus> matches =
                query.isEmpty()
                        ? ordered()
                        : ordered().stream()
                                .filter(worker ->
                                        searchName(worker).contains(query)
                                                || activityLabel(worker).equals(query)
                                                || (query.equals("relayed") && isRelayed(worker)))
                                .toList();
        int from = Math.clamp(first, 0, matches.size());
        int end = Math.min(matches.size(), from + Math.clamp(count, 0, MAX_PAGE_SIZE));
        List<Map<String, Object>> data = new ArrayList<>();
        matches.subList(from, end).forEach(worker -> data.add(workerJson(worker)));
        Map<String, Object> page = new LinkedHashMap<>();
        page.put("object", "list");
        page.put("total", matches.size());
        page.put("first", from);
        page.put("data", data);
        return page;
    }

    private String searchName(WorkerStatus worker) {
        String id = worker.getHello().getWorkerId();
        return (displayNames.apply(id) + " " + labels.apply(id)).toLowerCase(Locale.ROOT);
    }

    private String activityLabel(WorkerStatus worker) {
        WorkerActivity activity = activity(worker);
        WorkerActivity effective =
                activity == WorkerActivity.SPARE && coverageIncomplete
                        ? WorkerActivity.WAITING
                        : activity;
        return effective.name().toLowerCase(Locale.ROOT);
    }

    private Map<String, Object> workerJson(WorkerStatus worker) {
        var hello = worker.getHello();
        long cells = 0;
        long reserved = 0;
        int sessions = 0;
        for (ShardReport shard : worker.getShardsList()) {
            cells += shard.getKvCells();
            reserved += shard.getKvReserved();
            sessions += shard.getSessions();
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("machine", displayNames.apply(hello.getWorkerId()));
        fields.put("name", labels.apply(hello.getWorkerId()));
        fields.put("paused", worker.getPaused());
        fields.put("resumes_at", worker.getResumesAtMillis() / 1_000);
        fields.put("doing", activityLabel(worker));
        fields.put("since", sinceMillis.applyAsLong(hello.getWorkerId()) / 1_000);
        fields.put("memory_bytes", PoolCapacity.lentBytes(worker));
        fields.put("card_bytes", worker.getCardBytes());
        fields.put("threads", hello.getThreads());
        fields.put("library", hello.getLibrary());
        fields.put("weight_bytes_per_second", hello.getDecodeBytesPerSecond());
        fields.put("sessions", sessions);
        fields.put("load_percent", cells == 0 ? 0 : reserved * 100 / cells);
        if (hello.getLendsEngine()) {
            long slots =
                    worker.getEnginesList().stream()
                            .mapToLong(engine -> engine.getShard().getMaxSessions())
                            .sum();
            fields.put("load_percent", slots == 0 ? 0 : Math.min(100, sessions * 100L / slots));
            fields.put("engines", StatusFields.engines(worker));
        }
        if (!worker.getExcludedWith().isEmpty()) {
            fields.put("excluded_with", labels.apply(worker.getExcludedWith()));
        }
        fields.put("relayed", isRelayed(worker));
        fields.put(
                "links",
                worker.getLatenciesList().stream()
                        .filter(link -> link.getMicros() > 0)
                        .map(this::linkJson)
                        .toList());
        fields.put("parts", worker.getShardsList().stream().map(WorkerListing::shardJson).toList());
        return fields;
    }

    private Map<String, Object> linkJson(PeerLatency link) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("to", displayNames.apply(link.getWorkerId()));
        fields.put("name", labels.apply(link.getWorkerId()));
        fields.put("kind", LinkKinds.name(link.getKind()));
        fields.put("one_way_micros", link.getMicros());
        return fields;
    }

    private static Map<String, Object> shardJson(ShardReport shard) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("model", shard.getModelId());
        fields.put("blocks", List.of(shard.getSpan().getFirst(), shard.getSpan().getEnd()));
        fields.put(
                "state",
                shard.getState().name().replace("SHARD_STATE_", "").toLowerCase(Locale.ROOT));
        fields.put("bytes_done", shard.getBytesDone());
        fields.put("bytes_total", shard.getBytesTotal());
        return fields;
    }
}
