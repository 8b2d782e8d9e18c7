package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.audit.ProbeResult.Completed;
import coop.sahkar.coordinator.audit.ProbeResult.Failed;
import coop.sahkar.coordinator.audit.ProbeResult.NoRoute;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Compares what a chain with one worker says with what chains say in which others have its place.
 * The rest of the chain stays the same where it can, so that a difference is theirs. Two opinions
 * only tell that somebody is wrong; who, a third one tells.
 */
final class AuditTrial {
    /** How often chains without the subject must repeat their answer before it counts. */
    private static final int CONFIRMATIONS = 3;

    private final ProbeRunner asker;
    private final ProbeRequest question;
    private final String subject;

    private AuditTrial(ProbeRunner asker, ProbeRequest question, String subject) {
        this.asker = asker;
        this.question = question;
        this.subject = subject;
    }

    /** Tries one worker with one question. */
    static TrialResult of(ProbeRunner asker, ProbeRequest question, String subject)
            throws InterruptedException {
        return new AuditTrial(asker, question, subject).run();
    }

    private TrialResult run() throws InterruptedException {
        return switch (asker.ask(question, Set.of(), List.of(subject))) {
            case Completed with when with.workers().contains(subject) -> second(with);
            case Completed _ -> new TrialResult.Inconclusive("no chain with it has room");
            case NoRoute() -> new TrialResult.Inconclusive("the model is not whole");
            case Failed(var why) -> new TrialResult.Inconclusive(why);
        };
    }

    private TrialResult second(Completed with) throws InterruptedException {
        return switch (asker.ask(question, Set.of(subject), with.workers())) {
            case Completed without when without.tokens().equals(with.tokens()) ->
                    new TrialResult.Agreed();
            case Completed without -> third(with, without);
            case NoRoute() -> new TrialResult.Inconclusive("nobody else holds its blocks");
            case Failed(var why) -> new TrialResult.Inconclusive(why);
        };
    }

    private TrialResult third(Completed with, Completed without) throws InterruptedException {
        Set<String> others = new TreeSet<>(without.workers());
        with.workers().forEach(others::remove);
        Set<String> avoid = new TreeSet<>(others);
        avoid.add(subject);
        return switch (asker.ask(question, avoid, with.workers())) {
            case Completed judge when judge.tokens().equals(without.tokens()) ->
                    steady(judge, with.workers(), avoid);
            case Completed judge when judge.tokens().equals(with.tokens()) ->
                    new TrialResult.OthersSuspected(others);
            case Completed _ -> new TrialResult.Inconclusive("three chains gave three answers");
            case NoRoute() ->
                    new TrialResult.Inconclusive(
                            "it and %s disagree, and nobody else holds those blocks"
                                    .formatted(String.join(", ", others)));
            case Failed(var why) -> new TrialResult.Inconclusive(why);
        };
    }

    /**
     * Somebody whom all these chains share may be wrong at times, and the subject have met it by
     * chance. Then those without the subject differ among themselves before long.
     */
    private TrialResult steady(Completed judge, List<String> shared, Set<String> avoid)
            throws InterruptedException {
        for (int i = 0; i < CONFIRMATIONS; i++) {
            Set<String> now = i % 2 == 0 ? Set.of(subject) : avoid;
            ProbeResult reply = asker.ask(question, now, shared);
            if (!(reply instanceof Completed answer && answer.tokens().equals(judge.tokens()))) {
                return new TrialResult.Inconclusive("chains without it do not always say the same");
            }
        }
        return new TrialResult.Outvoted();
    }
}
