package coop.sahkar.coordinator.cost;

import java.util.List;

/**
 * The time of a turn on a ring of stages. A generated token passes one stage after another, while
 * the chunks of a prompt overlap, so that the slowest machine or link sets their pace.
 *
 * @param width the values in a row
 * @param drafted whether a draft model or an MTP block lets several tokens share a round trip
 */
public record Pipeline(List<Stage> stages, int width, boolean drafted) {

    /** Serialization and the wait for a batch. */
    public static final long HOP_NANOS = 500_000;

    /** A link with less latency counts as local, so that scheduling noise moves no shard. */
    public static final long LOCAL_MICROS = 5_000;

    /** Workers report no bandwidth: a local link counts as 1 Gbit/s, and others as 20 Mbit/s. */
    private static final double LOCAL_NANOS_PER_BYTE = 8;

    private static final double UPLINK_NANOS_PER_BYTE = 400;

    /** Hidden states travel as Q8_0. */
    private static final double BYTES_PER_VALUE = 34.0 / 32;

    private static final int MIN_CHUNK_ROWS = 64;

    /**
     * With drafts, this many tokens of new prose share each link's latency. Code and GPUs do
     * better. Their computation counts in full, so that no distant ring seems faster than a local
     * one.
     */
    private static final double DRAFTED_TOKENS_PER_TRIP = 3;

    /** The rows that are sent for each of those tokens, with the rejected ones. */
    private static final double DRAFTED_ROWS_PER_TOKEN = 2;

    /** A stage, and the latency to the next one: 0 if the two take turns on one machine. */
    public record Stage(StageTime time, long linkMicros) {}

    /** Returns the time that a token takes over a link with this latency. */
    public static double hopNanos(long micros, int width, boolean drafted) {
        if (micros < LOCAL_MICROS) {
            return HOP_NANOS;
        }
        double row = rowNanos(micros, width);
        double shared = latencyShare(drafted) * 1e3 * micros + DRAFTED_ROWS_PER_TOKEN * row;
        return HOP_NANOS + Math.min(1e3 * micros + row, shared);
    }

    /** Returns the part of a link's latency that each token bears. */
    public static double latencyShare(boolean drafted) {
        return drafted ? 1 / DRAFTED_TOKENS_PER_TRIP : 1;
    }

    private static double rowNanos(long micros, int width) {
        double perByte = micros < LOCAL_MICROS ? LOCAL_NANOS_PER_BYTE : UPLINK_NANOS_PER_BYTE;
        return BYTES_PER_VALUE * width * perByte;
    }

    /** Returns the time of a turn. */
    public double nanos(Turn turn) {
        return promptNanos(turn.promptTokens()) + turn.responseTokens() * tokenNanos();
    }

    /** Returns the time of a generated token. */
    public double tokenNanos() {
        double nanos = 0;
        for (Stage stage : stages) {
            nanos += stage.time.decode();
            nanos += stages.size() == 1 ? 0 : hopNanos(stage.linkMicros, width, drafted);
        }
        return nanos;
    }

    /** Returns the time of a prompt, in the best size of chunks. */
    public double promptNanos(int rows) {
        double best = rows == 0 ? 0 : promptNanos(rows, 1);
        for (long chunk = MIN_CHUNK_ROWS; chunk < rows; chunk *= 2) {
            best = Math.min(best, promptNanos((int) chunk, (double) rows / chunk));
        }
        return best;
    }

    private double promptNanos(int chunkRows, double chunks) {
        double first = 0;
        double slowest = 0;
        double machine = 0;
        for (int i = 0; i < stages.size(); i++) {
            Stage stage = stages.get(i);
            double compute = stage.time.prefill(chunkRows);
            double link = i + 1 < stages.size() ? chunkRows * rowNanos(stage.linkMicros, width) : 0;
            first += compute + link;
            slowest = Math.max(slowest, Math.max(machine + compute, link));
            machine = stage.linkMicros == 0 ? machine + compute : 0;
        }
        return first + (chunks - 1) * slowest;
    }
}
