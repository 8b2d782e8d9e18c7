package coop.sahkar.governance.vote;

import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * A proposal and its votes. Only accounts that were members when it was opened may vote. Once it is
 * decided, only the vote counts are kept.
 *
 * @param id the proposal's id
 * @param author the proposing account
 * @param reason a short rationale
 * @param changes the settings to change, applied in order and atomically
 * @param openedAtMillis Unix time
 * @param rules the voting rules in force when it was opened
 * @param votes by account id; true is in favour
 * @param result empty while the proposal is open
 * @param motion what it asks for
 * @param filing its place in the public record; empty while the pool has no record
 */
public record Proposal(
        String id,
        String author,
        String reason,
        List<Change> changes,
        long openedAtMillis,
        VotingRules rules,
        SortedMap<String, Boolean> votes,
        Optional<Result> result,
        Motion motion,
        Optional<Filing> filing) {

    private static final long MILLIS_PER_MINUTE = 60_000;

    /** A policy setting and its new value, in user-facing form. */
    public record Change(String name, String value) {}

    /**
     * A proposal's place in the public record.
     *
     * @param entry the index of its entry
     * @param electorate the ids of the accounts that were members when it opened; empty once it is
     *     decided
     * @param secret whether it predates the record, so that its ballots are not published
     * @param overriddenAtEntry the entry at which an operator changed a setting that it adopted; 0
     *     if none
     */
    public record Filing(
            int entry, SortedSet<String> electorate, boolean secret, int overriddenAtEntry) {
        public Filing {
            electorate = Collections.unmodifiableSortedSet(electorate);
        }

        public Filing overriddenAt(int index) {
            return new Filing(entry, electorate, secret, index);
        }

        Filing withoutElectorate() {
            return new Filing(entry, new TreeSet<>(), secret, overriddenAtEntry);
        }
    }

    /** The outcome of a vote. */
    public enum Outcome {
        /** The proposal was carried out. */
        ADOPTED,
        /** Too few were in favour. */
        REJECTED,
        /** Too few voted. */
        NO_QUORUM,
        /** The vote passed, but the proposal could no longer be carried out. */
        IMPOSSIBLE
    }

    /**
     * The result of a vote.
     *
     * @param yes votes in favour
     * @param no votes against
     * @param members the number of eligible voters
     * @param atMillis Unix time
     * @param logIndex the index of the Raft log entry that recorded the result; 0 if unknown
     */
    public record Result(
            Outcome outcome, int yes, int no, int members, long atMillis, long logIndex) {
        public Result withOutcome(Outcome other) {
            return new Result(other, yes, no, members, atMillis, logIndex);
        }

        public Result withLogIndex(long index) {
            return new Result(outcome, yes, no, members, atMillis, index);
        }
    }

    public Proposal {
        changes = List.copyOf(changes);
        votes = Collections.unmodifiableSortedMap(new TreeMap<>(votes));
    }

    /** Returns a copy that is filed in the record under these voting rules. */
    public Proposal filed(Filing place, VotingRules inForce) {
        return new Proposal(
                id,
                author,
                reason,
                changes,
                openedAtMillis,
                inForce,
                votes,
                result,
                motion,
                Optional.of(place));
    }

    /** The Unix time at which voting ends. */
    public long closesAtMillis() {
        return openedAtMillis + rules.openMinutes() * MILLIS_PER_MINUTE;
    }

    public boolean isOpen() {
        return result.isEmpty();
    }

    /** Returns a copy with the account's vote added or replaced. */
    public Proposal withVote(String account, boolean inFavour) {
        SortedMap<String, Boolean> updated = new TreeMap<>(votes);
        updated.put(account, inFavour);
        return new Proposal(
                id,
                author,
                reason,
                changes,
                openedAtMillis,
                rules,
                updated,
                result,
                motion,
                filing);
    }

    /** Returns a decided copy, without the individual votes. */
    public Proposal withResult(Result decision) {
        return new Proposal(
                id,
                author,
                reason,
                changes,
                openedAtMillis,
                rules,
                new TreeMap<>(),
                Optional.of(decision),
                motion,
                filing.map(Filing::withoutElectorate));
    }

    /**
     * Returns the result if it is final: voting has ended, or the remaining voters cannot change
     * it.
     *
     * @param members the electorate
     */
    public Optional<Result> tally(SortedSet<String> members, long nowMillis) {
        int yes = count(members, true);
        int no = count(members, false);
        int eligible = members.size();
        boolean closed = nowMillis >= closesAtMillis();
        boolean quorum = yes + no >= votesNeeded(eligible);
        if (!closed
                && !(quorum && (approved(yes, eligible - yes) || !approved(eligible - no, no)))) {
            return Optional.empty();
        }
        Outcome outcome =
                !quorum
                        ? Outcome.NO_QUORUM
                        : approved(yes, no) ? Outcome.ADOPTED : Outcome.REJECTED;
        return Optional.of(new Result(outcome, yes, no, eligible, nowMillis, 0));
    }

    /** The number of votes needed for a quorum. */
    public int votesNeeded(int members) {
        return rules.votesNeeded(members);
    }

    private int count(SortedSet<String> members, boolean inFavour) {
        return (int)
                votes.entrySet().stream()
                        .filter(vote -> vote.getValue() == inFavour)
                        .filter(vote -> members.contains(vote.getKey()))
                        .count();
    }

    private boolean approved(int yes, int no) {
        return 100L * yes > (long) rules.approvalPercent() * (yes + no);
    }
}
