package coop.sahkar.worker.llama.sampling;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.llama.binding.SamplerBindings;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.MemorySegment;
import java.util.Objects;

/**
 * Wraps llama.cpp's penalties sampler. That sampler keeps its own history, so it is reset and
 * refilled before each use: a token must not depend on earlier calls.
 */
final class PenaltySampler implements AutoCloseable {
    private static final int WHOLE_SESSION = -1;
    private static final int INITIAL_CAPACITY = 1024;

    private final SamplerBindings calls;
    private final int vocabulary;
    private final Sampling sampling;
    private int capacity;
    private MemorySegment sampler;

    PenaltySampler(SamplerBindings calls, int vocabulary, Sampling sampling) {
        this.calls = calls;
        this.vocabulary = vocabulary;
        this.sampling = sampling;
        capacity = wholeSession() ? INITIAL_CAPACITY : sampling.penaltyWindow();
        sampler = open();
    }

    /**
     * Applies the penalties for the last tokens before {@code position}.
     *
     * @throws IndexOutOfBoundsException if one of them is not in the vocabulary
     */
    void apply(MemorySegment candidates, int position, int[] history) {
        if (wholeSession() && position > capacity) {
            calls.free(sampler);
            capacity = Integer.highestOneBit(position) << 1;
            sampler = open();
        }
        calls.reset(sampler);
        for (int index = Math.max(0, position - capacity); index < position; index++) {
            calls.accept(sampler, Objects.checkIndex(history[index], vocabulary));
        }
        calls.apply(sampler, candidates);
    }

    private boolean wholeSession() {
        return sampling.penaltyWindow() == WHOLE_SESSION;
    }

    private MemorySegment open() {
        return calls.penalties(
                vocabulary,
                capacity,
                sampling.get(Parameter.REPETITION_PENALTY),
                sampling.get(Parameter.FREQUENCY_PENALTY),
                sampling.get(Parameter.PRESENCE_PENALTY));
    }

    @Override
    public void close() {
        calls.free(sampler);
    }
}
