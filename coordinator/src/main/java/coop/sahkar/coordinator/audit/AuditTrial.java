package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.audit.ProbeResult.Completed;
import coop.sahkar.coordinator.audit.ProbeResult.Failed;
import coop.sahkar.coordinator.audit.ProbeResult.NoRoute;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Compares the output of a route that includes one worker, the subject, with that of routes in
 * which others replace it. The rest of the route stays the same where possible, so that a
 * difference is due to the swapped workers. Two differing outputs only show that one is wrong; a
 * third route breaks the tie.
 */
final class AuditTrial {
    /**
     * How often routes without the subject must reproduce their output before the subject fails.
     */
    private static final int CONFIRMATIONS = 3;

    private final ProbeRunner probes;
    private final ProbeRequest probe;
    private final String subject;

    private AuditTrial(ProbeRunner probes, ProbeRequest probe, String subject) {
        this.probes = probes;
        this.probe = probe;
        this.subject = subject;
    }

    /** Audits one worker with one probe. */
    static TrialResult of(ProbeRunner probes, ProbeRequest probe, String subject)
            throws InterruptedException {
        return new AuditTrial(probes, probe, subject).run();
    }

    private TrialResult run() throws InterruptedException {
        return switch (probes.run(probe, Set.of(), List.of(subject))) {
            case Completed withSubject when withSubject.workers().contains(subject) ->
                    runSecondRoute(withSubject);
            case Completed _ ->
                    new TrialResult.Inconclusive("no route through it has free capacity");
            case NoRoute() -> new TrialResult.Inconclusive("the model is incomplete");
            case Failed(var reason) -> new TrialResult.Inconclusive(reason);
        };
    }

    private TrialResult runSecondRoute(Completed withSubject) throws InterruptedException {
        return switch (probes.run(probe, Set.of(subject), withSubject.workers())) {
            case Completed withoutSubject
                    when withoutSubject.tokens().equals(withSubject.tokens()) ->
                    new TrialResult.Agreed();
            case Completed withoutSubject -> runTieBreaker(withSubject, withoutSubject);
            case NoRoute() -> new TrialResult.Inconclusive("no other worker holds its layers");
            case Failed(var reason) -> new TrialResult.Inconclusive(reason);
        };
    }

    private TrialResult runTieBreaker(Completed withSubject, Completed withoutSubject)
            throws InterruptedException {
        Set<String> replacements = new TreeSet<>(withoutSubject.workers());
        withSubject.workers().forEach(replacements::remove);
        Set<String> avoid = new TreeSet<>(replacements);
        avoid.add(subject);
        return switch (probes.run(probe, avoid, withSubject.workers())) {
            case Completed tieBreaker when tieBreaker.tokens().equals(withoutSubject.tokens()) ->
                    confirm(tieBreaker, withSubject, avoid);
            case Completed tieBreaker when tieBreaker.tokens().equals(withSubject.tokens()) ->
                    new TrialResult.OthersSuspected(replacements);
            case Completed _ ->
                    new TrialResult.Inconclusive("three routes produced three different outputs");
            case NoRoute() ->
                    new TrialResult.Inconclusive(
                            "it and %s disagree, and no other worker holds those layers"
                                    .formatted(String.join(", ", replacements)));
            case Failed(var reason) -> new TrialResult.Inconclusive(reason);
        };
    }

    /**
     * A worker shared by all these routes may be intermittently wrong, and may have hit the
     * subject's run by chance. In that case the routes without the subject soon disagree with each
     * other.
     */
    private TrialResult confirm(Completed tieBreaker, Completed withSubject, Set<String> avoid)
            throws InterruptedException {
        List<String> shared = withSubject.workers();
        for (int i = 0; i < CONFIRMATIONS; i++) {
            Set<String> excluded = i % 2 == 0 ? Set.of(subject) : avoid;
            ProbeResult result = probes.run(probe, excluded, shared);
            if (!(result instanceof Completed completed
                    && completed.tokens().equals(tieBreaker.tokens()))) {
                return new TrialResult.Inconclusive(
                        "the routes without it do not agree consistently");
            }
        }
        return probes.isNearTie(probe, avoid, shared, withSubject.tokens())
                ? new TrialResult.Inconclusive(
                        "it differs from the others only where two tokens are almost tied")
                : new TrialResult.Outvoted();
    }
}
