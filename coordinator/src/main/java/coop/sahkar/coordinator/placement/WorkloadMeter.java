package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.TurnCounts;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;

/**
 * Measures one model's demand and {@link Workload} by the counters of its heads, since every token
 * passes exactly one head. The results have hysteresis, so that targets do not follow noise.
 */
final class WorkloadMeter {

    static final double DEMAND_DECAY_MILLIS = 60_000;
    private static final double TURNS_DECAY_MILLIS = 60 * 60_000;

    /** Demand is a power of this value, and changes when it is off by more than this factor. */
    static final double DEMAND_STEP = 4;

    private static final double TURN_STEP = 1.2;
    private static final int MIN_TURNS = 4;

    /** The typical turn is a moving average over this many. */
    private static final int MAX_TURNS = 128;

    /** Longer than any shard's download. */
    private static final int MAX_SATURATED_MINUTES = 256;

    /** Saturation fades this many times as slowly as it grows, so that it outlasts pauses. */
    private static final int FADE_DIVISOR = 4;

    private final BitSet busyLayers = new BitSet();
    private final BitSet idleLayers = new BitSet();

    private double rows;
    private long demand = 1;
    private long saturatedMillis;
    private double recentTurns;
    private long averagedTurns;
    private double cached;
    private double prompt;
    private double response;
    private long longChatTokens;
    private Workload workload = Workload.NONE;

    /**
     * Adds a shard's report. Turns from before its first one are typical, but not recent.
     *
     * @param previous its last report, if any
     */
    void add(ShardStatus shard, @Nullable ShardStatus previous) {
        longChatTokens =
                Math.max(longChatTokens, shard.holdsLongChat() ? shard.occupiedPositions() : 0);
        TurnCounts now = shard.turns();
        TurnCounts before = previous == null ? TurnCounts.NONE : previous.turns();
        long turns = Math.clamp(now.turns() - before.turns(), 0, Integer.MAX_VALUE);
        if (previous != null && shard.span().isHead()) {
            rows += Math.max(0, shard.rowsComputed() - previous.rowsComputed());
            recentTurns += turns;
        }
        if (turns > 0 && shard.span().isHead()) {
            averagedTurns = Math.min(MAX_TURNS, averagedTurns + turns);
            cached = average(cached, now.cachedTokens() - before.cachedTokens(), turns);
            prompt = average(prompt, now.promptTokens() - before.promptTokens(), turns);
            response = average(response, now.responseTokens() - before.responseTokens(), turns);
        }
    }

    /** Adds a replica. One that is still downloading counts as idle, since it ends a shortage. */
    void addReplica(Span span, boolean running) {
        (running ? busyLayers : idleLayers).set(span.first(), span.end());
    }

    private double average(double mean, long tokens, long turns) {
        double each = Math.clamp((double) tokens / turns, 0, Limits.MAX_POSITIONS);
        return mean + (each - mean) * Math.min(1, (double) turns / averagedTurns);
    }

    /** Ends a round of reports. */
    void update(long elapsedMillis) {
        double perSecond = Math.max(1, rows * 1000 / DEMAND_DECAY_MILLIS);
        if (differs(perSecond, (double) demand, DEMAND_STEP)) {
            double steps = Math.rint(Math.log(perSecond) / Math.log(DEMAND_STEP));
            demand = Math.round(Math.pow(DEMAND_STEP, steps));
        }
        updateSaturation(elapsedMillis);
        Turn turn = workload.turn();
        if (turn == null
                ? averagedTurns >= MIN_TURNS
                : differs(prompt, turn.promptTokens(), TURN_STEP)
                        || differs(response, turn.responseTokens(), TURN_STEP)
                        || differs(
                                cached + prompt,
                                turn.cachedTokens() + turn.promptTokens(),
                                TURN_STEP)) {
            turn = new Turn((int) cached, (int) prompt, Math.max(1, (int) response));
        }
        workload =
                new Workload(
                        turn,
                        follow(Math.rint(recentTurns), workload.recentTurns()),
                        follow((double) longChatTokens, workload.cachedTokens()),
                        (int) Long.highestOneBit(saturatedMillis / 60_000));
        longChatTokens = 0;
        rows *= Math.exp(-elapsedMillis / DEMAND_DECAY_MILLIS);
        recentTurns *= Math.exp(-elapsedMillis / TURNS_DECAY_MILLIS);
    }

    private void updateSaturation(long elapsedMillis) {
        busyLayers.andNot(idleLayers);
        long change = busyLayers.isEmpty() ? -elapsedMillis / FADE_DIVISOR : elapsedMillis;
        saturatedMillis = Math.clamp(saturatedMillis + change, 0, MAX_SATURATED_MINUTES * 60_000L);
        busyLayers.clear();
        idleLayers.clear();
    }

    private static int follow(double value, int coarse) {
        return differs(value, coarse, 2) ? (int) value : coarse;
    }

    private static boolean differs(double one, double other, double factor) {
        return one > other * factor || other > one * factor;
    }

    /** Returns about the tokens per second; at least 1. */
    long demand() {
        return demand;
    }

    Workload workload() {
        return workload;
    }
}
