package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.GuestDetails;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.tls.CertificateAuthority;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The life of a guest's account: its activity, admission and end; a pure part of {@link
 * Transition}.
 */
public final class GuestRules {
    /** Members have their own limit, so guests never take their places. */
    public static final int MAX_GUESTS = 20_000;

    private static final Pattern GENERATED_ID = Pattern.compile(Account.ID_PREFIX + "[0-9a-f]{16}");

    private GuestRules() {}

    static long day(long unixMillis) {
        return Duration.ofMillis(unixMillis).toDays();
    }

    static boolean isGeneratedId(String name) {
        return GENERATED_ID.matcher(name).matches();
    }

    /** Notes the day on which these accounts were active, if they are guests. */
    static AccountRegistry markActive(AccountRegistry registry, Collection<String> ids, long day) {
        return registry.withAccounts(
                ids.stream()
                        .flatMap(id -> Stream.ofNullable(registry.accounts().get(id)))
                        .filter(account ->
                                account.role() == Role.GUEST && account.guest().activeDay() < day)
                        .map(account -> account.withGuest(account.guest().withActiveDay(day)))
                        .toList());
    }

    /** Whether {@link Command.ExpireGuests} has something to do. It reads every account. */
    public static boolean isDue(PoolState state, long nowMillis) {
        if (!state.cluster().managesGuests()) {
            return false;
        }
        PoolState next = expire(state, nowMillis);
        return !next.accounts().equals(state.accounts()) || !next.ledger().equals(state.ledger());
    }

    /**
     * A guest with a registered machine is active. One from an older release starts its idle time
     * now.
     */
    static PoolState expire(PoolState before, long atMillis) {
        long today = day(atMillis);
        List<String> active =
                Stream.concat(
                                before.members().nodes().values().stream()
                                        .filter(node -> before.workers().containsKey(node.id()))
                                        .map(NodeRecord::owner),
                                before.guests().stream()
                                        .filter(guest -> guest.guest().activeDay() == 0)
                                        .map(Account::id))
                        .toList();
        PoolState state =
                ModerationRules.expire(
                        StateChange.withAccounts(
                                before, markActive(before.accounts(), active, today)),
                        atMillis);
        int idleDays = state.accounts().access().guests().idleDays();
        return delete(
                state,
                state.guests().stream()
                        .filter(guest ->
                                idleDays > 0 && today - guest.guest().activeDay() > idleDays)
                        .toList(),
                atMillis);
    }

    /**
     * Deletes accounts with their keys and join tokens, revokes their machines, and gives their
     * credits to the commons.
     */
    static PoolState delete(PoolState before, List<Account> accounts, long atMillis) {
        if (accounts.isEmpty()) {
            return closeLedgerAccounts(before, List.of(), atMillis);
        }
        Set<String> ids = accounts.stream().map(Account::id).collect(Collectors.toSet());
        Membership members = before.members();
        SortedMap<String, JoinTokenRecord> tokens = new TreeMap<>(members.tokens());
        SortedMap<String, NodeRecord> nodes = new TreeMap<>(members.nodes());
        SortedMap<Long, Long> revoked = new TreeMap<>(members.revoked());
        tokens.values().removeIf(token -> ids.contains(token.owner()));
        revoked.values().removeIf(until -> until <= atMillis);
        for (NodeRecord node : members.nodes().values()) {
            if (ids.contains(node.owner())) {
                nodes.remove(node.key());
                revoked.put(node.number(), atMillis + CertificateAuthority.USUAL_LIFETIME_MILLIS);
            }
        }
        PoolState reported =
                before.cluster().hasAccountSafety()
                        ? ModerationRules.keepReports(before, accounts)
                        : before;
        PoolState state =
                StateChange.withMembers(
                        StateChange.withAccounts(before, reported.accounts().withoutAccounts(ids)),
                        new Membership(tokens, nodes, revoked, members.excluded()));
        return closeLedgerAccounts(state, accounts, atMillis);
    }

    /**
     * Completes a guest's admission. A member's name is public, and the pool forgets the rest,
     * except for the recovery code.
     */
    static PoolState admit(PoolState state, String accountId) {
        Account account = Objects.requireNonNull(state.accounts().accounts().get(accountId));
        String recoveryHash =
                state.cluster().hasAccountSafety() ? account.guest().recoveryHash() : "";
        Account member =
                account.withGuest(
                                GuestDetails.invitedBy(account.guest().invitationId())
                                        .withRecoveryHash(recoveryHash))
                        .withProfile(account.profile().withApplication("", 0))
                        .withTier(
                                account.tier().equals(AccessPolicy.GUEST)
                                        ? AccessPolicy.MEMBER
                                        : account.tier());
        return StateChange.withAccounts(state, state.accounts().with(member));
    }

    /**
     * Moves admitted guests' credits to their names. It is a command's last step, since verifiers
     * take a posting for the end of a vote's effects.
     */
    static PoolState afterAdmissions(PoolState state, long atMillis) {
        return state.cluster().managesGuests()
                ? closeLedgerAccounts(state, List.of(), atMillis)
                : state;
    }

    /**
     * Closes the ledger accounts of deleted guests, and each one whose id no guest uses any more.
     * Requests that were running at a deletion or an admission leave such accounts too.
     */
    private static PoolState closeLedgerAccounts(
            PoolState state, List<Account> deleted, long atMillis) {
        SortedMap<String, String> successors = new TreeMap<>();
        deleted.forEach(account -> successors.put(account.recordName(), AccountName.COMMONS));
        for (String name : state.ledger().accounts().keySet()) {
            if (isGeneratedId(name)) {
                successors.put(
                        name,
                        state.accounts()
                                .findByRecordName(name)
                                .map(Account::recordName)
                                .orElse(AccountName.COMMONS));
            }
        }
        successors
                .entrySet()
                .removeIf(move ->
                        move.getKey().equals(move.getValue())
                                || !state.ledger().accounts().containsKey(move.getKey()));
        return successors.isEmpty()
                ? state
                : RecordRules.mergeAccounts(state, successors, atMillis);
    }
}
