package coop.sahkar.proto;

/**
 * The valid shard boundaries of a model: multiples of its grain, with no shard shorter than the
 * grain. An architecture with a repeating layer pattern (in gemma3, every sixth layer has global
 * attention) does not load with less than one full period, so the last shard takes the remainder.
 *
 * @param blockCount the number of blocks in the model
 * @param grain the period of the layer pattern, at most {@code blockCount}
 */
@Internal
public record Cuts(int blockCount, int grain) {
    public Cuts {
        if (grain < 1 || blockCount < grain) {
            throw new IllegalArgumentException(
                    "%s blocks cannot be cut by %s".formatted(blockCount, grain));
        }
    }

    /** The number of shards in the finest split. */
    public int units() {
        return blockCount / grain;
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
        return new Span(firstUnit * grain, endUnit == units() ? blockCount : endUnit * grain);
    }

    /** Whether both ends of {@code span} are valid shard boundaries. */
    public boolean allow(Span span) {
        return isBoundary(span.first()) && (span.isTail(blockCount) || isBoundary(span.end()));
    }

    private boolean isBoundary(int block) {
        return block % grain == 0 && block / grain < units();
    }
}
