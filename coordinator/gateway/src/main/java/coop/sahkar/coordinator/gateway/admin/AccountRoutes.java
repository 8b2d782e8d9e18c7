package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.MachineService;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.control.workers.MachineActivities;
import coop.sahkar.coordinator.control.workers.MachineHistories;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.rules.ClaimRules;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.reply.AccountReplies.Claim;
import coop.sahkar.governance.reply.AccountReplies.History;
import coop.sahkar.governance.reply.AccountReplies.MachineToken;
import coop.sahkar.governance.reply.AccountReplies.NewOwnKey;
import coop.sahkar.governance.reply.AccountReplies.OwnKey;
import coop.sahkar.governance.reply.AccountReplies.OwnMachine;
import coop.sahkar.governance.reply.AccountReplies.Revocation;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.vote.DeviceDetails;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The HTTP endpoints for the caller's own API keys and machines. */
public final class AccountRoutes {
    private final GatewayPool pool;
    private final AccountService accounts;
    private final MachineService machines;

    public AccountRoutes(GatewayPool pool) {
        this.pool = pool;
        this.accounts = pool.accessControl().accounts();
        this.machines = new MachineService(accounts, pool::createAccountToken, pool.time());
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/account/keys",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::listKeys, HttpMethod.POST, this::createKey)),
                "/v1/account/keys/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::revokeKey)),
                "/v1/account/machines",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.GET,
                                this::listMachines,
                                HttpMethod.POST,
                                this::addMachine)),
                "/v1/account/machines/{id}/claim",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::claimCredits)),
                "/v1/account/machines/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::removeMachine)));
    }

    private List<AccountService.KeyListing> ownKeys(Caller caller) {
        return accounts.listKeys(caller).stream()
                .filter(own -> own.key().isActive() && own.account().id().equals(caller.account()))
                .toList();
    }

    private HttpResponse listKeys(AdminRequest request) {
        String currentHash = Callers.keyHash(request.context());
        return Json.reply(
                ListReply.of(
                        ownKeys(request.caller()).stream()
                                .map(listing -> describe(listing, currentHash))
                                .toList()));
    }

    private OwnKey describe(AccountService.KeyListing listing, String currentHash) {
        ApiKey key = listing.key();
        DeviceLabels labels = accounts.localState().governance().member(key.accountId()).labels();
        return new OwnKey(
                key.id(),
                key.label(),
                listing.createdBy(),
                key.createdAtMillis() / 1_000,
                key.hash().equals(currentHash),
                labels.details().values().stream()
                        .filter(device -> device.apiKeyIds().contains(key.id()))
                        .findFirst()
                        .map(DeviceDetails::name),
                key.servedBy());
    }

    private HttpResponse createKey(AdminRequest request) {
        JsonFields body = request.optionalBody();
        String label = body.text("label", "").strip();
        AccountService.CreatedKey created =
                accounts.createKey(request.caller(), "", "", "", label, body.names(ServedBy.FIELD));
        return Json.reply(new NewOwnKey(created.listing().key().id(), created.secret()));
    }

    private HttpResponse revokeKey(AdminRequest request) {
        String id = request.pathParam("id");
        List<AccountService.KeyListing> keys = ownKeys(request.caller());
        if (keys.stream().noneMatch(own -> own.key().id().equals(id))) {
            return OpenAiErrors.httpError(404, "This account has no such key.", "key_unknown");
        }
        if (keys.size() == 1) {
            return OpenAiErrors.httpError(
                    409,
                    "This is the account's only key; create another before you revoke it.",
                    "last_key");
        }
        accounts.revoke(request.caller(), id);
        return Json.reply(new Revocation(id, true));
    }

    private HttpResponse listMachines(AdminRequest request) {
        List<NodeRecord> nodes = machines.list(request.caller());
        PoolStatus status = pool.status();
        MachineActivities activities = new MachineActivities(status);
        return Json.reply(
                ListReply.of(
                        nodes.stream().map(node -> describe(node, status, activities)).toList()));
    }

    private OwnMachine describe(NodeRecord node, PoolStatus status, MachineActivities activities) {
        WorkerRecord worker = accounts.localState().workers().get(node.id());
        MachineActivities.Activity activity =
                activities.of(node.id(), pool.standings().isLockedOut(node.id()));
        return new OwnMachine(
                node.id(),
                worker == null || worker.name().isEmpty() ? node.id() : worker.name(),
                worker == null ? 0 : worker.memoryBytes(),
                node.joinedAtMillis() / 1_000,
                ClaimRules.unclaimedMicros(accounts.localState(), node),
                AccountsGrpcService.isOnline(status, node.id()),
                activity.kind().name().toLowerCase(Locale.ROOT),
                activity.text(),
                MachineHistories.of(pool.dashboard().state(), node.id(), pool.time().unixMillis())
                        .map(days ->
                                new History(
                                        days.getTokensList(),
                                        days.getOnlineSecondsList(),
                                        days.getAvailability())));
    }

    private HttpResponse addMachine(AdminRequest request) {
        if (pool.transport().tls().isEmpty()) {
            return OpenAiErrors.httpError(
                    400,
                    "This pool has no TLS, so machines join it without a token: run 'sahkar worker -c HOST:PORT --owner NAME'.",
                    "no_tls");
        }
        Role role =
                switch (request.optionalBody().text("role", "worker")) {
                    case "worker" -> Role.WORKER;
                    case "client" -> Role.CLIENT;
                    default ->
                            throw new InvalidRequestException(
                                    "role", "role must be worker or client.");
                };
        MachineService.Token token = machines.createToken(request.caller(), role);
        return Json.reply(new MachineToken(token.text(), token.expiresAtMillis() / 1_000));
    }

    private HttpResponse claimCredits(AdminRequest request) {
        String id = request.pathParam("id");
        return Json.reply(new Claim(id, machines.claim(request.caller(), id)));
    }

    private HttpResponse removeMachine(AdminRequest request) {
        machines.remove(request.caller(), request.pathParam("id"));
        return Json.reply(new Revocation(request.pathParam("id"), true));
    }
}
