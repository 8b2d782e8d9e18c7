package coop.sahkar.deploy.simulate;

import coop.sahkar.coordinator.state.Command.PublishModel;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.Span;
import java.util.Collections;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * Who offers the bytes of models. A publisher that ends does so once workers hold every block, as
 * 'sahkar publish' does; from then on bytes come from workers' disks alone. Now and then one is
 * back for a while, to have its model cut anew.
 */
final class VirtualPublishers {
    /** After which coordinators know that a source is silent. */
    private static final long NOTICED_MILLIS = 6000;

    private static final long LOOK_MILLIS = 5000;
    private static final int MOST_STAGES = 4;

    private final World world;
    private final SeededRandom chance;
    private final SortedSet<String> ended = new TreeSet<>();
    private final SortedSet<String> silent = new TreeSet<>();

    VirtualPublishers(World world, SeededRandom chance) {
        this.world = world;
        this.chance = chance;
    }

    /** A model was published, and its publisher will not stay. */
    void published(String model) {
        world.agenda().after(chance.between(20_000, 90_000), () -> ends(model));
    }

    private void ends(String model) {
        if (!onDisks(model, new Span(0, world.footprint(model).blockCount()))) {
            world.agenda().after(LOOK_MILLIS, () -> ends(model));
            return;
        }
        world.trace().say(name(model), "has no publisher any more");
        ended.add(model);
        world.disturbedAll();
        world.agenda()
                .after(
                        NOTICED_MILLIS,
                        () -> {
                            if (ended.contains(model)) {
                                silent.add(model);
                            }
                        });
        world.agenda().after(chance.between(30_000, 200_000), () -> cutAnew(model));
    }

    private void cutAnew(String model) {
        VirtualCoordinator coordinator = world.anyCoordinator(chance);
        ModelRecord record = world.log().newest().models().get(model);
        if (!world.troubled() || coordinator == null || record == null) {
            return;
        }
        int stages = chance.below(MOST_STAGES + 1);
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
            world.trace().say(name(model), "is to be cut into " + stages);
            ended.remove(model);
            silent.remove(model);
            world.disturbedAll();
            published(model);
        } catch (LogUnavailableException e) {
            world.trace().say(name(model), "cannot be cut anew now");
        }
    }

    /** Models whose sources do not answer, as coordinators know. */
    SortedSet<String> silent() {
        return Collections.unmodifiableSortedSet(new TreeSet<>(silent));
    }

    /** Whether blocks can be fetched now, from a publisher or from workers that are here. */
    boolean offered(String model, Span span) {
        return !ended.contains(model) || onDisks(model, span);
    }

    private boolean onDisks(String model, Span span) {
        List<Span> held =
                world.workers().stream()
                        .filter(VirtualWorker::takesPart)
                        .flatMap(worker -> worker.onDisk().stream())
                        .filter(shard -> shard.modelId().equals(model))
                        .map(shard -> shard.span())
                        .toList();
        return coop.sahkar.coordinator.routing.Coverage.missing(span.end(), held).stream()
                .noneMatch(missing -> missing.overlaps(span));
    }

    private static String name(String model) {
        return model.substring(0, model.indexOf('@'));
    }
}
