package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;
import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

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
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.reply.AccountReplies.DeletedAccount;
import coop.sahkar.governance.reply.AccountReplies.NewJoinToken;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.governance.reply.AccountReplies.TierLimits;
import coop.sahkar.governance.reply.MemberReplies.ProposalInfo;
import coop.sahkar.governance.reply.MemberReplies.ProposalList;
import coop.sahkar.governance.reply.MemberReplies.ProposedChange;
import coop.sahkar.governance.reply.Profile;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.proto.v1.ProposalMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;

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
        PoolState state = accounts.localState();
        AccessPolicy access = state.accounts().access();
        boolean needConsent = access.guests().needConsent();
        boolean guestsServe =
                (needConsent || access.openSignup() || !state.guests().isEmpty())
                        && new WorkerStandings(state).allowsGuests(caller.servedBy());
        Optional<Caller> known = Optional.of(caller).filter(Caller::authenticated);
        Account account = state.accounts().accounts().get(caller.account());
        return Json.reply(
                new OwnAccount(
                        "account",
                        known.map(Caller::account),
                        known.map(Caller::name),
                        known.map(one -> one.role().label()),
                        caller.tier().name(),
                        caller.canVote() && VoteRules.members(state).contains(caller.account()),
                        accounts.mayInvite(caller),
                        accounts.mayLend(caller),
                        unlessEmpty(caller.suspension()),
                        caller.servedBy().isEmpty() && needConsent
                                ? List.of(ServedBy.MEMBERS)
                                : caller.servedBy(),
                        guestsServe,
                        TierLimits.of(caller.tier(), state.policy()),
                        account != null && !account.guest().recoveryHash().isEmpty(),
                        account == null
                                ? null
                                : Profile.of(account, accounts.members().unixMillis())));
    }

    private HttpResponse deleteAccount(AdminRequest request) {
        new PeopleService(accounts).deleteOwn(request.caller());
        return Json.reply(new DeletedAccount(request.caller().name(), true));
    }

    private HttpResponse invite(AdminRequest request) {
        String token = joinTokens.apply(request.caller(), JOIN_TOKEN_TTL_MINUTES);
        return Json.reply(new NewJoinToken("join_token", token, JOIN_TOKEN_TTL_MINUTES));
    }

    private HttpResponse list(AdminRequest request) {
        return Json.reply(
                new ProposalList(
                        "list",
                        accounts.policy().votes().membersDecide(),
                        accounts.localState().governance().poolId(),
                        accounts.assembly().proposals().stream()
                                .map(proposal -> describe(proposal, request))
                                .toList()));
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
        return Json.reply(describe(created, request));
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
        return Json.reply(describe(updated, request));
    }

    private ProposalInfo describe(Proposal proposal, AdminRequest request) {
        Caller caller = request.caller();
        ProposalMessage message = ProposalMessages.toMessage(accounts, proposal);
        if (Callers.visibility(request.context()) != PageVisibility.NAMES) {
            message = ProposalMessages.redact(message, proposal, names);
        }
        Map<String, String> current = accounts.policy().all();
        List<ProposedChange> changes =
                message.getChangesList().stream()
                        .map(change ->
                                new ProposedChange(
                                        change.getName(),
                                        change.getValue(),
                                        Optional.ofNullable(current.get(change.getName()))))
                        .toList();
        Optional<Boolean> ownVote =
                caller.hasOwnKey() || !message.getSecretBallots()
                        ? Optional.ofNullable(proposal.votes().get(caller.account()))
                        : Optional.empty();
        return new ProposalInfo(
                "proposal",
                message.getId(),
                message.getAuthor(),
                message.getWhy(),
                changes,
                message.getOpenedAtMillis() / 1_000,
                message.getClosesAtMillis() / 1_000,
                message.getOutcome(),
                message.getYes(),
                message.getNo(),
                message.getMembers(),
                message.getVotesNeeded(),
                unlessZero(message.getLogIndex()),
                accounts.assembly().mayVote(caller, proposal),
                ownVote,
                message.getKind(),
                message.getSubject(),
                message.getSecretBallots(),
                message.getRecordEntry().isEmpty()
                        ? Optional.empty()
                        : Optional.of(message.getRecordIndex()),
                message.getRecordEntry(),
                unlessZero(message.getOverriddenAt()));
    }
}
