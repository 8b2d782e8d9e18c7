package coop.sahkar.coordinator.page;

import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;

/** The pool's machines in the order in which they are shown, a page at a time. For one thread. */
public final class WorkerListing {
    /** Most machines of one page. */
    public static final int MOST = 200;

    private final PoolStatus status;

    /** Whether there is something that nobody serves, or nothing to serve. */
    private final boolean lacking;

    private List<WorkerStatus> ordered = List.of();
    private final UnaryOperator<String> names;
    private final ToLongFunction<String> since;

    /** What a machine does, or why it does nothing; the order in which they are shown. */
    public enum WorkerActivity {
        /** Answers flow through it. */
        SERVING,
        /** It fetches or loads what it is to serve. */
        PREPARING,
        /** It could not fetch or load that, and tries again. */
        FAILING,
        /** Nobody reaches it. */
        UNREACHABLE,
        /** Others have all that the pool needs; it is a reserve. */
        SPARE,
        /** It has nothing to do: there is no model, or one that the pool has no room for. */
        WAITING,
        /** It hands over what it does. */
        LEAVING,
        /** It was found to compute wrongly. */
        EXCLUDED,
        /** It is not here. */
        AWAY
    }

    private record Row(WorkerActivity doing, WorkerStatus worker) {}

    /**
     * @param names what whoever looks calls a machine, by its id
     * @param since Unix time since which a machine is as it is, by its id; 0 when not known
     */
    public WorkerListing(
            PoolStatus status, UnaryOperator<String> names, ToLongFunction<String> since) {
        this.names = names;
        this.since = since;
        this.status = status;
        this.lacking =
                status.getModelsCount() == 0
                        || status.getModelsList().stream()
                                .anyMatch(model -> model.getMissingCount() > 0);
    }

    /** Sorted when first somebody wants a page: a large pool takes its time. */
    private List<WorkerStatus> ordered() {
        if (ordered.isEmpty()) {
            ordered =
                    status.getWorkersList().stream()
                            .map(worker -> new Row(doing(worker), worker))
                            .sorted(
                                    Comparator.comparing(Row::doing)
                                            .thenComparing(shown ->
                                                    shown.worker().getHello().getWorkerId()))
                            .map(Row::worker)
                            .toList();
        }
        return ordered;
    }

    /** All the memory that it lends: the machine's own and that of its graphics cards. */
    public static long lentBytes(WorkerStatus worker) {
        return worker.getHello().getMemoryBytes() + worker.getCardBytes();
    }

    /** What it does, or why it does nothing. */
    static WorkerActivity doing(WorkerStatus worker) {
        if (!worker.getExcluded().isEmpty()) {
            return WorkerActivity.EXCLUDED;
        }
        if (worker.getLeaving()) {
            return WorkerActivity.LEAVING;
        }
        if (!worker.getPresent()) {
            return WorkerActivity.AWAY;
        }
        WorkerActivity doing = WorkerActivity.SPARE;
        for (ShardReport shard : worker.getShardsList()) {
            WorkerActivity one = part(shard.getState());
            doing = one.compareTo(doing) < 0 ? one : doing;
        }
        return switch (worker.getReach()) {
            case REACH_STATE_TESTING, REACH_STATE_UNREACHABLE -> WorkerActivity.UNREACHABLE;
            default -> doing;
        };
    }

    private static WorkerActivity part(ShardState state) {
        return switch (state) {
            case SHARD_STATE_SERVING, SHARD_STATE_DRAINING -> WorkerActivity.SERVING;
            case SHARD_STATE_FETCHING, SHARD_STATE_LOADING -> WorkerActivity.PREPARING;
            case SHARD_STATE_FAILED -> WorkerActivity.FAILING;
            case SHARD_STATE_UNSPECIFIED, UNRECOGNIZED -> WorkerActivity.SPARE;
        };
    }

    /**
     * A page of them.
     *
     * @param first number of the first, from 0
     * @param count at most so many, and at most {@link #MOST}
     * @param search a part of their names, or what they do: among ten thousand, the few that need
     *     somebody are on no first page; empty for all
     */
    public Map<String, Object> page(int first, int count, String search) {
        String wanted = search.toLowerCase(Locale.ROOT);
        List<WorkerStatus> found =
                wanted.isEmpty()
                        ? ordered()
                        : ordered().stream()
                                .filter(worker ->
                                        name(worker).contains(wanted)
                                                || does(worker).equals(wanted))
                                .toList();
        int from = Math.clamp(first, 0, found.size());
        int end = Math.min(found.size(), from + Math.clamp(count, 0, MOST));
        List<Map<String, Object>> data = new ArrayList<>();
        found.subList(from, end).forEach(worker -> data.add(machine(worker)));
        Map<String, Object> page = new LinkedHashMap<>();
        page.put("object", "list");
        page.put("total", found.size());
        page.put("first", from);
        page.put("data", data);
        return page;
    }

    private String name(WorkerStatus worker) {
        return names.apply(worker.getHello().getWorkerId()).toLowerCase(Locale.ROOT);
    }

    private String does(WorkerStatus worker) {
        WorkerActivity doing = doing(worker);
        WorkerActivity why =
                doing == WorkerActivity.SPARE && lacking ? WorkerActivity.WAITING : doing;
        return why.name().toLowerCase(Locale.ROOT);
    }

    private Map<String, Object> machine(WorkerStatus worker) {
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
        fields.put("machine", names.apply(hello.getWorkerId()));
        fields.put("doing", does(worker));
        fields.put("since", since.applyAsLong(hello.getWorkerId()) / 1_000);
        fields.put("memory_bytes", lentBytes(worker));
        fields.put("card_bytes", worker.getCardBytes());
        fields.put("threads", hello.getThreads());
        fields.put("library", hello.getLibrary());
        fields.put("weight_bytes_per_second", hello.getDecodeBytesPerSecond());
        fields.put("sessions", sessions);
        fields.put("load_percent", cells == 0 ? 0 : reserved * 100 / cells);
        fields.put("relayed", worker.getReach().name().endsWith("RELAYED"));
        fields.put("parts", worker.getShardsList().stream().map(WorkerListing::shard).toList());
        return fields;
    }

    private static Map<String, Object> shard(ShardReport shard) {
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
