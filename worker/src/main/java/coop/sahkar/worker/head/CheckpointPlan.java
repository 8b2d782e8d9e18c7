package coop.sahkar.worker.head;

import java.util.List;
import java.util.TreeSet;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * Chooses where stages save a recurrent state or a sliding window in a prompt: where a later prompt
 * is likely to diverge from this one. Pure.
 */
public final class CheckpointPlan {
    /** The shortest interval between the checkpoints that do not depend on messages. */
    static final int MIN_INTERVAL = 512;

    /** A longer prompt gets a longer interval, so that it has no more of those than this. */
    private static final int MAX_INTERVALS = 4;

    /** Covers the next turn, an edit of the last message, and an edit of the response before it. */
    private static final int LAST_MESSAGES = 3;

    private CheckpointPlan() {}

    /**
     * Returns the lengths after the first message, after the last few, and at regular intervals.
     *
     * @param endsMessage identifies the tokens that end a message
     */
    public static List<Integer> of(int[] prompt, IntPredicate endsMessage) {
        List<Integer> boundaries =
                IntStream.range(1, prompt.length)
                        .filter(length -> endsMessage.test(prompt[length - 1]))
                        .boxed()
                        .toList();
        TreeSet<Integer> lengths =
                new TreeSet<>(
                        boundaries.subList(
                                Math.max(0, boundaries.size() - LAST_MESSAGES), boundaries.size()));
        boundaries.stream().limit(1).forEach(lengths::add);
        int interval = MIN_INTERVAL;
        while ((prompt.length - 1) / interval > MAX_INTERVALS) {
            interval *= 2;
        }
        for (int length = interval; length < prompt.length; length += interval) {
            lengths.add(length);
        }
        return List.copyOf(lengths);
    }
}
