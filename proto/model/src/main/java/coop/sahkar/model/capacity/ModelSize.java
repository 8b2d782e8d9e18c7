package coop.sahkar.model.capacity;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.stream.IntStream;

/**
 * What a model needs from a pool. Every figure of memory that people see comes from here.
 *
 * @param neededBytes its memory in a typical split, with a KV cache of {@link #USEFUL_POSITIONS}
 * @param unitBytes the memory of its largest part that cannot be split
 * @param tokenBytes the weight bytes that are read for one token
 */
public record ModelSize(long neededBytes, long unitBytes, long tokenBytes) {
    /** A KV cache for a long chat. Placement allocates more if it can, and less if it must. */
    public static final int USEFUL_POSITIONS = 4096;

    /** The figure assumes this many stages, so that it is the same in every pool. */
    private static final int STAGES = 3;

    /**
     * Computes the sizes.
     *
     * @param activeShare the share of the layers' weights that one token uses; 1 without experts
     */
    public static ModelSize of(
            ModelFootprint footprint, Cuts cuts, int contextLength, double activeShare) {
        int positions = Math.min(contextLength, USEFUL_POSITIONS);
        int units = cuts.units();
        int stages = Math.min(STAGES, units);
        long needed =
                IntStream.range(0, stages)
                        .mapToObj(stage ->
                                cuts.span(stage * units / stages, (stage + 1) * units / stages))
                        .mapToLong(span -> footprint.memoryBytes(span, positions, KvMode.F16))
                        .sum();
        long unit =
                IntStream.range(0, units)
                        .mapToLong(first ->
                                footprint.memoryBytes(
                                        cuts.span(first, first + 1), positions, KvMode.F16))
                        .max()
                        .orElse(0);
        long layers = footprint.blockBytes().sum(new Span(0, cuts.blockCount()));
        return new ModelSize(needed, unit, (long) (layers * activeShare) + footprint.outputBytes());
    }
}
