package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;
import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.QueryParams;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ModerationService;
import coop.sahkar.coordinator.accounts.PeopleService;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.GuestDetails;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.reply.PeopleReplies.ChangedAccounts;
import coop.sahkar.governance.reply.PeopleReplies.PeoplePage;
import coop.sahkar.governance.reply.PeopleReplies.Person;
import coop.sahkar.governance.reply.Profile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** The HTTP endpoints with which operators list accounts and act on them. */
public final class PeopleRoutes {
    /** The year 9999, so that milliseconds cannot overflow. */
    static final long MAX_UNIX_SECONDS = 253_402_300_799L;

    private final AccessControl accessControl;
    private final AccountService accounts;
    private final PeopleService people;

    public PeopleRoutes(AccessControl accessControl) {
        this.accessControl = accessControl;
        this.accounts = accessControl.accounts();
        this.people = new PeopleService(accounts);
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        Map<String, HttpService> services = new LinkedHashMap<>();
        services.put("/v1/people", new AdminEndpoint(Map.of(HttpMethod.GET, this::list)));
        services.put(
                "/v1/people/tier", new AdminEndpoint(Map.of(HttpMethod.POST, this::changeTier)));
        for (Kind action : Kind.values()) {
            services.put(
                    "/v1/people/" + action.name().toLowerCase(Locale.ROOT),
                    new AdminEndpoint(Map.of(HttpMethod.POST, request -> manage(request, action))));
        }
        return services;
    }

    private HttpResponse list(AdminRequest request) {
        PageRequest page = PageRequest.parse(request.context());
        Directory directory = new Directory(accounts.latestState());
        List<Account> found =
                directory.state.accounts().accounts().values().stream()
                        .filter(filter(request.context().queryParams(), page.search(), directory))
                        .sorted(
                                Comparator.comparingLong(Account::createdAtMillis)
                                        .reversed()
                                        .thenComparing(Account::name))
                        .toList();
        List<Person> shown =
                found.stream()
                        .skip(page.first())
                        .limit(page.count())
                        .map(directory::describe)
                        .toList();
        return Json.reply(new PeoplePage("list", found.size(), shown));
    }

    private static Predicate<Account> filter(
            QueryParams query, String search, Directory directory) {
        String text = search.strip().toLowerCase(Locale.ROOT);
        String role = query.get("role", "");
        String invitation = query.get("invitation", "");
        String since = query.get("since", "0");
        if (!role.isEmpty() && Role.fromLabel(role).isEmpty()) {
            throw new InvalidRequestException(
                    "role", "role must be guest, member, operator or service.");
        }
        if (!since.matches("[0-9]{1,12}")) {
            throw new InvalidRequestException("since", "since must be a time in Unix seconds.");
        }
        long sinceMillis = 1_000 * Long.parseLong(since);
        boolean suspendedOnly = "true".equals(query.get("suspended"));
        boolean applicantsOnly = "true".equals(query.get("applicants"));
        return account ->
                (account.name().toLowerCase(Locale.ROOT).contains(text)
                                || account.id().equals(text))
                        && (role.isEmpty() || directory.role(account).label().equals(role))
                        && (invitation.isEmpty()
                                || account.guest().invitationId().equals(invitation))
                        && account.createdAtMillis() >= sinceMillis
                        && (!applicantsOnly || account.isApplicant(directory.nowMillis))
                        && !(suspendedOnly && account.suspension().isEmpty());
    }

    /** What the list shows of each account, indexed once per request. */
    private final class Directory {
        private final long nowMillis = accounts.members().unixMillis();
        private final PoolState state;
        private final Set<String> operators;
        private final Set<String> members;
        private final Set<String> voters;
        private final Multiset<String> machines = HashMultiset.create();
        private final Map<String, Long> tokens = new HashMap<>();
        private final Map<String, Integer> reports = new HashMap<>();

        Directory(PoolState state) {
            this.state = state;
            operators = state.accounts().operators();
            members = state.accounts().withActiveKey(Role.MEMBER);
            voters = VoteRules.members(state);
            state.members().nodes().values().stream()
                    .filter(node -> node.role() == coop.sahkar.proto.tls.Role.WORKER)
                    .forEach(node -> machines.add(node.owner()));
            accessControl
                    .usage()
                    .get()
                    .orElse(List.of())
                    .forEach(usage -> tokens.put(usage.account(), usage.tokensToday()));
            accounts.moderation()
                    .reportsByDonor(state)
                    .forEach(donor -> reports.put(donor.donor(), donor.reports().size()));
        }

        /** Roles belong to keys, so an account counts with its highest. */
        Role role(Account account) {
            if (operators.contains(account.id())) {
                return Role.OPERATOR;
            }
            return members.contains(account.id()) || account.role() == Role.OPERATOR
                    ? Role.MEMBER
                    : account.role();
        }

        Person describe(Account account) {
            GuestDetails guest = account.guest();
            return new Person(
                    "person",
                    account.id(),
                    account.name(),
                    role(account).label(),
                    account.tier(),
                    account.createdAtMillis() / 1_000,
                    unlessZero(TimeUnit.DAYS.toSeconds(guest.activeDay())),
                    unlessEmpty(guest.invitationId()),
                    unlessEmpty(account.suspension()),
                    voters.contains(account.id()),
                    machines.count(account.id()),
                    tokens.getOrDefault(account.id(), 0L),
                    reports.getOrDefault(account.id(), 0),
                    Profile.of(account, nowMillis));
        }
    }

    private HttpResponse changeTier(AdminRequest request) {
        JsonFields body = request.body();
        if (!(selection(body) instanceof Selection.Named named)) {
            throw new InvalidRequestException(
                    "names", "A change of the tier takes a list of names.");
        }
        return result(people.changeTier(request.caller(), named, body.text("tier", "")));
    }

    private HttpResponse manage(AdminRequest request, Kind action) {
        JsonFields body = request.body();
        Duration block =
                Duration.ofSeconds(
                        body.integer("block_seconds", 0, ModerationService.MAX_BLOCK.toSeconds())
                                .orElse(0));
        return result(
                people.manage(request.caller(), action, selection(body), reason(request), block));
    }

    /** Returns the reason in the body, or else the one in the query. */
    static String reason(AdminRequest request) {
        return request.optionalBody().text("reason", request.caller().reason());
    }

    private static Selection selection(JsonFields body) {
        List<Selection> given = new ArrayList<>();
        body.names("names").ifPresent(names -> given.add(new Selection.Named(names)));
        Optional.ofNullable(body.text("invitation"))
                .ifPresent(id -> given.add(new Selection.Invited(id.strip())));
        body.integer("since", 0, MAX_UNIX_SECONDS)
                .ifPresent(seconds -> given.add(new Selection.GuestsSince(1_000 * seconds)));
        if (given.size() != 1) {
            throw new InvalidRequestException(
                    "names",
                    "Select the accounts with exactly one of names, invitation and since.");
        }
        return given.getFirst();
    }

    private static HttpResponse result(List<Account> changed) {
        return Json.reply(
                new ChangedAccounts(
                        changed.size(), changed.stream().map(Account::name).sorted().toList()));
    }
}
