package coop.sahkar.model.capacity;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.stream.IntStream;

/** The memory that a model needs from a pool, as commands and pages show it. */
public final class ModelSize {
    /** The shortest context that is useful for a chat. */
    public static final int USEFUL_POSITIONS = 4096;

    /** The figure assumes this many stages, so that it is the same in every pool. */
    private static final int STAGES = 3;

    private ModelSize() {}

    /** Returns a model's memory in a typical split, with an F16 KV cache of this many tokens. */
    public static long bytes(ModelFootprint footprint, Cuts cuts, int tokens) {
        int units = cuts.units();
        int stages = Math.min(STAGES, units);
        return IntStream.range(0, stages)
                .mapToObj(stage -> cuts.span(stage * units / stages, (stage + 1) * units / stages))
                .mapToLong(span -> footprint.memoryBytes(span, tokens, KvMode.F16))
                .sum();
    }
}
