package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.state.rules.Transition;
import java.util.Comparator;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Tracks a suspicion score per worker and selects the next worker to audit. Pure.
 *
 * <p>Honest machines round differently, so about one completion in fifty diverges where two tokens
 * are nearly tied; no single trial proves anything. Each failed trial raises a worker's score and
 * each passed trial lowers it a little (Page's CUSUM). A worker that is always wrong is detected
 * after {@value #FAILURES_TO_EXCLUDE} trials, and one that is wrong half of the time after about a
 * hundred. For an honest worker that diverges in one of twenty trials, one excursion in a hundred
 * million reaches the threshold.
 */
final class SuspicionTracker {
    /** The number of consecutive failed trials that proves a worker faulty. */
    static final int FAILURES_TO_EXCLUDE = 8;

    /** One failed trial offsets this many passed ones. */
    private static final int FAILURE_WEIGHT = 3;

    /** Trials outside the budget for a new worker. */
    static final int TRIALS_WHEN_NEW = 2;

    /**
     * Trials outside the budget after a failed one: enough for an honest worker to clear itself.
     */
    static final int TRIALS_WHEN_SUSPECTED = FAILURE_WEIGHT + 1;

    /** The maximum number of tracked workers; the same as the pool's limit. */
    private static final int MAX_WORKERS = Transition.MAX_WORKERS;

    private static final Comparator<Score> LEAST_RECENT_FIRST =
            Comparator.comparingLong(Score::turn);

    private static final Comparator<Score> LONGEST_STREAK_FIRST =
            Comparator.comparingInt(Score::failureStreak)
                    .reversed()
                    .thenComparing(LEAST_RECENT_FIRST);

    private final NavigableMap<String, Score> scores = new TreeMap<>();

    /** The trials that each worker has left outside the budget; a worker not listed is new. */
    private final NavigableMap<String, Integer> extraTrials = new TreeMap<>();

    private long turn;

    /**
     * A worker's audit record.
     *
     * @param suspicion the CUSUM score; 0 if not under suspicion
     * @param failedTrials failed trials since the score was last 0
     * @param conclusiveTrials conclusive trials since then
     * @param failureStreak the number of its latest trials that all failed
     * @param turn the sequence number of its last audit
     */
    record Score(
            int suspicion, int failedTrials, int conclusiveTrials, int failureStreak, long turn) {
        private static final Score NONE = new Score(0, 0, 0, 0, 0);

        /** Returns whether the score has reached the exclusion threshold. */
        boolean isFaulty() {
            return suspicion >= FAILURES_TO_EXCLUDE * FAILURE_WEIGHT;
        }
    }

    Score scoreOf(String worker) {
        return scores.getOrDefault(worker, Score.NONE);
    }

    /** Updates the scores with the result of a worker's trial. */
    void record(String worker, TrialResult result) {
        Score before = scoreOf(worker);
        turn++;
        put(
                worker,
                switch (result) {
                    case TrialResult.Outvoted() ->
                            new Score(
                                    before.suspicion() + FAILURE_WEIGHT,
                                    before.failedTrials() + 1,
                                    before.conclusiveTrials() + 1,
                                    before.failureStreak() + 1,
                                    turn);
                    case TrialResult.Agreed() when before.suspicion() <= 1 ->
                            new Score(0, 0, 0, 0, turn);
                    case TrialResult.Agreed() ->
                            new Score(
                                    before.suspicion() - 1,
                                    before.failedTrials(),
                                    before.conclusiveTrials() + 1,
                                    0,
                                    turn);
                    case TrialResult.OthersSuspected(var others) -> {
                        others.forEach(this::markSuspect);
                        yield markVisited(before);
                    }
                    case TrialResult.Inconclusive(var _) -> markVisited(before);
                });
    }

    /** Records that a trial of this worker has run probes, and grants more to its suspects. */
    void countTrial(String worker, TrialResult result) {
        extraTrials.put(
                worker,
                result instanceof TrialResult.Outvoted
                        ? TRIALS_WHEN_SUSPECTED
                        : Math.max(0, extraTrialsOf(worker) - 1));
        if (result instanceof TrialResult.OthersSuspected(var others)) {
            others.forEach(other -> extraTrials.put(other, Math.max(1, extraTrialsOf(other))));
        }
    }

    /** Returns those of the workers that are due a trial even if the pool is not used. */
    SortedSet<String> dueExtraTrial(SortedSet<String> workers) {
        SortedSet<String> due = new TreeSet<>(workers);
        due.removeIf(worker -> extraTrialsOf(worker) == 0);
        return due;
    }

    private int extraTrialsOf(String worker) {
        return extraTrials.getOrDefault(worker, TRIALS_WHEN_NEW);
    }

    /** Makes all other workers count as new when they return. */
    void retainWorkers(Set<String> registered) {
        extraTrials.keySet().retainAll(registered);
    }

    private Score markVisited(Score before) {
        return new Score(
                before.suspicion(), before.failedTrials(), before.conclusiveTrials(), 0, turn);
    }

    /** Gives the worker a minimal score, so that it is audited soon. */
    private void markSuspect(String worker) {
        Score current = scoreOf(worker);
        if (current.suspicion() == 0) {
            put(worker, new Score(1, 0, 0, 0, current.turn()));
        }
    }

    private void put(String worker, Score score) {
        scores.put(worker, score);
        if (scores.size() > MAX_WORKERS) {
            scores.entrySet().stream()
                    .min(Comparator.comparingLong(entry -> entry.getValue().turn()))
                    .map(Map.Entry::getKey)
                    .ifPresent(scores::remove);
        }
    }

    boolean anySuspect(SortedSet<String> workers) {
        return workers.stream().anyMatch(worker -> scoreOf(worker).suspicion() > 0);
    }

    /**
     * Selects the least recently audited worker. Every second turn is reserved for suspects, and
     * the longest failure streak goes first, so that honest suspects hardly delay an exclusion. No
     * suspect starves the others: a streak ends with an exclusion, or with any other result.
     */
    Optional<String> nextToAudit(SortedSet<String> workers) {
        boolean suspectsOnly = turn % 2 == 0 && anySuspect(workers);
        Comparator<Score> order = suspectsOnly ? LONGEST_STREAK_FIRST : LEAST_RECENT_FIRST;
        return workers.stream()
                .filter(worker -> !suspectsOnly || scoreOf(worker).suspicion() > 0)
                .min(Comparator.comparing(this::scoreOf, order));
    }

    /** Resets a worker's record. */
    void forget(String worker) {
        scores.remove(worker);
        extraTrials.put(worker, 0);
    }
}
