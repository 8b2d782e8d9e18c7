package coop.sahkar.proto;

import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;

/**
 * The valid shard boundaries of a model. They divide it into units, the shards of its finest split.
 *
 * @param blockCount the number of blocks in the model
 * @param starts the first block of each unit, ascending from 0
 */
@Internal
public record Cuts(int blockCount, List<Integer> starts) {
    public Cuts {
        starts = List.copyOf(starts);
        if (!isValid(blockCount, starts)) {
            throw new IllegalArgumentException(
                    "%s blocks cannot be split at %s".formatted(blockCount, starts));
        }
    }

    /**
     * Allows the multiples of a grain, with no shard shorter than the grain. An architecture with a
     * repeating layer pattern (in gemma3, every sixth layer has global attention) does not load
     * with less than one full period, so the last shard takes the remainder.
     *
     * @param grain the period of the layer pattern, at most {@code blockCount}
     */
    public Cuts(int blockCount, int grain) {
        this(blockCount, multiples(blockCount, grain));
    }

    private static List<Integer> multiples(int blockCount, int grain) {
        if (grain < 1 || blockCount < grain) {
            throw new IllegalArgumentException(
                    "%s blocks cannot be cut by %s".formatted(blockCount, grain));
        }
        return IntStream.range(0, blockCount / grain).mapToObj(unit -> unit * grain).toList();
    }

    /** Whether the blocks ascend from 0 and lie within the model. */
    public static boolean isValid(int blockCount, List<Integer> starts) {
        return !starts.isEmpty()
                && starts.get(0) == 0
                && starts.get(starts.size() - 1) < blockCount
                && IntStream.range(1, starts.size())
                        .allMatch(unit -> starts.get(unit - 1) < starts.get(unit));
    }

    /** The number of shards in the finest split. */
    public int units() {
        return starts.size();
    }

    /** The blocks in the shortest unit. */
    public int grain() {
        return IntStream.range(0, units())
                .map(unit -> blockOf(unit + 1) - blockOf(unit))
                .min()
                .orElseThrow();
    }

    /** The first block of a unit; the block count for {@link #units}. */
    public int blockOf(int unit) {
        return unit == units() ? blockCount : starts.get(unit);
    }

    /** The unit that contains a block; {@link #units} for the block count. */
    public int unitOf(int block) {
        int found = Collections.binarySearch(starts, block);
        return block == blockCount ? units() : found >= 0 ? found : -found - 2;
    }

    /**
     * The blocks of the units {@code [firstUnit, endUnit)}.
     *
     * @throws IllegalArgumentException if the units are out of range
     */
    public Span span(int firstUnit, int endUnit) {
        if (endUnit > units()) {
            throw new IllegalArgumentException("unit %s of %s".formatted(endUnit - 1, units()));
        }
        return new Span(blockOf(firstUnit), blockOf(endUnit));
    }

    /** Whether both ends of {@code span} are valid shard boundaries. */
    public boolean allow(Span span) {
        return isBoundary(span.first()) && (span.isTail(blockCount) || isBoundary(span.end()));
    }

    private boolean isBoundary(int block) {
        return Collections.binarySearch(starts, block) >= 0;
    }
}
