package coop.sahkar.coordinator.gateway.admin;

import com.google.common.base.Strings;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.PeopleService;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The HTTP endpoints for members: the caller's account, join tokens, proposals and votes. */
public final class AssemblyRoutes {
    private static final int JOIN_TOKEN_TTL_MINUTES = 60;

    private final AccountService accounts;
    private final WorkerPseudonyms names;
    private final BiFunction<Caller, Integer, String> joinTokens;

    /**
     * Creates the endpoints.
     *
     * @param joinTokens creates a join token for one worker, valid for the given minutes
     */
    public AssemblyRoutes(
            AccountService accounts,
            WorkerPseudonyms names,
            BiFunction<Caller, Integer, String> joinTokens) {
        this.accounts = accounts;
        this.names = names;
        this.joinTokens = joinTokens;
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/account",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.GET,
                                this::account,
                                HttpMethod.DELETE,
                                this::deleteAccount)),
                "/v1/join-tokens",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::invite)),
                "/v1/proposals",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::list, HttpMethod.POST, this::propose)),
                "/v1/proposals/{id}/vote",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::vote)));
    }

    /** Describes the caller's account and permissions. */
    private HttpResponse account(AdminRequest request) {
        Caller caller = request.caller();
        ObjectNode json = Json.object().put("object", "account");
        json.put("account", caller.authenticated() ? caller.name() : null);
        json.put("role", caller.authenticated() ? caller.role().label() : null);
        json.put("tier", caller.tier().name());
        json.put(
                "votes",
                caller.canVote()
                        && VoteRules.members(accounts.localState()).contains(caller.account()));
        json.put("invites", accounts.mayInvite(caller));
        json.put("lends", accounts.mayLend(caller));
        json.put("suspension", Strings.emptyToNull(caller.suspension()));
        PoolState state = accounts.localState();
        boolean needConsent = state.accounts().access().guests().needConsent();
        (caller.servedBy().isEmpty() && needConsent ? List.of(ServedBy.MEMBERS) : caller.servedBy())
                .forEach(json.putArray(ServedBy.FIELD)::add);
        json.put(
                "guests_serve",
                (needConsent || state.accounts().access().openSignup() || !state.guests().isEmpty())
                        && new WorkerStandings(state).allowsGuests(caller.servedBy()));
        json.set("limits", PolicyPage.limits(caller.tier(), state.settings()));
        Account account = state.accounts().accounts().get(caller.account());
        json.put("has_recovery_code", account != null && !account.guest().recoveryHash().isEmpty());
        if (account != null) {
            ProfileRoutes.putProfile(json, account, accounts.members().unixMillis());
        }
        return Json.response(200, json);
    }

    private HttpResponse deleteAccount(AdminRequest request) {
        new PeopleService(accounts).deleteOwn(request.caller());
        return Json.response(
                200, Json.object().put("account", request.caller().name()).put("deleted", true));
    }

    private HttpResponse invite(AdminRequest request) {
        ObjectNode json = Json.object().put("object", "join_token");
        json.put("token", joinTokens.apply(request.caller(), JOIN_TOKEN_TTL_MINUTES));
        return Json.response(200, json.put("minutes", JOIN_TOKEN_TTL_MINUTES));
    }

    private HttpResponse list(AdminRequest request) {
        ObjectNode json = Json.object().put("object", "list");
        json.put("members_decide", accounts.policy().votes().membersDecide());
        json.put("pool_id", accounts.localState().governance().poolId());
        ArrayNode data = json.putArray("data");
        accounts.assembly().proposals().forEach(p -> data.add(json(p, request)));
        return Json.response(200, json);
    }

    private HttpResponse propose(AdminRequest request) {
        JsonFields body = request.body();
        List<Change> changes = new ArrayList<>();
        if (body.has("changes") || !body.has("kind")) {
            body.settings("changes").forEach((name, value) -> changes.add(new Change(name, value)));
        }
        Motion motion =
                new Motion(
                        Motion.Kind.fromLabel(body.text("kind", Motion.Kind.POLICY.label())),
                        body.text("subject", ""));
        Proposal created =
                accounts.assembly()
                        .propose(request.caller(), body.text("why", ""), motion, changes);
        return Json.response(200, json(created, request));
    }

    private HttpResponse vote(AdminRequest request) {
        JsonFields body = request.body();
        if (!body.has("in_favour")) {
            throw new InvalidRequestException(
                    "in_favour", "in_favour is missing; it must be true or false.");
        }
        Proposal updated =
                accounts.assembly()
                        .vote(request.caller(), request.pathParam("id"), body.flag("in_favour"));
        return Json.response(200, json(updated, request));
    }

    private ObjectNode json(Proposal proposal, AdminRequest request) {
        Caller caller = request.caller();
        ProposalMessage message = ProposalMessages.toMessage(accounts, proposal);
        if (Callers.visibility(request.context()) != PageVisibility.NAMES) {
            message = ProposalMessages.redact(message, proposal, names);
        }
        ObjectNode json = Json.object().put("object", "proposal").put("id", message.getId());
        json.put("author", message.getAuthor());
        json.put("why", message.getWhy());
        Map<String, String> currentSettings = accounts.policy().all();
        ArrayNode changes = json.putArray("changes");
        for (PolicySetting change : message.getChangesList()) {
            ObjectNode changeJson = changes.addObject().put("name", change.getName());
            changeJson.put("value", change.getValue());
            changeJson.put("now", currentSettings.get(change.getName()));
        }
        json.put("opened_at", message.getOpenedAtMillis() / 1_000);
        json.put("closes_at", message.getClosesAtMillis() / 1_000);
        json.put("outcome", message.getOutcome());
        json.put("yes", message.getYes());
        json.put("no", message.getNo());
        json.put("members", message.getMembers());
        json.put("votes_needed", message.getVotesNeeded());
        json.put("log_index", message.getLogIndex() == 0 ? null : message.getLogIndex());
        json.put("may_vote", accounts.assembly().mayVote(caller, proposal));
        json.put(
                "own_vote",
                (caller.hasOwnKey() || !message.getSecretBallots())
                        ? proposal.votes().get(caller.account())
                        : null);
        json.put("kind", message.getKind()).put("subject", message.getSubject());
        json.put("secret_ballots", message.getSecretBallots());
        json.put(
                "record_index",
                message.getRecordEntry().isEmpty() ? null : message.getRecordIndex());
        json.put("record_entry", message.getRecordEntry());
        json.put(
                "overridden_at", message.getOverriddenAt() == 0 ? null : message.getOverriddenAt());
        return json;
    }
}
