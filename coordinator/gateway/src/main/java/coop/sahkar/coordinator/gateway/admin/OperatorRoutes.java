package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.common.ChunkedOutput;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.PoolStatus;
import java.io.IOException;
import java.io.OutputStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The HTTP endpoints for managing API keys, open to key holders, and for operator-only actions. */
public final class OperatorRoutes {
    /**
     * Deliberately above the longest notice period, so that the account service applies the real
     * limit.
     */
    private static final long MAX_NOTICE_SECONDS = 100L * 365 * 24 * 60 * 60;

    private final AccountService accounts;
    private final Supplier<PoolStatus> poolStatus;

    /**
     * Creates the endpoints.
     *
     * @param poolStatus supplies the current pool status
     */
    public OperatorRoutes(AccountService accounts, Supplier<PoolStatus> poolStatus) {
        this.accounts = accounts;
        this.poolStatus = poolStatus;
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/keys",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::listKeys, HttpMethod.POST, this::createKey)),
                "/v1/keys/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::revokeKey)),
                "/v1/policy/settings",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.GET,
                                this::settings,
                                HttpMethod.POST,
                                this::changeSettings)),
                "/v1/models/{id}/withdrawal",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.POST,
                                this::withdraw,
                                HttpMethod.DELETE,
                                this::cancelWithdrawal)),
                "/v1/models/{id}/pin",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.POST,
                                request -> pin(request, true),
                                HttpMethod.DELETE,
                                request -> pin(request, false))),
                "/v1/models/{id}/defaults",
                new AdminEndpoint(
                        Map.of(
                                HttpMethod.POST,
                                request -> changeDefaults(request, readDefaults(request)),
                                HttpMethod.DELETE,
                                request -> changeDefaults(request, ModelDefaults.removeAll()))),
                "/v1/workers/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::forget)),
                "/v1/workers/{id}/exclusion",
                new AdminEndpoint(
                        Map.of(HttpMethod.POST, this::exclude, HttpMethod.DELETE, this::readmit)),
                "/v1/backup",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::backup)));
    }

    private HttpResponse listKeys(AdminRequest request) {
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        accounts.listKeys(request.caller()).forEach(listing -> data.add(key(listing)));
        return Json.response(200, json);
    }

    private HttpResponse createKey(AdminRequest request) {
        JsonFields body = request.body();
        AccountService.CreatedKey created =
                accounts.createKey(
                        request.caller(),
                        body.text("account", ""),
                        body.text("role", ""),
                        body.text("tier", ""),
                        body.text("label", ""),
                        body.names(ServedBy.FIELD));
        return Json.response(200, key(created.listing()).put("secret", created.secret()));
    }

    private HttpResponse revokeKey(AdminRequest request) {
        return Json.response(200, key(accounts.revoke(request.caller(), request.pathParam("id"))));
    }

    private static ObjectNode key(AccountService.KeyListing listing) {
        ObjectNode json = Json.object().put("object", "key").put("id", listing.key().id());
        json.put("account", listing.account().name());
        json.put("role", listing.key().roleFor(listing.account()).label());
        json.put("tier", listing.account().tier());
        json.put("label", listing.key().label());
        json.put("created_by", listing.createdBy());
        listing.key().servedBy().forEach(json.putArray(ServedBy.FIELD)::add);
        json.put("created_at", listing.key().createdAtMillis() / 1_000);
        json.put(
                "revoked_at",
                listing.key().isActive() ? null : listing.key().revokedAtMillis() / 1_000);
        return json;
    }

    private HttpResponse settings(AdminRequest request) {
        return settings(accounts.latestPolicy());
    }

    private HttpResponse changeSettings(AdminRequest request) {
        JsonFields body = request.body();
        return settings(
                accounts.changePolicy(
                        request.caller(),
                        toSettings(body.settings("settings")),
                        toSettings(body.settings("expected"))));
    }

    private static List<Setting> toSettings(Map<String, String> settings) {
        return settings.entrySet().stream()
                .map(entry -> new Setting(entry.getKey(), entry.getValue()))
                .toList();
    }

    private static HttpResponse settings(PolicySettings policy) {
        ObjectNode json = Json.object().put("object", "settings");
        ObjectNode settings = json.putObject("settings");
        policy.all().forEach(settings::put);
        return Json.response(200, json);
    }

    private HttpResponse withdraw(AdminRequest request) {
        OptionalLong seconds = request.body().integer("in_seconds", 0, MAX_NOTICE_SECONDS);
        OptionalLong millis =
                seconds.isPresent()
                        ? OptionalLong.of(seconds.getAsLong() * 1_000)
                        : OptionalLong.empty();
        return withdrawalResponse(
                accounts.scheduleWithdrawal(request.caller(), request.pathParam("id"), millis));
    }

    private HttpResponse pin(AdminRequest request, boolean pinned) {
        String id = accounts.setPinned(request.caller(), request.pathParam("id"), pinned);
        return Json.response(200, Json.object().put("id", id).put("pinned", pinned));
    }

    /** Null removes an operator's value. */
    private static Map<String, String> readDefaults(AdminRequest request) {
        Map<String, String> changes = new HashMap<>();
        for (Map.Entry<String, JsonNode> field : request.body().object().properties()) {
            JsonNode value = field.getValue();
            changes.put(
                    field.getKey(),
                    value.isArray()
                            ? value.valueStream()
                                    .map(OperatorRoutes::text)
                                    .collect(Collectors.joining(";"))
                            : text(value));
        }
        return changes;
    }

    private static String text(JsonNode value) {
        return value.isNull() ? "" : value.isString() ? value.stringValue() : value.toString();
    }

    private HttpResponse changeDefaults(AdminRequest request, Map<String, String> changes) {
        String id = accounts.changeDefaults(request.caller(), request.pathParam("id"), changes);
        ObjectNode json = Json.object().put("id", id);
        poolStatus.get().getModelsList().stream()
                .filter(model -> model.getModelId().equals(id))
                .forEach(model ->
                        json.putPOJO(
                                "defaults",
                                ModelDefaults.of(model.getDefaults().getValuesMap()).toJson()));
        return Json.response(200, json);
    }

    private HttpResponse cancelWithdrawal(AdminRequest request) {
        return withdrawalResponse(
                accounts.cancelWithdrawal(request.caller(), request.pathParam("id")));
    }

    private static HttpResponse withdrawalResponse(ModelRecord model) {
        long withdrawAtMillis = model.withdrawnAtMillis();
        ObjectNode json = Json.object().put("object", "withdrawal").put("model", model.id());
        return Json.response(
                200,
                json.put("withdrawn_at", withdrawAtMillis == 0 ? null : withdrawAtMillis / 1_000));
    }

    private HttpResponse exclude(AdminRequest request) {
        String worker = request.pathParam("id");
        accounts.assembly().exclude(request.caller(), worker, request.body().text("reason", ""));
        return workerResponse(worker, "excluded");
    }

    private HttpResponse readmit(AdminRequest request) {
        accounts.assembly().readmit(request.caller(), request.pathParam("id"));
        return workerResponse(request.pathParam("id"), "readmitted");
    }

    private HttpResponse forget(AdminRequest request) {
        String worker = request.pathParam("id");
        accounts.assembly()
                .forget(
                        request.caller(),
                        worker,
                        AccountsGrpcService.isOnline(poolStatus.get(), worker));
        return workerResponse(worker, "forgotten");
    }

    private static HttpResponse workerResponse(String id, String state) {
        return Json.response(200, Json.object().put("worker", id).put("now", state));
    }

    private HttpResponse backup(AdminRequest request) {
        PoolBackup backup = accounts.backup();
        PoolBackup.requireComplete(
                accounts.segments().missing(backup.state().governance().record()));
        HttpResponseWriter response = HttpResponse.streaming();
        response.write(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.OCTET_STREAM)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set(
                                HttpHeaderNames.CONTENT_DISPOSITION,
                                "attachment; filename=\"pool.backup\"")
                        .build());
        Thread.ofVirtual().name("sahkar-backup-download").start(() -> send(backup, response));
        return response;
    }

    /** Aborts the response if the file is incomplete, since a download has no other way to warn. */
    private void send(PoolBackup backup, HttpResponseWriter response) {
        OutputStream out = new ChunkedOutput(chunk -> send(chunk, response));
        try {
            PoolBackup.requireComplete(backup.writeTo(out, accounts.segments()));
            out.flush();
            response.close();
        } catch (IOException | RuntimeException e) {
            response.abort(e);
        }
    }

    private static void send(byte[] chunk, HttpResponseWriter response)
            throws IOException, InterruptedException {
        response.write(HttpData.wrap(chunk));
        try {
            response.whenConsumed().get(ChunkedOutput.STALL_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw new IOException("the client stopped reading", e);
        }
    }
}
