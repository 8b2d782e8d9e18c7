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
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.rules.ElectorateRules;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import java.util.Collection;
import java.util.Comparator;
import java.util.Map;
import java.util.SortedSet;
import java.util.stream.Stream;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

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
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        Stream.of(voters, operators, ElectorateRules.candidates(state))
                .flatMap(Collection::stream)
                .distinct()
                .sorted(Comparator.comparing(state.accounts()::nameOf))
                .forEach(id ->
                        data.add(json(state, id, voters).put("operator", operators.contains(id))));
        long now = accounts.members().unixMillis();
        ArrayNode applicants = json.putArray("applicants");
        state.accounts().accounts().values().stream()
                .filter(account -> request.caller().isVouched() && account.isApplicant(now))
                .sorted(Comparator.comparingLong(account -> account.profile().appliedAtMillis()))
                .limit(MAX_APPLICANTS)
                .forEach(account ->
                        ProfileRoutes.putProfile(
                                applicants.addObject().put("name", account.name()), account, now));
        return Json.response(200, json);
    }

    /** Describes the caller's vote and devices, with what a client needs to sign a statement. */
    private HttpResponse standing(AdminRequest request) {
        Caller caller = request.caller();
        PoolState state = accounts.latestState();
        ObjectNode json = standing(state, caller.account());
        if (state.cluster().level() >= FeatureLevel.DEVICE_NAMES) {
            ObjectNode all = json.putObject("device_details");
            String keyId = caller.key().map(ApiKey::id).orElse("");
            state.governance()
                    .member(caller.account())
                    .labels()
                    .details()
                    .forEach((id, details) ->
                            all.putObject(id)
                                    .put("name", details.name())
                                    .put("added_at", details.addedAtMillis() / 1_000)
                                    .put("api_keys", details.apiKeyIds().size())
                                    .put("has_this_key", details.apiKeyIds().contains(keyId)));
        }
        return Json.response(200, json.put("own_key", caller.hasOwnKey()));
    }

    private ObjectNode standing(PoolState state, String accountId) {
        Member member = state.governance().member(accountId);
        ObjectNode json = json(state, accountId, VoteRules.members(state));
        json.put("pool_id", state.governance().poolId()).put("sequence", member.sequence());
        json.put("max_devices", Member.MAX_DEVICES);
        if (state.cluster().hasMemberRights()) {
            DeviceLabels labels = member.labels();
            json.put("recovery_code", labels.recoveryCode().map(SigningKey::id).orElse(null));
            json.putNull("link");
            labels.link()
                    .ifPresent(key ->
                            json.putObject("link")
                                    .put("device", key.id())
                                    .put(
                                            "valid",
                                            labels.isLinkValid(accounts.members().unixMillis()))
                                    .put("expires_at", labels.linkExpiresAtMillis() / 1_000));
        }
        return json;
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
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        MemberService.holders(state, key).forEach(id -> data.add(standing(state, id)));
        return Json.response(200, json);
    }

    private static ObjectNode json(PoolState state, String accountId, SortedSet<String> voters) {
        Member member = state.governance().member(accountId);
        ObjectNode json =
                Json.object()
                        .put("object", "member")
                        .put("name", state.accounts().nameOf(accountId))
                        .put("votes", voters.contains(accountId));
        member.devices().stream().map(SigningKey::id).forEach(json.putArray("devices")::add);
        json.putNull("replacement");
        member.replacement()
                .ifPresent(pending ->
                        json.putObject("replacement")
                                .put("device", pending.key().id())
                                .put("effective_at", pending.effectiveAtMillis() / 1_000)
                                .put("record_index", pending.entry())
                                .put("needs_approval", pending.needsApproval())
                                .putArray("issuers")
                                .addAll(
                                        pending.issuers().stream()
                                                .map(state.accounts()::nameOf)
                                                .map(json::stringNode)
                                                .toList()));
        return json;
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
        return Json.response(
                200, Json.object().put("object", "statement").put("sequence", sequence));
    }
}
