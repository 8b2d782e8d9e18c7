package coop.sahkar.coordinator.accounts;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.HashMultiset;
import com.google.common.collect.ListMultimap;
import com.google.common.collect.Multiset;
import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.accounts.PeopleFilter.State;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountIndex;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Role;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Finds and classifies the accounts of one state. Creating it reads every account and key. */
public final class PeopleDirectory {
    private final PoolState state;
    private final long nowMillis;
    private final Set<String> operators;
    private final Set<String> members;
    private final Set<String> voters;
    private final Set<String> guests;
    private final ListMultimap<String, String> machines = ArrayListMultimap.create();
    private final Multiset<String> reports = HashMultiset.create();

    public PeopleDirectory(PoolState state, long nowMillis) {
        this.state = state;
        this.nowMillis = nowMillis;
        operators = state.accounts().operators();
        members = state.accounts().withActiveKey(Role.MEMBER);
        voters = VoteRules.members(state);
        guests = state.guests().stream().map(Account::id).collect(Collectors.toSet());
        state.members().nodes().values().stream()
                .filter(node -> node.role() == coop.sahkar.proto.tls.Role.WORKER)
                .forEach(node -> machines.put(node.owner(), node.id()));
        state.accounts().moderation().reports().stream()
                .filter(report -> !report.isExpired(nowMillis) && !report.category().isFinding())
                .forEach(report -> reports.addAll(report.donors()));
    }

    /** Roles belong to keys, so an account counts with its highest. */
    public Role role(Account account) {
        if (operators.contains(account.id())) {
            return Role.OPERATOR;
        }
        return members.contains(account.id()) || account.role() == Role.OPERATOR
                ? Role.MEMBER
                : account.role();
    }

    public boolean votes(Account account) {
        return voters.contains(account.id());
    }

    public int machines(Account account) {
        return machines.get(account.id()).size();
    }

    public int reports(Account account) {
        return reports.count(account.id());
    }

    public boolean is(Account account, State asked) {
        return switch (asked) {
            case ACTIVE -> !is(account, State.SUSPENDED) && !is(account, State.LOCKED_OUT);
            case SUSPENDED -> !account.suspension().isEmpty();
            case LOCKED_OUT ->
                    guests.contains(account.id())
                            && state.accounts()
                                    .moderation()
                                    .lockdown()
                                    .covers(account.createdAtMillis());
            case APPLICANT -> account.isApplicant(nowMillis);
            case REPORTED -> reports(account) > 0;
        };
    }

    /** A second suspension does not apply, since it would replace the reason of the first. */
    private boolean applies(Kind action, Account account) {
        boolean suspended = is(account, State.SUSPENDED);
        return switch (action) {
            case SUSPEND -> !suspended && !operators.contains(account.id());
            case REINSTATE -> suspended;
            case ADMIT ->
                    !suspended
                            && state.accounts().keysOf(account.id()).stream()
                                    .anyMatch(key ->
                                            key.isActive()
                                                    && key.isOwn()
                                                    && key.roleFor(account) == Role.GUEST);
            case DELETE -> guests.contains(account.id());
        };
    }

    /**
     * Lists the accounts that match, newest first.
     *
     * @param action limits the list to the accounts that it applies to
     * @throws RefusedException if an exception names no account, or the network is malformed
     */
    public List<Account> find(PeopleFilter filter, Optional<Kind> action) {
        Set<Account> except = Set.copyOf(named(filter.except()));
        return state.accounts().accounts().values().stream()
                .filter(account ->
                        account.createdAtMillis() >= filter.sinceMillis()
                                && account.createdAtMillis() <= filter.untilMillis()
                                && !except.contains(account)
                                && filter.role().map(role(account)::equals).orElse(true)
                                && filter.states().stream().allMatch(one -> is(account, one))
                                && (filter.invitation().isEmpty()
                                        || account.guest()
                                                .invitationId()
                                                .equals(filter.invitation())))
                .filter(isFrom(filter.network()))
                .filter(isCalled(filter.search()))
                .filter(account -> action.isEmpty() || applies(action.get(), account))
                .sorted(
                        Comparator.comparingLong(Account::createdAtMillis)
                                .reversed()
                                .thenComparing(Account::name))
                .toList();
    }

    private Predicate<Account> isFrom(String network) {
        if (network.isEmpty()) {
            return _ -> true;
        }
        if (network.startsWith(Moderation.NETWORK_PREFIX)) {
            return account ->
                    Moderation.networkId(account.guest().networkHash())
                            .filter(network::equals)
                            .isPresent();
        }
        if (!InetAddresses.isInetAddress(network)) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Give a network as one of its IP addresses, or as the id that 'sahkar people' lists.");
        }
        List<String> hashes = AddressBlocks.signupHashes(state, InetAddresses.forString(network));
        return account -> hashes.contains(account.guest().networkHash());
    }

    private Predicate<Account> isCalled(String search) {
        String typed = search.strip().toLowerCase(Locale.ROOT);
        if (typed.isEmpty()) {
            return _ -> true;
        }
        String ascii = AccountIndex.fold(AccountNames.normalize(search));
        Predicate<String> matches =
                name ->
                        name.toLowerCase(Locale.ROOT).contains(typed)
                                || (!ascii.isEmpty()
                                        && AccountIndex.fold(name.replace(" ", ""))
                                                .contains(ascii));
        return account -> account.id().equals(typed) || names(account).anyMatch(matches);
    }

    private Stream<String> names(Account account) {
        Stream<String> ofMachines =
                machines.get(account.id()).stream()
                        .flatMap(id ->
                                Stream.concat(
                                        Stream.of(id),
                                        Stream.ofNullable(state.workers().get(id))
                                                .map(WorkerRecord::name)));
        return Stream.concat(Stream.of(account.name(), account.profile().publicName()), ofMachines);
    }

    /**
     * Returns the accounts with these names or ids.
     *
     * @throws RefusedException if one is unknown
     */
    List<Account> named(List<String> names) {
        return names.stream()
                .map(String::strip)
                .map(name ->
                        state.accounts()
                                .findByRecordName(name)
                                .or(() -> state.accounts().findByName(AccountNames.normalize(name)))
                                .orElseThrow(() -> unknown(name)))
                .distinct()
                .toList();
    }

    private static RefusedException unknown(String name) {
        return new RefusedException(
                Reason.INVALID,
                "No account is called %s; 'sahkar people' lists them."
                        .formatted(name.matches(Account.NAME_REGEX) ? name : "that"));
    }
}
