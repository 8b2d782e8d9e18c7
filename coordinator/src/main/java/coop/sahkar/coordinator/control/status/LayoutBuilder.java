package coop.sahkar.coordinator.control.status;

import coop.sahkar.coordinator.control.assignment.WorkerAdapter;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.placement.Replica;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.LayoutStage;
import coop.sahkar.proto.v1.ModelLayout;
import coop.sahkar.proto.v1.ShardReport;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Describes for the status which workers serve a model, and what each adds. Pure. */
final class LayoutBuilder {
    private static final int MAX_SPARES = 8;

    /** A token that spends less on links gets no advice about drafts; a busy LAN can come close. */
    private static final int DISTANT_MICROS = 20_000;

    private final PoolState state;
    private final ModelRecord model;
    private final List<Stage> planned;
    private final Map<Stage, ShardReport> serving =
            new TreeMap<>(Comparator.comparing(Stage::span).thenComparing(Stage::workerId));

    private record Stage(String workerId, Span span) {}

    /** Takes the workers that hold the model, and the chain that placement wants. */
    LayoutBuilder(
            PoolState state,
            ModelRecord model,
            Collection<WorkerPresence> holders,
            List<Replica> primary) {
        this.state = state;
        this.model = model;
        this.planned = primary.stream().map(one -> new Stage(one.workerId(), one.span())).toList();
        for (WorkerPresence worker : holders) {
            worker.shards().stream()
                    .filter(shard ->
                            shard.serving()
                                    && !shard.isEngine()
                                    && shard.modelId().equals(model.id()))
                    .forEach(shard ->
                            serving.put(
                                    new Stage(worker.workerId(), shard.span()),
                                    WorkerAdapter.report(shard)));
        }
    }

    /**
     * Returns the layout; empty if some layers are not served.
     *
     * @param fitsOneWorker whether some worker lends the memory for the whole model
     * @param host the worker whose machine also runs the only coordinator
     */
    Optional<ModelLayout> build(boolean fitsOneWorker, Optional<String> host) {
        List<Stage> onTarget = shortestChain(planned::contains);
        List<Stage> chain = onTarget.isEmpty() ? shortestChain(_ -> true) : inUse(onTarget);
        if (chain.isEmpty()) {
            return Optional.empty();
        }
        List<String> workers = workers(chain);
        ModelLayout.Builder layout = ModelLayout.newBuilder().setReason("whole");
        if (workers.size() > 1) {
            boolean fits =
                    fitsOneWorker
                            || workers.stream()
                                    .anyMatch(id ->
                                            !shortestChain(stage -> stage.workerId.equals(id))
                                                    .isEmpty());
            layout.setReason(!fits ? "memory" : model.minStages() > 1 ? "requested" : "speed")
                    .setLinkMicros(report(chain.getFirst()).getLoneOutsideMicros())
                    .setTokensPerTrip(report(chain.getFirst()).getTokensPerTrip())
                    .setDraftLimit(draftLimit(report(chain.getFirst())));
        }
        chain.forEach(stage -> layout.addStages(toWire(stage)));
        serving.keySet().stream()
                .filter(stage ->
                        !chain.contains(stage) && (!onTarget.isEmpty() || !planned.contains(stage)))
                .limit(MAX_SPARES)
                .forEach(stage -> layout.addSpares(toWire(stage)));
        if (onTarget.isEmpty()) {
            planned.forEach(stage -> layout.addNext(toWire(stage)));
        }
        Stream.concat(
                        host.stream(),
                        workers.stream()
                                .filter(id ->
                                        shortestChain(stage -> !stage.workerId.equals(id))
                                                .isEmpty()))
                .distinct()
                .forEach(layout::addEssentialWorkers);
        return Optional.of(layout.build());
    }

    /**
     * Replaces stages by the replicas that requests take: busy ones, or else the fastest measured.
     */
    private List<Stage> inUse(List<Stage> chain) {
        Comparator<ShardReport> order =
                Comparator.comparing((ShardReport shard) -> shard.getSessions() == 0)
                        .thenComparingInt(ShardReport::getLoneDecodeMicros);
        List<Stage> used =
                chain.stream()
                        .map(stage ->
                                serving.keySet().stream()
                                        .filter(other ->
                                                other.span.equals(stage.span)
                                                        && report(other).getLoneDecodeMicros() > 0)
                                        .min(Comparator.comparing(this::report, order))
                                        .orElse(stage))
                        .toList();
        return workers(used).size() == workers(chain).size() ? used : chain;
    }

    private String draftLimit(ShardReport head) {
        ModelRecord draft = DraftChoice.of(state, model).orElse(null);
        if (head.getLoneOutsideMicros() < DISTANT_MICROS && head.getDraftModel().isEmpty()) {
            return "";
        } else if (draft == null) {
            return model.draftModelId().equals(DraftChoice.NONE) ? "off" : "missing";
        } else if (head.getDraftModel().isEmpty()) {
            return "not_running";
        }
        return DraftChoice.isSibling(draft, model) ? "" : "other_family";
    }

    private static List<String> workers(List<Stage> chain) {
        return chain.stream().map(Stage::workerId).distinct().toList();
    }

    private List<Stage> shortestChain(Predicate<Stage> usable) {
        Map<Integer, List<Stage>> byEnd = new TreeMap<>(Map.of(0, List.of()));
        for (Stage stage : serving.keySet()) {
            List<Stage> before = byEnd.get(stage.span.first());
            List<Stage> known = byEnd.get(stage.span.end());
            if (before != null
                    && usable.test(stage)
                    && (known == null || before.size() + 1 < known.size())) {
                byEnd.put(
                        stage.span.end(),
                        Stream.concat(before.stream(), Stream.of(stage)).toList());
            }
        }
        return byEnd.getOrDefault(model.manifest().blockCount(), List.of());
    }

    private ShardReport report(Stage stage) {
        return serving.getOrDefault(stage, ShardReport.getDefaultInstance());
    }

    private LayoutStage toWire(Stage stage) {
        return LayoutStage.newBuilder()
                .setWorkerId(stage.workerId)
                .setSpan(Wire.toWire(stage.span))
                .setComputeMicros(report(stage).getLoneDecodeMicros())
                .build();
    }
}
