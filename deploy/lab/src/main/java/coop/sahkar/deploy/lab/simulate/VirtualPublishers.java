package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.Span;
import java.util.Collections;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * The sources of model weights. Like {@code sahkar publish}, a publisher exits once workers hold
 * every block; after that, weights come only from workers' disks. Occasionally a publisher returns
 * for a while to reshard its model.
 */
final class VirtualPublishers {
    /** How long coordinators take to notice that a source is unreachable. */
    private static final long DETECTION_MILLIS = 6000;

    private static final long POLL_MILLIS = 5000;
    private static final int MAX_STAGES = 4;

    private final World world;
    private final SeededRandom random;
    private final SortedSet<String> exited = new TreeSet<>();
    private final SortedSet<String> unreachable = new TreeSet<>();

    VirtualPublishers(World world, SeededRandom random) {
        this.world = world;
        this.random = random;
    }

    /** Schedules the exit of a newly published model's publisher. */
    void onPublished(String model) {
        world.scheduler().after(random.between(20_000, 90_000), () -> exitWhenReplicated(model));
    }

    private void exitWhenReplicated(String model) {
        if (!isOnWorkerDisks(model, new Span(0, world.footprint(model).blockCount()))) {
            world.scheduler().after(POLL_MILLIS, () -> exitWhenReplicated(model));
            return;
        }
        world.trace().log(modelName(model), "loses its publisher");
        exited.add(model);
        world.resetAllGapTimers();
        world.scheduler()
                .after(
                        DETECTION_MILLIS,
                        () -> {
                            if (exited.contains(model)) {
                                unreachable.add(model);
                            }
                        });
        world.scheduler().after(random.between(30_000, 200_000), () -> reshard(model));
    }

    private void reshard(String model) {
        VirtualCoordinator coordinator = world.anyCoordinator(random);
        ModelRecord record = world.log().committed().models().get(model);
        if (!world.isInjectingFaults() || coordinator == null || record == null) {
            return;
        }
        int stages = random.below(MAX_STAGES + 1);
        try {
            var _ =
                    coordinator
                            .log()
                            .propose(
                                    new PublishModel(
                                            record.manifest(),
                                            record.sources(),
                                            stages,
                                            world.nowMillis()));
            world.trace().log(modelName(model), "is resharded; minimum stages: " + stages);
            exited.remove(model);
            unreachable.remove(model);
            world.resetAllGapTimers();
            onPublished(model);
        } catch (LogUnavailableException e) {
            world.trace().log(modelName(model), "cannot be resharded now");
        }
    }

    /** Models whose sources the coordinators know to be unreachable. */
    SortedSet<String> unreachable() {
        return Collections.unmodifiableSortedSet(new TreeSet<>(unreachable));
    }

    /** Whether the blocks can be fetched, from a publisher or from live workers. */
    boolean isFetchable(String model, Span span) {
        return !exited.contains(model) || isOnWorkerDisks(model, span);
    }

    private boolean isOnWorkerDisks(String model, Span span) {
        List<Span> held =
                world.workers().stream()
                        .filter(VirtualWorker::isAvailable)
                        .flatMap(worker -> worker.onDisk().stream())
                        .filter(shard -> shard.modelId().equals(model))
                        .map(shard -> shard.span())
                        .toList();
        return coop.sahkar.coordinator.routing.Coverage.missing(span.end(), held).stream()
                .noneMatch(missing -> missing.overlaps(span));
    }

    private static String modelName(String model) {
        return model.substring(0, model.indexOf('@'));
    }
}
