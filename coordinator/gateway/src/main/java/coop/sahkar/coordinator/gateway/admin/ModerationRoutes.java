package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ModerationService;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.completion.RecentResponses;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Moderation.DeletedDonor;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.reply.PeopleReplies.Block;
import coop.sahkar.governance.reply.PeopleReplies.FiledReport;
import coop.sahkar.governance.reply.PeopleReplies.LiftedBlock;
import coop.sahkar.governance.reply.PeopleReplies.LockdownStatus;
import coop.sahkar.governance.reply.PeopleReplies.Notice;
import coop.sahkar.governance.reply.PeopleReplies.ReportedDonor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/** The HTTP endpoints for the notice, the lockdown, address blocks and reports. */
public final class ModerationRoutes {
    private final AccountService accounts;
    private final ModerationService moderation;
    private final RecentResponses responses;
    private final Forwarder forwarder;

    public ModerationRoutes(GatewayPool pool, RecentResponses responses, Forwarder forwarder) {
        this.accounts = pool.accessControl().accounts();
        this.responses = responses;
        this.forwarder = forwarder;
        this.moderation = accounts.moderation();
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/notice",
                        new AdminEndpoint(
                                Map.of(
                                        HttpMethod.POST,
                                        request -> setNotice(request, requireText(request)),
                                        HttpMethod.DELETE,
                                        request -> setNotice(request, ""))),
                "/v1/lockdown",
                        new AdminEndpoint(
                                Map.of(
                                        HttpMethod.GET,
                                        _ -> lockdown(accounts.latestState()),
                                        HttpMethod.POST,
                                        this::lockDown,
                                        HttpMethod.DELETE,
                                        this::endLockdown)),
                "/v1/blocks",
                        new AdminEndpoint(
                                Map.of(
                                        HttpMethod.GET,
                                        _ -> blocks(),
                                        HttpMethod.POST,
                                        this::block)),
                "/v1/blocks/{id}", new AdminEndpoint(Map.of(HttpMethod.DELETE, this::unblock)),
                "/v1/reports",
                        new AdminEndpoint(
                                Map.of(
                                        HttpMethod.POST,
                                        this::report,
                                        HttpMethod.GET,
                                        _ -> reports())));
    }

    /** Only the coordinator that served a response knows its donors. */
    private HttpResponse report(AdminRequest request) {
        JsonFields body = request.body();
        String id = body.text("response", "");
        if (id.isEmpty()) {
            throw new InvalidRequestException(
                    "response", "response is missing; give the id of a completion.");
        }
        Optional<List<String>> donors = responses.donorsOf(request.caller(), id);
        if (donors.isEmpty()) {
            return forwarder.serveAtAny(
                    request.context(),
                    request.request(),
                    () ->
                            OpenAiErrors.httpError(
                                    404,
                                    "You have no such response from the last hour; give the id of a recent completion, with the same API key.",
                                    "response_unknown"));
        }
        moderation.report(request.caller(), id, body.text("category", "wrong"), donors.get());
        responses.replay(request.caller(), id);
        return Json.reply(new FiledReport("report", id));
    }

    private static String requireText(AdminRequest request) {
        String text = request.body().text("text", "");
        if (text.isBlank()) {
            throw new InvalidRequestException(
                    "text", "text is missing; DELETE removes the notice.");
        }
        return text;
    }

    private HttpResponse setNotice(AdminRequest request, String text) {
        moderation.setNotice(request.caller(), text);
        return Json.reply(new Notice(accounts.localState().accounts().moderation().notice()));
    }

    private HttpResponse lockDown(AdminRequest request) {
        long since =
                request.optionalBody().integer("since", 0, PeopleRoutes.MAX_UNIX_SECONDS).orElse(0);
        moderation.lockDown(request.caller(), PeopleRoutes.reason(request), 1_000 * since);
        return lockdown(accounts.localState());
    }

    private HttpResponse endLockdown(AdminRequest request) {
        moderation.endLockdown(request.caller());
        return lockdown(accounts.localState());
    }

    private static HttpResponse lockdown(PoolState state) {
        Moderation.Lockdown lockdown = state.accounts().moderation().lockdown();
        WorkerStandings standings = new WorkerStandings(state);
        return Json.reply(
                new LockdownStatus(
                        "lockdown",
                        lockdown.isActive(),
                        lockdown.sinceMillis() / 1_000,
                        lockdown.reason(),
                        state.guests().stream()
                                .filter(guest -> lockdown.covers(guest.createdAtMillis()))
                                .count(),
                        state.workers().keySet().stream().filter(standings::isLockedOut).count()));
    }

    private HttpResponse blocks() {
        return Json.reply(ListReply.of(moderation.blocks().stream().map(Block::of).toList()));
    }

    private HttpResponse block(AdminRequest request) {
        JsonFields body = request.body();
        long seconds =
                body.integer("seconds", 1, ModerationService.MAX_BLOCK.toSeconds())
                        .orElseThrow(() ->
                                new InvalidRequestException(
                                        "seconds", "seconds is missing; every block expires."));
        return Json.reply(
                Block.of(
                        moderation.block(
                                request.caller(),
                                body.text("network", ""),
                                Duration.ofSeconds(seconds),
                                PeopleRoutes.reason(request))));
    }

    private HttpResponse unblock(AdminRequest request) {
        moderation.unblock(request.caller(), request.pathParam("id"));
        return Json.reply(new LiftedBlock(request.pathParam("id"), true));
    }

    private HttpResponse reports() {
        PoolState state = accounts.latestState();
        Set<String> guests = state.guests().stream().map(Account::id).collect(Collectors.toSet());
        List<ReportedDonor> donors = new ArrayList<>();
        for (ModerationService.DonorReports donor : moderation.reportsByDonor(state)) {
            Map<String, Long> categories = new LinkedHashMap<>();
            Map<String, Long> replays = new LinkedHashMap<>();
            for (Moderation.Report.Category category : Moderation.Report.Category.values()) {
                (category.isFinding() ? replays : categories)
                        .put(
                                category.name().toLowerCase(Locale.ROOT),
                                donor.reports().stream()
                                        .filter(report -> report.category() == category)
                                        .count());
            }
            Optional<Account> account =
                    Optional.ofNullable(state.accounts().accounts().get(donor.donor()));
            Optional<DeletedDonor> deleted = DeletedDonor.parse(donor.donor());
            donors.add(
                    new ReportedDonor(
                            deleted.map(DeletedDonor::name)
                                    .orElse(state.accounts().nameOf(donor.donor())),
                            guests.contains(donor.donor()),
                            donor.ofUsers().size(),
                            donor.reporters(),
                            donor.reports().getLast().atMillis() / 1_000,
                            categories,
                            Optional.of(replays),
                            Optional.of(stateOf(donor.donor(), account)),
                            account.map(one -> one.guest().networkHash())
                                    .or(() -> deleted.map(DeletedDonor::networkHash))
                                    .flatMap(Moderation::networkId)));
        }
        return Json.reply(ListReply.of(donors));
    }

    private static String stateOf(String donor, Optional<Account> account) {
        if (account.isEmpty()) {
            return donor.startsWith(AccountName.WORKER_PREFIX) ? "active" : "deleted";
        }
        return account.get().suspension().isEmpty() ? "active" : "suspended";
    }
}
