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
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.MachineDays;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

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
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        for (AccountService.KeyListing listing : ownKeys(request.caller())) {
            ApiKey key = listing.key();
            ObjectNode item =
                    data.addObject()
                            .put("id", key.id())
                            .put("label", key.label())
                            .put("created_by", listing.createdBy())
                            .put("created_at", key.createdAtMillis() / 1_000)
                            .put("current", key.hash().equals(currentHash));
            accounts
                    .localState()
                    .governance()
                    .member(key.accountId())
                    .labels()
                    .details()
                    .values()
                    .stream()
                    .filter(device -> device.apiKeyIds().contains(key.id()))
                    .findFirst()
                    .ifPresent(device -> item.put("device", device.name()));
            key.servedBy().forEach(item.putArray(ServedBy.FIELD)::add);
        }
        return Json.response(200, json);
    }

    private HttpResponse createKey(AdminRequest request) {
        JsonFields body = request.optionalBody();
        String label = body.text("label", "").strip();
        AccountService.CreatedKey created =
                accounts.createKey(request.caller(), "", "", "", label, body.names(ServedBy.FIELD));
        return Json.response(
                200,
                Json.object().put("id", created.listing().key().id()).put("key", created.secret()));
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
        return Json.response(200, Json.object().put("id", id).put("revoked", true));
    }

    private HttpResponse listMachines(AdminRequest request) {
        List<NodeRecord> nodes = machines.list(request.caller());
        PoolStatus status = pool.status();
        MachineActivities activities = new MachineActivities(status);
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        for (NodeRecord node : nodes) {
            WorkerRecord worker = accounts.localState().workers().get(node.id());
            MachineActivities.Activity activity =
                    activities.of(node.id(), pool.standings().isLockedOut(node.id()));
            ObjectNode machine =
                    data.addObject()
                            .put("id", node.id())
                            .put(
                                    "name",
                                    worker == null || worker.name().isEmpty()
                                            ? node.id()
                                            : worker.name())
                            .put("memory_bytes", worker == null ? 0 : worker.memoryBytes())
                            .put("joined_at", node.joinedAtMillis() / 1_000)
                            .put(
                                    "unclaimed_micros",
                                    ClaimRules.unclaimedMicros(accounts.localState(), node))
                            .put("connected", AccountsGrpcService.isOnline(status, node.id()))
                            .put("state", activity.kind().name().toLowerCase(Locale.ROOT))
                            .put("activity", activity.text())
                            .putNull("history");
            MachineHistories.of(pool.dashboard().state(), node.id(), pool.time().unixMillis())
                    .ifPresent(days -> putHistory(machine.putObject("history"), days));
        }
        return Json.response(200, json);
    }

    private static void putHistory(ObjectNode json, MachineDays days) {
        days.getTokensList().forEach(json.putArray("tokens")::add);
        days.getOnlineSecondsList().forEach(json.putArray("online_seconds")::add);
        json.put("availability", days.getAvailability());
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
        return Json.response(
                200,
                Json.object()
                        .put("token", token.text())
                        .put("expires_at", token.expiresAtMillis() / 1_000));
    }

    private HttpResponse claimCredits(AdminRequest request) {
        String id = request.pathParam("id");
        return Json.response(
                200,
                Json.object()
                        .put("id", id)
                        .put("claimed_micros", machines.claim(request.caller(), id)));
    }

    private HttpResponse removeMachine(AdminRequest request) {
        machines.remove(request.caller(), request.pathParam("id"));
        return Json.response(
                200, Json.object().put("id", request.pathParam("id")).put("revoked", true));
    }
}
