package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.VotingRules;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Starts the public record and writes its ledger postings; a pure part of {@link Transition}. */
public final class RecordRules {
    /** Every coordinator holds the record in memory and in each snapshot. */
    public static final long MAX_BYTES = 256L * 1024 * 1024;

    /**
     * A posting sums up the ledger's changes since the previous one. It waits this long for each
     * account in it, which bounds the record's growth for pools of any size.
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
        // Every release must write the same entry, so later settings are left out.
        Map<String, String> settings = state.settings().all();
        settings.keySet()
                .removeIf(name -> FeatureLevel.requiredForSetting(name) > FeatureLevel.RECORD);
        state =
                RecordEntry.of("start", atMillis)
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

    /** Publishes a key that may sign checkpoints. */
    static PoolState addCoordinatorKey(PoolState state, TicketKeyRecord key, long atMillis) {
        return RecordEntry.of("coordinator_key", atMillis)
                .put("key_id", key.keyId())
                .put("public_key", SigningKey.encode(key.publicKey().bytes()))
                .appendTo(state);
    }

    /** Records that the state comes from a backup, so that later entries may be missing. */
    public static PoolState restored(PoolState state, long atMillis) {
        return state.governance().hasRecord()
                ? RecordEntry.action(
                                "restore_backup",
                                "",
                                state,
                                new Actor(Actor.HOST, "", "", atMillis))
                        .appendTo(state)
                : state;
    }

    /** The time of the record's last entry; 0 without a record. */
    public static long lastEntryAtMillis(PoolState state) {
        int size = state.governance().record().size();
        return size == 0 ? 0 : RecordEntry.read(state, size - 1).path("at").asLong();
    }

    /** Whether {@link Command.AdvanceRecord} has something to do. */
    public static boolean isDue(PoolState state, long nowMillis) {
        return state.governance().hasRecord()
                && (isPostingDue(state, nowMillis)
                        || !SigningKeyRules.dueReplacements(state, nowMillis).isEmpty());
    }

    static RuleResult advance(PoolState state, long atMillis) {
        PoolState next = SigningKeyRules.completeReplacements(state, atMillis);
        return RuleResult.accept(isPostingDue(next, atMillis) ? post(next, atMillis) : next);
    }

    /** Postings stop early in a record that is nearly full, so that the members can still vote. */
    private static boolean isPostingDue(PoolState state, long nowMillis) {
        Posting posted = state.governance().posted();
        long changed =
                state.ledger().accounts().entrySet().stream()
                        .filter(account ->
                                account.getValue().earnedMicros()
                                                != posted.earnedMicros()
                                                        .getOrDefault(account.getKey(), 0L)
                                        || account.getValue().spentMicros()
                                                != posted.spentMicros()
                                                        .getOrDefault(account.getKey(), 0L))
                        .count();
        long waitMillis = Math.min(MAX_WAIT.toMillis(), WAIT_PER_ACCOUNT.toMillis() * changed);
        // The absolute value recovers from a posting that a wrong clock dated in the future.
        return changed > 0
                && Math.abs(nowMillis - posted.atMillis()) >= waitMillis
                && state.governance().record().bytes() < MAX_BYTES / 4 * 3;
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
        Posting posted = state.governance().posted();
        SortedMap<String, Long> newlySpent = difference(spent, posted.spentMicros());
        SortedMap<String, Long> newlyEarned = difference(earned, posted.earnedMicros());
        if (newlySpent.isEmpty() && newlyEarned.isEmpty()) {
            return state;
        }
        return RecordEntry.of("posting", atMillis)
                .putAmounts("earned", newlyEarned)
                .putAmounts("spent", newlySpent)
                .appendTo(
                        StateChange.withGovernance(
                                state,
                                state.governance()
                                        .withPosted(new Posting("", 0, atMillis, spent, earned))));
    }

    private static SortedMap<String, Long> difference(
            SortedMap<String, Long> now, SortedMap<String, Long> before) {
        SortedMap<String, Long> difference = new TreeMap<>(now);
        before.forEach((name, micros) -> difference.merge(name, -micros, Long::sum));
        difference.values().removeIf(micros -> micros == 0);
        return difference;
    }
}
