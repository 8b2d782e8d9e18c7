package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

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
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.reply.OperatorReplies.ChangedWorker;
import coop.sahkar.governance.reply.OperatorReplies.Defaults;
import coop.sahkar.governance.reply.OperatorReplies.KeyInfo;
import coop.sahkar.governance.reply.OperatorReplies.NewKey;
import coop.sahkar.governance.reply.OperatorReplies.Pin;
import coop.sahkar.governance.reply.OperatorReplies.PolicyValues;
import coop.sahkar.governance.reply.OperatorReplies.Withdrawal;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.PoolStatus;
import java.io.IOException;
import java.io.OutputStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;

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
        return Json.reply(
                ListReply.of(
                        accounts.listKeys(request.caller()).stream()
                                .map(OperatorRoutes::key)
                                .toList()));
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
        return Json.reply(new NewKey(key(created.listing()), created.secret()));
    }

    private HttpResponse revokeKey(AdminRequest request) {
        return Json.reply(key(accounts.revoke(request.caller(), request.pathParam("id"))));
    }

    private static KeyInfo key(AccountService.KeyListing listing) {
        ApiKey key = listing.key();
        return new KeyInfo(
                "key",
                key.id(),
                listing.account().name(),
                key.roleFor(listing.account()).label(),
                listing.account().tier(),
                key.label(),
                listing.createdBy(),
                key.servedBy(),
                key.createdAtMillis() / 1_000,
                key.isActive() ? Optional.empty() : Optional.of(key.revokedAtMillis() / 1_000));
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
        return Json.reply(new PolicyValues("settings", policy.all()));
    }

    private HttpResponse withdraw(AdminRequest request) {
        OptionalLong seconds = request.body().integer("in_seconds", 0, MAX_NOTICE_SECONDS);
        OptionalLong millis =
                seconds.isPresent()
                        ? OptionalLong.of(seconds.getAsLong() * 1_000)
                        : OptionalLong.empty();
        return withdrawalResponse(
                accounts.models()
                        .scheduleWithdrawal(request.caller(), request.pathParam("id"), millis));
    }

    private HttpResponse pin(AdminRequest request, boolean pinned) {
        String id = accounts.models().setPinned(request.caller(), request.pathParam("id"), pinned);
        return Json.reply(new Pin(id, pinned));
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
        String id =
                accounts.models()
                        .changeDefaults(request.caller(), request.pathParam("id"), changes);
        Optional<Map<String, Object>> values =
                poolStatus.get().getModelsList().stream()
                        .filter(model -> model.getModelId().equals(id))
                        .findFirst()
                        .map(model ->
                                ModelDefaults.of(model.getDefaults().getValuesMap()).toJson());
        return Json.reply(new Defaults(id, values));
    }

    private HttpResponse cancelWithdrawal(AdminRequest request) {
        return withdrawalResponse(
                accounts.models().cancelWithdrawal(request.caller(), request.pathParam("id")));
    }

    private static HttpResponse withdrawalResponse(ModelRecord model) {
        return Json.reply(
                new Withdrawal(
                        "withdrawal", model.id(), unlessZero(model.withdrawnAtMillis() / 1_000)));
    }

    private HttpResponse exclude(AdminRequest request) {
        String worker = request.pathParam("id");
        accounts.assembly().exclude(request.caller(), worker, request.body().text("reason", ""));
        return Json.reply(new ChangedWorker(worker, "excluded"));
    }

    private HttpResponse readmit(AdminRequest request) {
        accounts.assembly().readmit(request.caller(), request.pathParam("id"));
        return Json.reply(new ChangedWorker(request.pathParam("id"), "readmitted"));
    }

    private HttpResponse forget(AdminRequest request) {
        String worker = request.pathParam("id");
        accounts.assembly()
                .forget(
                        request.caller(),
                        worker,
                        AccountsGrpcService.isOnline(poolStatus.get(), worker));
        return Json.reply(new ChangedWorker(worker, "forgotten"));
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
