package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Gives KV caches the memory that a plan leaves unused, and takes it back when a plan needs it. The
 * {@link Planner} sees no cache above {@link PlanModel#desiredPositions}, so replicas and other
 * models come first. A worker reloads a shard whose cache changes its size. Pure.
 */
final class KvCacheSizer {
    /** Unused memory enlarges a cache until this many sessions of the longest length fit. */
    private static final int MAX_SESSIONS = 4;

    private final PlanInput input;

    /** The input as the planner saw it. */
    private final PlanInput capped;

    private final Plan plan;
    private final Map<String, ModelAllocation> models = new TreeMap<>();
    private final Map<String, PlanWorker> workers = new TreeMap<>();
    private final SortedMap<String, List<AssignedShard>> sized = new TreeMap<>();

    /** By model, the span of each shard that serves and stays. */
    private final Map<String, List<Span>> served = new TreeMap<>();

    /** The plan that follows once this one is served, which adds the standby replicas. */
    private @Nullable Plan successor;

    private KvCacheSizer(PlanInput input) {
        this.input = input;
        this.capped = cap(input);
        this.plan = Planner.plan(capped);
    }

    static Plan plan(PlanInput input) {
        return new KvCacheSizer(input).sizeCaches();
    }

    /** Returns the input with no KV cache above its model's target size. */
    static PlanInput cap(PlanInput input) {
        Map<String, Integer> caps = new TreeMap<>();
        input.models()
                .forEach(
                        model -> caps.put(model.id(), model.desiredPositions(input.kvPositions())));
        UnaryOperator<AssignedShard> capShard =
                shard ->
                        shard.withKvCells(
                                Math.min(
                                        shard.kvCells(),
                                        caps.getOrDefault(shard.modelId(), shard.kvCells())));
        UnaryOperator<PlanWorker> capWorker =
                worker -> worker.serving(worker.serving().stream().map(capShard).toList());
        Placement current = input.current();
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>(current.assignments());
        assignments.replaceAll((_, shards) -> shards.stream().map(capShard).toList());
        return new PlanInput(
                input.workers().stream().map(capWorker).toList(),
                input.leaving().stream().map(capWorker).toList(),
                input.models(),
                new Placement(current.generation(), current.parent(), assignments),
                input.kvPositions(),
                input.minKvPositions(),
                input.distances(),
                input.published());
    }

    private Plan sizeCaches() {
        var modes = input.kvModes();
        input.models().forEach(model -> models.put(model.id(), new ModelAllocation(model, modes)));
        input.workers().forEach(worker -> workers.put(worker.id(), worker));
        capped.workers().forEach(worker -> addServedSpans(worker, _ -> true));
        // A leaving worker counts only for a model that depends on it.
        Set<String> dependent = new TreeSet<>(models.keySet());
        dependent.removeIf(this::isServed);
        capped.leaving().forEach(worker -> addServedSpans(worker, dependent::contains));
        plan.assignments().forEach((id, shards) -> sized.put(id, sizeCaches(id, shards)));
        sized.values().removeIf(List::isEmpty);
        return plan.withAssignments(sized);
    }

    /**
     * Keeps the caches of a worker's current shards if they fit, and enlarges those of new ones.
     * New shards wait if making room for them would interrupt a model, unless they complete another
     * or belong to its next chain.
     */
    private List<AssignedShard> sizeCaches(String workerId, List<AssignedShard> planned) {
        PlanWorker worker = workers.get(workerId);
        List<AssignedShard> seen = capped.current().of(workerId);
        List<AssignedShard> shards = new ArrayList<>(planned);
        boolean urgent =
                planned.stream()
                        .anyMatch(shard -> !seen.contains(shard) && !isServed(shard.modelId()));
        for (int i = 0; i < shards.size(); i++) {
            int index = seen.indexOf(planned.get(i));
            AssignedShard actual = index < 0 ? null : input.current().of(workerId).get(index);
            if (actual != null && !actual.equals(planned.get(i))) {
                shards.set(i, actual);
                if (worker != null
                        && worker.reporting()
                        && freeBytes(worker, shards) < 0
                        && (tryReload(worker, actual)
                                || ((urgent || movesBoundary(actual, planned, seen))
                                        && isOnlyReplica(actual)))) {
                    shards.set(i, planned.get(i));
                }
            }
        }
        for (int i = shards.size() - 1; worker != null && i >= 0; i--) {
            if (seen.contains(planned.get(i))) {
                continue;
            }
            if (!shards.equals(planned) && freeBytes(worker, shards) < 0) {
                shards.remove(i);
            } else if (worker.reporting()) {
                shards.set(i, enlarge(worker, shards.get(i), shards));
            }
        }
        return shards;
    }

    /** Takes a shard out of service for a reload, unless its model needs it to stay served. */
    private boolean tryReload(PlanWorker worker, AssignedShard shard) {
        if (!worker.serves(shard) || !isServed(shard.modelId())) {
            return true;
        }
        List<Span> spans = servedSpans(shard.modelId());
        spans.remove(shard.span());
        if (!isServed(shard.modelId())) {
            spans.add(shard.span());
            return false;
        }
        return true;
    }

    /** True if a worker gets a shard of the same model with a span that no worker serves yet. */
    private boolean movesBoundary(
            AssignedShard old, List<AssignedShard> planned, List<AssignedShard> seen) {
        return planned.stream()
                .anyMatch(shard ->
                        shard.modelId().equals(old.modelId())
                                && !seen.contains(shard)
                                && !servedSpans(shard.modelId()).contains(shard.span()));
    }

    private void addServedSpans(PlanWorker worker, Predicate<String> ofModel) {
        plan.assignments().getOrDefault(worker.id(), List.of()).stream()
                .filter(shard ->
                        ofModel.test(shard.modelId()) && worker.reporting() && worker.serves(shard))
                .forEach(shard -> servedSpans(shard.modelId()).add(shard.span()));
    }

    private boolean isOnlyReplica(AssignedShard shard) {
        return plan.assignments().values().stream()
                        .flatMap(List::stream)
                        .filter(other -> other.withKvCells(shard.kvCells()).equals(shard))
                        .count()
                == 1;
    }

    private boolean isServed(String modelId) {
        ModelAllocation model = models.get(modelId);
        return model != null
                && Chains.minStages(model.blockCount(), new TreeSet<>(servedSpans(modelId))) > 0;
    }

    private List<Span> servedSpans(String modelId) {
        return served.computeIfAbsent(modelId, _ -> new ArrayList<>());
    }

    /**
     * Doubles a new shard's cache while as much memory again stays free for the prefix cache. On a
     * GPU it must not displace weights. An operator who lowers the policy's size wants small
     * caches.
     */
    private AssignedShard enlarge(PlanWorker worker, AssignedShard shard, List<AssignedShard> all) {
        PlanModel model = model(shard).spec();
        long maxCells =
                Math.min(Limits.MAX_POSITIONS, (long) MAX_SESSIONS * model.sessionPositions());
        if (2L * shard.kvCells() > maxCells
                || shard.kvCells() < model.desiredPositions(input.kvPositions())
                || input.kvPositions() < Policy.INITIAL.kvPositions()
                || model.footprint().profile().encoder()) {
            return shard;
        }
        List<AssignedShard> coming =
                new ArrayList<>(successor().assignments().getOrDefault(worker.id(), List.of()));
        coming.removeAll(plan.assignments().getOrDefault(worker.id(), List.of()));
        coming.addAll(all);
        long free =
                freeBytes(worker, coming)
                        + bytes(worker, shard)
                        - (worker.gpus().bytes() > 0 ? worker.memoryBytes() : 0);
        SpanCosts costs = model(shard).costs();
        int cells = shard.kvCells();
        while (2L * cells <= maxCells && costs.memoryBytes(shard.span(), 4 * cells) <= free) {
            cells *= 2;
        }
        return shard.withKvCells(cells);
    }

    private Plan successor() {
        if (successor == null) {
            successor = Planner.plan(capped.afterApplying(plan));
        }
        return successor;
    }

    private long freeBytes(PlanWorker worker, List<AssignedShard> shards) {
        long used =
                shards.stream()
                        .filter(shard -> models.containsKey(shard.modelId()))
                        .mapToLong(shard -> bytes(worker, shard))
                        .sum();
        return worker.memoryBytes() + worker.gpus().bytes() - used;
    }

    private long bytes(PlanWorker worker, AssignedShard shard) {
        return model(shard)
                .costs()
                .memoryBytes(shard.span(), shard.kvCells(), new WorkerAllocation(worker, 0));
    }

    private ModelAllocation model(AssignedShard shard) {
        return Objects.requireNonNull(models.get(shard.modelId()));
    }
}
