package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Says why a model cannot be placed, in a sentence a person can act on. */
final class ShortfallMessages {
    private static final long KILO = 1000;
    private static final long MEGA = 1_000_000;
    private static final long GIGA = 1_000_000_000;

    /** Workers that are named at most. */
    private static final int MOST_NAMED = 3;

    private static final String WITHDRAW =
            " Or remove another model with \"sahkar models withdraw NAME\", which takes effect after the pool's notice period.";

    private ShortfallMessages() {}

    /**
     * @param here the workers, with what other models have left of them
     * @param kvCells the fewest KV positions worth placing it for
     */
    static String of(ModelAllocation holding, List<WorkerAllocation> here, int kvCells) {
        PlanModel model = holding.model();
        if (here.isEmpty()) {
            return "%s waits for workers: none is here. Start one with \"sahkar worker\"."
                    .formatted(model.name());
        }
        List<WorkerAllocation> able = here.stream().filter(load -> load.canLoad(model)).toList();
        if (able.isEmpty()) {
            return "%s needs llama.cpp %s or newer, which no worker here has. Start one with \"sahkar worker --llama DIR\"."
                    .formatted(model.name(), model.oldestRelease().title());
        }
        List<Span> lost = holding.unobtainable();
        if (!lost.isEmpty()) {
            return lost(model, lost);
        }
        if (able.stream().allMatch(WorkerAllocation::atShardLimit)) {
            return "%s cannot be placed: every worker holds the maximum of %d shards. Start another worker.%s"
                    .formatted(model.name(), Limits.MAX_ASSIGNED_SHARDS, WITHDRAW);
        }
        String shortfall = memory(holding, able, kvCells);
        return able.size() == here.size()
                ? shortfall
                : "%s Of %d workers, %d have a llama.cpp older than %s and cannot load it."
                        .formatted(
                                shortfall,
                                here.size(),
                                here.size() - able.size(),
                                model.oldestRelease().title());
    }

    /**
     * Models whose bytes nobody here has any more, with the reason by model id. Also where workers
     * were told to fetch them: those go on trying, and would be said to be fetching for ever.
     */
    static SortedMap<String, String> ofLost(PlanInput view) {
        SortedMap<String, ModelAllocation> models = new TreeMap<>();
        view.models().stream()
                .filter(model -> !model.sourced())
                .forEach(model -> models.put(model.id(), new ModelAllocation(model)));
        SortedMap<String, String> reasons = new TreeMap<>();
        if (models.isEmpty() || !view.allHeard()) {
            return reasons;
        }
        PlacementSeeder.hear(view, models);
        models.forEach((id, model) -> {
            List<Span> lost = model.unobtainable();
            if (!lost.isEmpty()) {
                reasons.put(id, lost(model.model(), lost));
            }
        });
        return reasons;
    }

    private static String lost(PlanModel model, List<Span> blocks) {
        return "%s waits for workers that hold %s: no worker here serves them and no publisher offers them. Start those workers again, or publish the file again."
                .formatted(model.name(), Coverage.inWords(blocks));
    }

    private static String memory(
            ModelAllocation holding, List<WorkerAllocation> loads, int kvCells) {
        PlanModel model = holding.model();
        Span all = new Span(0, holding.blocks());
        int stages = Math.min(loads.size(), model.cuts().units());
        long needed =
                holding.costs().bytes(all, kvCells)
                        + (stages - 1) * holding.costs().bufferBytes(false, kvCells);
        long free = loads.stream().mapToLong(l -> Math.max(0, l.freeBytes())).sum();
        if (free < needed) {
            boolean others =
                    loads.stream().anyMatch(load -> load.shards().size() > load.parts(holding));
            return "%s needs %s more memory: it takes %s, and %s. Lend more, or start another worker.%s"
                    .formatted(
                            model.name(),
                            size(needed - free),
                            size(needed),
                            lent(loads, free),
                            others ? WITHDRAW : "");
        }
        long weights = holding.costs().weightBytes(all);
        List<WorkerAllocation> small =
                loads.stream().filter(load -> load.diskRoom() < weights).toList();
        if (small.size() == loads.size()) {
            return "%s needs %s of disk space: %s. Make room there, or lend more with --disk."
                    .formatted(
                            model.name(),
                            size(weights),
                            small.stream()
                                    .limit(MOST_NAMED)
                                    .map(load ->
                                            "%s can take %s"
                                                    .formatted(load.id(), size(load.diskRoom())))
                                    .collect(Collectors.joining(", ")));
        }
        long largest = loads.stream().mapToLong(WorkerAllocation::freeBytes).max().orElse(0);
        return ("%s does not fit: it takes %s and there is %s in all, but in pieces too "
                        + "small for its %d-block cuts (the largest is %s). Lend more memory on one worker.")
                .formatted(
                        model.name(),
                        size(needed),
                        size(free),
                        model.cuts().grain(),
                        size(largest));
    }

    private static String lent(List<WorkerAllocation> loads, long free) {
        long lent = loads.stream().mapToLong(WorkerAllocation::memoryBytes).sum();
        String workers = loads.size() == 1 ? "1 worker lends" : loads.size() + " workers lend";
        String rest = lent == free ? "" : " of which other models leave " + size(free);
        return workers + " " + size(lent) + rest;
    }

    /** Bytes as people read them, rounded up. */
    static String size(long bytes) {
        if (bytes >= GIGA) {
            return String.format(Locale.ROOT, "%.1f GB", (double) bytes / GIGA);
        }
        if (bytes >= MEGA) {
            return Math.ceilDiv(bytes, MEGA) + " MB";
        }
        return Math.ceilDiv(bytes, KILO) + " kB";
    }
}
