package coop.sahkar.verifier;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The problems that a verification found, and counts of what it could and could not check. */
public final class Findings {
    /** Further problems are only counted: most are consequences of the first. */
    private static final int MAX_PROBLEMS = 20;

    /** What is counted. The lower-case names are fields of {@code --json} output. */
    public enum Count {
        SIGNED_BALLOTS(true, "signed ballots"),
        RECOUNTED_VOTES(true, "votes recounted"),
        ADOPTED_ACTIONS(true, "actions that match an adopted proposal"),
        CARRIED_OUT_PROPOSALS(true, "adopted proposals, carried out or superseded"),
        POLICY_SETTINGS(true, "live settings that match the recorded policy"),
        POSTINGS(true, "balanced ledger postings"),
        UNSIGNED_BALLOTS(false, "unsigned ballots, which only their members can confirm"),
        SECRET_VOTES(false, "votes with secret ballots, from before the record"),
        IMPOSSIBLE_PROPOSALS(false, "proposals that passed, but were declared impossible"),
        MODEL_REFERENCES(false, "models adopted by name or URL, not by hash"),
        CHANGING_SETTINGS(false, "live settings, because the policy changed during this run"),
        UNKNOWN_ENTRIES(false, "entries of an unknown type; upgrade Sahkar");

        private final boolean checked;
        private final String label;

        Count(boolean checked, String label) {
            this.checked = checked;
            this.label = label;
        }

        public boolean isChecked() {
            return checked;
        }

        public String label() {
            return label;
        }
    }

    /**
     * A failed check.
     *
     * @param entry the entry's index; null if the problem concerns the whole record
     */
    public record Problem(@Nullable Integer entry, String message) {
        @Override
        public String toString() {
            return entry == null ? message : "entry " + entry + ": " + message;
        }
    }

    /** An adopted proposal that is not carried out yet, for a legitimate reason. */
    public record Pending(String proposal, String reason) {}

    private List<Problem> problems = new ArrayList<>();
    private List<Pending> pending = new ArrayList<>();
    private Map<Count, Integer> counts = new EnumMap<>(Count.class);
    private int problemCount;

    void report(@Nullable Integer entry, String message) {
        if (problemCount++ < MAX_PROBLEMS) {
            problems.add(new Problem(entry, EntryText.printable(message)));
        }
    }

    void increment(Count count) {
        add(count, 1);
    }

    void add(Count count, int amount) {
        counts.merge(count, amount, Integer::sum);
    }

    /** Adds the problems and counts of another report. */
    void addAll(Findings other) {
        other.problems.forEach(problem -> report(problem.entry(), problem.message()));
        problemCount += other.problemCount - other.problems.size();
        other.counts.forEach(this::add);
    }

    void addPending(String proposal, String reason) {
        pending.add(new Pending(EntryText.printable(proposal), EntryText.printable(reason)));
    }

    public List<Pending> pending() {
        return List.copyOf(pending);
    }

    public int count(Count count) {
        return counts.getOrDefault(count, 0);
    }

    /** The first problems, in the order in which they were found. */
    public List<Problem> problems() {
        return List.copyOf(problems);
    }

    public int problemCount() {
        return problemCount;
    }
}
