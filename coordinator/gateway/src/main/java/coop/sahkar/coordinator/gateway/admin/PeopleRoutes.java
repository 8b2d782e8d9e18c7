package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;
import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ModerationService;
import coop.sahkar.coordinator.accounts.PeopleDirectory;
import coop.sahkar.coordinator.accounts.PeopleFilter;
import coop.sahkar.coordinator.accounts.PeopleService;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.GuestDetails;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.ledger.CreditAccount;
import coop.sahkar.governance.reply.PeopleReplies.ChangedAccounts;
import coop.sahkar.governance.reply.PeopleReplies.PeoplePage;
import coop.sahkar.governance.reply.PeopleReplies.Person;
import coop.sahkar.governance.reply.Profile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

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
        Map<String, String> query = new HashMap<>();
        request.context().queryParams().forEach((name, value) -> query.put(name, value));
        Optional<Kind> action = PeopleFilters.choice(query, "action", Kind.class);
        PoolState state = accounts.latestState();
        long nowMillis = accounts.members().unixMillis();
        PeopleDirectory directory = new PeopleDirectory(state, nowMillis);
        List<Account> found = directory.find(PeopleFilters.parse(query), action);
        Map<String, Long> tokens = new HashMap<>();
        accessControl
                .usage()
                .get()
                .orElse(List.of())
                .forEach(usage -> tokens.put(usage.account(), usage.tokensToday()));
        List<Person> shown =
                found.stream()
                        .skip(page.first())
                        .limit(page.count())
                        .map(account ->
                                describe(
                                        account,
                                        directory,
                                        tokens.getOrDefault(account.id(), 0L),
                                        state.ledger().account(account.recordName()),
                                        Profile.of(account, nowMillis)))
                        .toList();
        return Json.reply(new PeoplePage("list", found.size(), shown));
    }

    private static Person describe(
            Account account,
            PeopleDirectory directory,
            long tokensToday,
            CreditAccount credits,
            Profile profile) {
        GuestDetails guest = account.guest();
        return new Person(
                "person",
                account.id(),
                account.name(),
                directory.role(account).label(),
                account.tier(),
                account.createdAtMillis() / 1_000,
                unlessZero(TimeUnit.DAYS.toSeconds(guest.activeDay())),
                unlessEmpty(guest.invitationId()),
                unlessEmpty(account.suspension()),
                directory.votes(account),
                directory.machines(account),
                tokensToday,
                directory.reports(account),
                profile,
                Optional.of(directory.is(account, PeopleFilter.State.LOCKED_OUT)),
                Moderation.networkId(guest.networkHash()),
                Optional.of(credits.earnedMicros()),
                Optional.of(credits.spentMicros()));
    }

    private HttpResponse changeTier(AdminRequest request) {
        JsonFields body = request.body();
        return result(people.changeTier(request.caller(), selection(body), body.text("tier", "")));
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
                .filter(id -> !id.isBlank())
                .map(id -> PeopleFilter.invited(id.strip()))
                .ifPresent(filter -> given.add(new Selection.Matching(filter)));
        body.integer("since", 0, MAX_UNIX_SECONDS)
                .ifPresent(seconds ->
                        given.add(
                                new Selection.Matching(PeopleFilter.guestsSince(1_000 * seconds))));
        if (body.has("filter")) {
            given.add(new Selection.Matching(PeopleFilters.ofAction(body.settings("filter"))));
        }
        if (given.size() != 1 || body.has("except")) {
            throw new InvalidRequestException(
                    "names",
                    "Select the accounts with exactly one of names, invitation, since and filter; only a filter has exceptions.");
        }
        return given.getFirst();
    }

    private static HttpResponse result(List<Account> changed) {
        return Json.reply(
                new ChangedAccounts(
                        changed.size(), changed.stream().map(Account::name).sorted().toList()));
    }
}
