package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** Tests the order in which suspects are audited. */
class SuspicionTrackerTest {
    private static final TrialResult FAILED = new TrialResult.Outvoted();
    private static final TrialResult PASSED = new TrialResult.Agreed();

    private final SuspicionTracker tracker = new SuspicionTracker();
    private final SortedSet<String> workers = new TreeSet<>(List.of("a", "b", "c", "d", "e"));

    @Test
    void theLongestFailureStreakGetsEverySecondTrial() {
        tracker.record("c", FAILED);
        tracker.record("d", FAILED);
        tracker.record("e", FAILED);
        tracker.record("e", FAILED);

        assertThat(audit(8, FAILED)).containsExactly("e", "a", "e", "b", "e", "c", "e", "d");
    }

    @Test
    void aSuspectWithInconclusiveTrialsDoesNotStarveTheOthers() {
        tracker.record("d", FAILED);
        tracker.record("e", FAILED);
        tracker.record("e", FAILED);
        tracker.record("e", FAILED);

        assertThat(audit(3, new TrialResult.Inconclusive("no route")))
                .containsExactly("e", "a", "d");
    }

    /** Returns the audited workers in order. All but {@code e} pass their trials. */
    private List<String> audit(int trials, TrialResult resultOfE) {
        List<String> audited = new ArrayList<>();
        for (int i = 0; i < trials; i++) {
            String worker = tracker.nextToAudit(workers).orElseThrow();
            tracker.record(worker, worker.equals("e") ? resultOfE : PASSED);
            audited.add(worker);
        }
        return audited;
    }
}
