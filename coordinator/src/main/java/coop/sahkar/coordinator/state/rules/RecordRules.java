package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.SealRecord;
import coop.sahkar.coordinator.state.rules.RecordEntry.Action;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.ProvenEntry;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.VotingRules;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Starts the public record, writes its ledger postings and seals it; a pure part of {@link
 * Transition}.
 */
public final class RecordRules {
    /** The limit below feature level 18, where the whole record is in memory and in snapshots. */
    public static final long MAX_BYTES = 256L * 1024 * 1024;

    /** Unsealed entries are sealed once they have this size. */
    public static final int SEGMENT_BYTES = 4 * 1024 * 1024;

    /**
     * A posting sums up the ledger's changes since the previous one. Below feature level 25, it
     * waits this long for each account in it, which bounds the record's growth for pools of any
     * size.
     */
    private static final Duration WAIT_PER_ACCOUNT = Duration.ofMinutes(2);

    private static final Duration MAX_WAIT = Duration.ofDays(1);

    private RecordRules() {}

    /**
     * Starts the record from the present state.
     *
     * @param nonce makes the first entry, and so the pool's id, unique
     * @param newPool whether the pool has just been founded
     */
    static PoolState start(PoolState before, CommandId nonce, boolean newPool, long atMillis) {
        PoolState state =
                newPool && before.assembly().equals(ProposalRegistry.EMPTY)
                        ? StateChange.withAssembly(
                                before, before.assembly().with(VotingRules.NEW_POOL))
                        : before;
        SortedMap<String, Member> members = new TreeMap<>();
        VoteRules.members(state).forEach(id -> members.put(id, Member.NONE.withVoting(true)));
        AccountRegistry accounts = state.accounts();
        Map<String, String> settings = startSettings(state);
        state =
                RecordEntry.of(EntryType.START, atMillis)
                        .put(
                                "nonce",
                                HexFormat.of().toHexDigits(nonce.high())
                                        + HexFormat.of().toHexDigits(nonce.low()))
                        .putTexts(
                                "members", members.keySet().stream().map(accounts::nameOf).toList())
                        .putTexts(
                                "operators",
                                accounts.operators().stream().map(accounts::nameOf).toList())
                        .putTexts("models", state.models().keySet())
                        .putValues("settings", settings)
                        .appendTo(
                                StateChange.withGovernance(
                                        state, state.governance().withMembers(members)));
        for (TicketKeyRecord key : state.ticketKeys().values()) {
            state = addCoordinatorKey(state, key, atMillis);
        }
        return post(VoteRules.fileEarlierProposals(state), atMillis);
    }

    /**
     * Every release must write the same start entry, so later settings are left out. The exception
     * is a setting that a new pool is founded with: no older release can have changed it.
     */
    private static Map<String, String> startSettings(PoolState state) {
        Map<String, String> initial = PoolState.EMPTY.settings().all();
        Map<String, String> settings = state.settings().all();
        settings.entrySet()
                .removeIf(setting -> {
                    int level = FeatureLevel.requiredForSetting(setting.getKey());
                    return level >= FeatureLevel.CACHE_SETTINGS
                            ? setting.getValue().equals(initial.get(setting.getKey()))
                            : level > FeatureLevel.RECORD;
                });
        return settings;
    }

    /** Publishes a key that may sign checkpoints. */
    static PoolState addCoordinatorKey(PoolState state, TicketKeyRecord key, long atMillis) {
        return RecordEntry.of(EntryType.COORDINATOR_KEY, atMillis)
                .put("key_id", key.keyId())
                .put("public_key", SigningKey.encode(key.publicKey().bytes()))
                .appendTo(state);
    }

    /** Records that the state comes from a backup, so that later entries may be missing. */
    public static PoolState restored(PoolState state, long atMillis) {
        return state.governance().hasRecord()
                ? RecordEntry.action(
                                Action.RESTORE_BACKUP,
                                "",
                                state,
                                new Actor(Actor.HOST, "", "", atMillis))
                        .appendTo(state)
                : state;
    }

    /** The time of the record's last entry; 0 if there is none, or if it is sealed. */
    public static long lastEntryAtMillis(PoolState state) {
        MerkleLog record = state.governance().record();
        int last = record.size() - 1;
        return record.holds(last) ? RecordEntry.read(state, last).path("at").asLong() : 0;
    }

    /** Whether {@link Command.AdvanceRecord} has something to do. */
    public static boolean isDue(PoolState state, long nowMillis) {
        return state.governance().hasRecord()
                && (isPostingDue(state, nowMillis)
                        || isDatedAhead(state, nowMillis)
                        || !SigningKeyRules.dueReplacements(state, nowMillis).isEmpty());
    }

    static RuleResult advance(PoolState state, long atMillis) {
        PoolState next = SigningKeyRules.completeReplacements(state, atMillis);
        if (isDatedAhead(next, atMillis)) {
            return RuleResult.accept(withPostedAt(next, atMillis));
        }
        return RuleResult.accept(isPostingDue(next, atMillis) ? post(next, atMillis) : next);
    }

    /** Whether postings are written once a day, so that they do not show when accounts are used. */
    public static boolean postsDaily(PoolState state) {
        return state.cluster().level() >= FeatureLevel.SAFE_DEFAULTS;
    }

    /**
     * Prepares for a usage batch. If it is the first since the last posting, the next posting waits
     * for the end of the batch's day; after an idle day it would otherwise be due at once.
     */
    static PoolState beforeUsage(PoolState state, long atMillis) {
        return postsDaily(state)
                        && daysSincePosting(state, atMillis) > 0
                        && unpostedAccounts(state) == 0
                ? withPostedAt(state, atMillis)
                : state;
    }

    /** Whether a wrong clock has put off the next daily posting. */
    private static boolean isDatedAhead(PoolState state, long nowMillis) {
        return postsDaily(state) && daysSincePosting(state, nowMillis) < -1;
    }

    private static long daysSincePosting(PoolState state, long nowMillis) {
        return Duration.ofMillis(nowMillis).toDays()
                - Duration.ofMillis(state.governance().posted().atMillis()).toDays();
    }

    private static PoolState withPostedAt(PoolState state, long atMillis) {
        Posting posted = state.governance().posted();
        return StateChange.withGovernance(
                state,
                state.governance()
                        .withPosted(
                                new Posting(
                                        "",
                                        0,
                                        atMillis,
                                        posted.spentMicros(),
                                        posted.earnedMicros())));
    }

    /** Whether the record exceeds its limit; from feature level 18 it has none. */
    static boolean isOverfull(PoolState state) {
        return !state.cluster().hasMemberRights()
                && state.governance().record().bytes() > MAX_BYTES;
    }

    /** Whether postings have stopped, so that the members can still vote in a limited record. */
    public static boolean isNearlyFull(PoolState state) {
        return !state.cluster().hasMemberRights()
                && state.governance().record().bytes() >= MAX_BYTES / 4 * 3;
    }

    /** Returns the command that seals the next segment; empty until that is full. */
    public static Optional<SealRecord> dueSeal(PoolState state) {
        MerkleLog record = state.governance().record();
        OptionalInt end =
                state.cluster().hasMemberRights()
                        ? record.nextSegmentEnd(SEGMENT_BYTES)
                        : OptionalInt.empty();
        return end.stream().mapToObj(at -> new SealRecord(record.sealedSize(), at)).findFirst();
    }

    static RuleResult seal(PoolState state, SealRecord seal) {
        MerkleLog record = state.governance().record();
        if (!state.cluster().hasMemberRights()
                || seal.start() != record.sealedSize()
                || seal.end() <= seal.start()
                || seal.end() > record.size()) {
            return RuleResult.refuse(state, Reason.STALE, "these entries cannot be sealed now");
        }
        return RuleResult.accept(with(state, record.seal(seal.end(), neededEntries(state))));
    }

    /** Opens a proposal, and retains the entry that it overturns until it is decided. */
    static RuleResult open(PoolState state, OpenProposal open) {
        MerkleLog record = state.governance().record();
        ProvenEntry proven = open.overturned().orElse(null);
        if (proven == null || record.holds(proven.index())) {
            return VoteRules.open(state, open.proposal());
        }
        if (!proven.isIn(record)) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "the proof for entry %s does not match the record; propose again"
                            .formatted(proven.index()));
        }
        SortedMap<Integer, String> retained = neededEntries(state);
        retained.put(proven.index(), proven.text());
        RuleResult result = VoteRules.open(with(state, record.retain(retained)), open.proposal());
        return result.refusal() == null ? result : new RuleResult(state, result.refusal());
    }

    /**
     * The only entries that rules may read, by index: those of the stored proposals, and those that
     * open proposals would overturn.
     */
    private static SortedMap<Integer, String> neededEntries(PoolState state) {
        MerkleLog record = state.governance().record();
        List<Integer> indexes = new ArrayList<>();
        for (Proposal proposal : state.assembly().proposals().values()) {
            proposal.filing().ifPresent(filing -> indexes.add(filing.entry()));
            if (proposal.isOpen()) {
                overturnedEntry(proposal.motion()).ifPresent(indexes::add);
            }
        }
        SortedMap<Integer, String> entries = new TreeMap<>();
        indexes.stream().filter(record::holds).forEach(i -> entries.put(i, record.entry(i)));
        return entries;
    }

    /** Returns the index of the entry that a motion overturns; empty if it names none. */
    public static Optional<Integer> overturnedEntry(Motion motion) {
        return motion.kind() == Motion.Kind.OVERTURN && motion.subject().matches("[0-9]{1,9}")
                ? Optional.of(Integer.parseInt(motion.subject()))
                : Optional.empty();
    }

    private static PoolState with(PoolState state, MerkleLog record) {
        return StateChange.withGovernance(state, state.governance().withRecord(record));
    }

    private static long unpostedAccounts(PoolState state) {
        Posting posted = state.governance().posted();
        return state.ledger().accounts().entrySet().stream()
                .filter(account ->
                        account.getValue().earnedMicros()
                                        != posted.earnedMicros().getOrDefault(account.getKey(), 0L)
                                || account.getValue().spentMicros()
                                        != posted.spentMicros().getOrDefault(account.getKey(), 0L))
                .count();
    }

    private static boolean isPostingDue(PoolState state, long nowMillis) {
        if (postsDaily(state)) {
            return daysSincePosting(state, nowMillis) > 0 && unpostedAccounts(state) > 0;
        }
        long changed = unpostedAccounts(state);
        long waitMillis = Math.min(MAX_WAIT.toMillis(), WAIT_PER_ACCOUNT.toMillis() * changed);
        // The absolute value recovers from a posting that a wrong clock dated in the future.
        return changed > 0
                && Math.abs(nowMillis - state.governance().posted().atMillis()) >= waitMillis
                && !isNearlyFull(state);
    }

    private static PoolState post(PoolState state, long atMillis) {
        SortedMap<String, Long> spent = new TreeMap<>();
        SortedMap<String, Long> earned = new TreeMap<>();
        state.ledger()
                .accounts()
                .forEach((name, account) -> {
                    spent.put(name, account.spentMicros());
                    earned.put(name, account.earnedMicros());
                });
        return post(state, new Posting("", 0, atMillis, spent, earned), atMillis);
    }

    /** Records how these totals differ from the posted ones. */
    private static PoolState post(PoolState state, Posting totals, long atMillis) {
        Posting posted = state.governance().posted();
        SortedMap<String, Long> newlySpent = difference(totals.spentMicros(), posted.spentMicros());
        SortedMap<String, Long> newlyEarned =
                difference(totals.earnedMicros(), posted.earnedMicros());
        if (newlySpent.isEmpty() && newlyEarned.isEmpty()) {
            return state;
        }
        return RecordEntry.of(EntryType.POSTING, atMillis)
                .putAmounts("earned", newlyEarned)
                .putAmounts("spent", newlySpent)
                .appendTo(StateChange.withGovernance(state, state.governance().withPosted(totals)));
    }

    /**
     * Merges ledger accounts into others. A posting moves their posted totals, so that the record
     * and the ledger still agree.
     *
     * @param successors by the name of each account to close, the one that takes it over
     */
    static PoolState mergeAccounts(
            PoolState before, SortedMap<String, String> successors, long atMillis) {
        PoolState state =
                StateChange.withLedger(
                        before, before.ledger().merge(successors, before.policy().ledger()));
        Posting posted = state.governance().posted();
        return post(
                state,
                new Posting(
                        "",
                        0,
                        posted.atMillis(),
                        merge(posted.spentMicros(), successors),
                        merge(posted.earnedMicros(), successors)),
                atMillis);
    }

    private static SortedMap<String, Long> merge(
            SortedMap<String, Long> totals, Map<String, String> successors) {
        SortedMap<String, Long> merged = new TreeMap<>();
        totals.forEach((name, micros) ->
                merged.merge(successors.getOrDefault(name, name), micros, Long::sum));
        return merged;
    }

    private static SortedMap<String, Long> difference(
            SortedMap<String, Long> now, SortedMap<String, Long> before) {
        SortedMap<String, Long> difference = new TreeMap<>(now);
        before.forEach((name, micros) -> difference.merge(name, -micros, Long::sum));
        difference.values().removeIf(micros -> micros == 0);
        return difference;
    }
}
