package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.MemberService;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.rules.ElectorateRules;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.reply.MemberReplies.AcceptedStatement;
import coop.sahkar.governance.reply.MemberReplies.Applicant;
import coop.sahkar.governance.reply.MemberReplies.DeviceInfo;
import coop.sahkar.governance.reply.MemberReplies.DeviceLink;
import coop.sahkar.governance.reply.MemberReplies.ListedMember;
import coop.sahkar.governance.reply.MemberReplies.MemberInfo;
import coop.sahkar.governance.reply.MemberReplies.MemberList;
import coop.sahkar.governance.reply.MemberReplies.OwnStanding;
import coop.sahkar.governance.reply.MemberReplies.Replacement;
import coop.sahkar.governance.reply.MemberReplies.Standing;
import coop.sahkar.governance.reply.Profile;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.stream.Stream;

/** The HTTP endpoints for the list of members, their signing keys, and what they sign. */
public final class MemberRoutes {
    /** The list has this many of the oldest applications. */
    private static final int MAX_APPLICANTS = 100;

    private final AccountService accounts;

    public MemberRoutes(AccountService accounts) {
        this.accounts = accounts;
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/members",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::list)),
                "/v1/account/signing-keys",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::standing, HttpMethod.POST, this::register)),
                "/v1/account/signing-keys/{id}",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::nameDevice)),
                ApiPaths.SIGNING_KEY_LOOKUP,
                InvitationRoutes.smallPost(this::lookUp),
                ApiPaths.STATEMENTS,
                InvitationRoutes.smallPost(this::submit));
    }

    /** Lists members, operators, and candidates for admission; for members, also the applicants. */
    private HttpResponse list(AdminRequest request) {
        PoolState state = accounts.localState();
        SortedSet<String> voters = VoteRules.members(state);
        SortedSet<String> operators = state.accounts().operators();
        List<ListedMember> members =
                Stream.of(voters, operators, ElectorateRules.candidates(state))
                        .flatMap(Collection::stream)
                        .distinct()
                        .sorted(Comparator.comparing(state.accounts()::nameOf))
                        .map(id ->
                                new ListedMember(
                                        describe(state, id, voters), operators.contains(id)))
                        .toList();
        long now = accounts.members().unixMillis();
        List<Applicant> applicants =
                state.accounts().accounts().values().stream()
                        .filter(account -> request.caller().isVouched() && account.isApplicant(now))
                        .sorted(
                                Comparator.comparingLong(
                                        account -> account.profile().appliedAtMillis()))
                        .limit(MAX_APPLICANTS)
                        .map(account -> new Applicant(account.name(), Profile.of(account, now)))
                        .toList();
        return Json.reply(new MemberList("list", members, applicants));
    }

    /** Describes the caller's vote and devices, with what a client needs to sign a statement. */
    private HttpResponse standing(AdminRequest request) {
        Caller caller = request.caller();
        PoolState state = accounts.latestState();
        String keyId = caller.key().map(ApiKey::id).orElse("");
        Map<String, DeviceInfo> devices = new LinkedHashMap<>();
        DeviceLabels labels = state.governance().member(caller.account()).labels();
        labels.details()
                .forEach((id, device) ->
                        devices.put(
                                id,
                                new DeviceInfo(
                                        device.name(),
                                        device.addedAtMillis() / 1_000,
                                        device.apiKeyIds().size(),
                                        device.apiKeyIds().contains(keyId))));
        return Json.reply(
                new OwnStanding(standing(state, caller.account()), devices, caller.hasOwnKey()));
    }

    private Standing standing(PoolState state, String accountId) {
        Member member = state.governance().member(accountId);
        DeviceLabels labels = member.labels();
        boolean linkValid = labels.isLinkValid(accounts.members().unixMillis());
        return new Standing(
                describe(state, accountId, VoteRules.members(state)),
                state.governance().poolId(),
                member.sequence(),
                Member.MAX_DEVICES,
                labels.recoveryCode().map(SigningKey::id),
                labels.link()
                        .map(key ->
                                new DeviceLink(
                                        key.id(),
                                        linkValid,
                                        labels.linkExpiresAtMillis() / 1_000)));
    }

    /**
     * Tells the holder of a signing key for whom it signs, so that signing in needs nothing else.
     */
    private HttpResponse lookUp(AdminRequest request) {
        JsonFields body = request.body();
        SigningKey key = new SigningKey(body.text("public_key", ""));
        PoolState state =
                accounts.members()
                        .stateForLookup(
                                key,
                                body.text("signature", ""),
                                ClientAddresses.of(request.context()));
        return Json.reply(
                ListReply.of(
                        MemberService.holders(state, key).stream()
                                .map(id -> standing(state, id))
                                .toList()));
    }

    private static MemberInfo describe(
            PoolState state, String accountId, SortedSet<String> voters) {
        Member member = state.governance().member(accountId);
        Optional<Replacement> replacement =
                member.replacement()
                        .map(pending ->
                                new Replacement(
                                        pending.key().id(),
                                        pending.effectiveAtMillis() / 1_000,
                                        pending.entry(),
                                        pending.needsApproval(),
                                        pending.issuers().stream()
                                                .map(state.accounts()::nameOf)
                                                .toList()));
        return new MemberInfo(
                "member",
                state.accounts().nameOf(accountId),
                voters.contains(accountId),
                member.devices().stream().map(SigningKey::id).toList(),
                replacement);
    }

    private HttpResponse register(AdminRequest request) {
        JsonFields body = request.body();
        accounts.members()
                .register(request.caller(), body.text("public_key", ""), body.flag("replace"));
        return standing(request);
    }

    private HttpResponse nameDevice(AdminRequest request) {
        accounts.members()
                .nameDevice(
                        request.caller(), request.pathParam("id"), request.body().text("name", ""));
        return standing(request);
    }

    private HttpResponse submit(AdminRequest request) {
        JsonFields body = request.body();
        long sequence =
                accounts.members()
                        .submit(
                                body.text("statement", ""),
                                body.text("signature", ""),
                                DeviceLabels.Kind.parse(body.text("kind", "")),
                                ClientAddresses.of(request.context()))
                        .sequence();
        return Json.reply(new AcceptedStatement("statement", sequence));
    }
}
