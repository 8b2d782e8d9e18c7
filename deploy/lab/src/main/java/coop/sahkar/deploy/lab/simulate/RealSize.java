package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/**
 * The sizes of a scenario in which an agent uses a large model between homes.
 *
 * @param width values per hidden state
 * @param tokens the context to which the agent grows
 * @param rowMillis the time that the slowest workers need for one row at that context
 */
public record RealSize(int width, int tokens, int rowMillis) {
    static final int STAGES = 3;

    /** Each stage has a spare. */
    static final int WORKERS = 2 * STAGES;

    static final int CONTEXT_TOKENS = 131_072;
    static final long UPLINK_BYTES_PER_SECOND = 20_000_000 / 8;
    static final int ONE_WAY_MILLIS = 15;

    /** Production's pages, and its default disk space for boundary logs. */
    static final int LOG_PAGE_BYTES = 256 * 1024;

    static final int LOG_PAGES = 4096;

    private static final int BLOCKS = 12;
    private static final long BLOCK_BYTES = 5_000_000_000L;
    private static final long EMBEDDING_BYTES = 500_000_000;
    private static final long KV_BYTES_PER_POSITION = 16_385;
    private static final long FETCH_BYTES_PER_SECOND = 500_000_000;

    /** The fastest workers of a pool, such as those with a GPU, are this many times as fast. */
    private static final int MAX_SPEED_RATIO = 20;

    static RealSize random(SeededRandom random) {
        return new RealSize(
                random.pick(List.of(2048, 4096, 7168, 16_384)),
                (int) random.logUniform(4000, 100_000),
                (int) random.logUniform(1, 400));
    }

    ModelManifest manifest() {
        return SimulatedModels.of(
                0,
                BLOCKS,
                BLOCK_BYTES,
                EMBEDDING_BYTES,
                1,
                KV_BYTES_PER_POSITION,
                width,
                CONTEXT_TOKENS);
    }

    /** Returns a machine with memory for one stage. */
    Hardware hardware(SeededRandom random) {
        ModelFootprint footprint = Footprints.of(manifest());
        Span tail = new Span(BLOCKS - BLOCKS / STAGES, BLOCKS);
        long memoryBytes =
                footprint.memoryBytes(tail, CONTEXT_TOKENS, KvMode.LEGACY) + BLOCK_BYTES / 2;
        long millis =
                random.happens(0.6)
                        ? rowMillis
                        : Math.ceilDiv(rowMillis, random.logUniform(1, MAX_SPEED_RATIO));
        long speed = footprint.decodeBytes(tail) * 1000 / millis;
        return new Hardware(memoryBytes, speed, speed, FETCH_BYTES_PER_SECOND);
    }

    /** A row takes half as long in an empty KV cache as at the agent's full context. */
    double depthFactor(int cells) {
        return 0.5 + 0.5 * Math.min(cells, tokens) / tokens;
    }
}
