package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.state.Transition;
import java.util.Comparator;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;

/**
 * What trials came to, worker by worker, and whose turn is next. Honest machines round differently,
 * so that one answer in fifty or so turns at two words that are nearly even: no single trial proves
 * anything. Each that a worker loses adds to its suspicion, each that it passes takes a little off
 * (Page's cumulative sum). Who is always wrong is found after {@value #TRIALS_TO_LOSE} trials, who
 * is wrong half of the time after a hundred or so; of honest workers that differ in one answer of
 * twenty, one excursion in a hundred million ends so. Pure.
 */
final class SuspicionTracker {
    /** Trials lost in a row that prove a worker wrong. */
    static final int TRIALS_TO_LOSE = 8;

    /** A trial lost weighs as much as so many passed. */
    private static final int LOSS = 3;

    /** Workers that are remembered; as many as a pool knows. */
    private static final int MOST = Transition.MAX_WORKERS;

    private final NavigableMap<String, Score> standings = new TreeMap<>();
    private long turn;

    /**
     * How a worker stands.
     *
     * @param suspicion 0 for none
     * @param lost trials that it lost since it was last free of suspicion
     * @param tried trials that came to something since then
     * @param turn when it was last looked at; grows
     */
    record Score(int suspicion, int lost, int tried, long turn) {
        private static final Score NONE = new Score(0, 0, 0, 0);

        /** Whether it is wrong beyond doubt. */
        boolean guilty() {
            return suspicion >= TRIALS_TO_LOSE * LOSS;
        }
    }

    /** How a worker stands. */
    Score of(String worker) {
        return standings.getOrDefault(worker, Score.NONE);
    }

    /** Takes in what a trial of a worker found. */
    void heard(String worker, TrialResult finding) {
        Score before = of(worker);
        turn++;
        put(
                worker,
                switch (finding) {
                    case TrialResult.Outvoted() ->
                            new Score(
                                    before.suspicion() + LOSS,
                                    before.lost() + 1,
                                    before.tried() + 1,
                                    turn);
                    case TrialResult.Agreed() when before.suspicion() <= 1 ->
                            new Score(0, 0, 0, turn);
                    case TrialResult.Agreed() ->
                            new Score(
                                    before.suspicion() - 1,
                                    before.lost(),
                                    before.tried() + 1,
                                    turn);
                    case TrialResult.OthersSuspected(var others) -> {
                        others.forEach(this::doubt);
                        yield seen(before);
                    }
                    case TrialResult.Inconclusive(var _) -> seen(before);
                });
    }

    private Score seen(Score before) {
        return new Score(before.suspicion(), before.lost(), before.tried(), turn);
    }

    /** It is to be looked at soon; that alone proves nothing. */
    private void doubt(String worker) {
        Score now = of(worker);
        if (now.suspicion() == 0) {
            put(worker, new Score(1, now.lost(), now.tried(), now.turn()));
        }
    }

    private void put(String worker, Score standing) {
        standings.put(worker, standing);
        if (standings.size() > MOST) {
            standings.entrySet().stream()
                    .min(Comparator.comparingLong(entry -> entry.getValue().turn()))
                    .map(Map.Entry::getKey)
                    .ifPresent(standings::remove);
        }
    }

    /** Whether one of them is under suspicion. */
    boolean any(SortedSet<String> workers) {
        return workers.stream().anyMatch(worker -> of(worker).suspicion() > 0);
    }

    /** Whose turn it is: suspects and others alternate, each time the one not looked at longest. */
    Optional<String> next(SortedSet<String> workers) {
        boolean suspects = turn % 2 == 0 && any(workers);
        return workers.stream()
                .filter(worker -> !suspects || of(worker).suspicion() > 0)
                .min(Comparator.comparingLong(worker -> of(worker).turn()));
    }

    /** A worker begins anew. */
    void forget(String worker) {
        standings.remove(worker);
    }
}
