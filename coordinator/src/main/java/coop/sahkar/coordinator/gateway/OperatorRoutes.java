package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.gateway.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Supplier;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Keys, for whoever has one; and what operators alone may do. */
final class OperatorRoutes {
    /** More than any notice may be, so that the desk says what fits. */
    private static final long MOST_SECONDS = 100L * 365 * 24 * 60 * 60;

    private final AccountService desk;
    private final Supplier<PoolStatus> pool;

    /**
     * @param pool how it fares now
     */
    OperatorRoutes(AccountService desk, Supplier<PoolStatus> pool) {
        this.desk = desk;
        this.pool = pool;
    }

    /** By path. */
    Map<String, HttpService> services() {
        return Map.of(
                "/v1/keys",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::keys, HttpMethod.POST, this::createKey)),
                "/v1/keys/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::revokeKey)),
                "/v1/policy/settings",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::settings, HttpMethod.POST, this::change)),
                "/v1/models/{id}/withdrawal",
                new AdminEndpoint(
                        Map.of(HttpMethod.POST, this::withdraw, HttpMethod.DELETE, this::keep)),
                "/v1/workers/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::forget)),
                "/v1/workers/{id}/exclusion",
                new AdminEndpoint(
                        Map.of(HttpMethod.POST, this::exclude, HttpMethod.DELETE, this::readmit)),
                "/v1/backup",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::backup)));
    }

    private HttpResponse keys(AdminRequest asked) {
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        desk.keys(asked.caller()).forEach(listed -> data.add(key(listed)));
        return Json.response(200, json);
    }

    private HttpResponse createKey(AdminRequest asked) {
        JsonFields body = asked.body();
        AccountService.CreatedKey made =
                desk.create(
                        asked.caller(),
                        body.text("account", ""),
                        body.text("role", ""),
                        body.text("tier", ""),
                        body.text("label", ""));
        return Json.response(200, key(made.listed()).put("secret", made.secret()));
    }

    private HttpResponse revokeKey(AdminRequest asked) {
        return Json.response(200, key(desk.revoke(asked.caller(), asked.named("id"))));
    }

    private static ObjectNode key(AccountService.KeyListing listed) {
        ObjectNode json = Json.object().put("object", "key").put("id", listed.key().id());
        json.put("account", listed.account().name());
        json.put("role", listed.key().roleFor(listed.account()).word());
        json.put("tier", listed.account().tier());
        json.put("label", listed.key().label());
        json.put("created_at", listed.key().createdAtMillis() / 1_000);
        json.put("revoked_at", listed.key().good() ? null : listed.key().revokedAtMillis() / 1_000);
        return json;
    }

    private HttpResponse settings(AdminRequest asked) {
        return settings(desk.latestPolicy());
    }

    private HttpResponse change(AdminRequest asked) {
        JsonFields body = asked.body();
        return settings(
                desk.change(
                        asked.caller(),
                        list(body.settings("settings")),
                        list(body.settings("expected"))));
    }

    private static List<Setting> list(Map<String, String> settings) {
        return settings.entrySet().stream()
                .map(one -> new Setting(one.getKey(), one.getValue()))
                .toList();
    }

    private static HttpResponse settings(PolicySettings policy) {
        ObjectNode json = Json.object().put("object", "settings");
        ObjectNode settings = json.putObject("settings");
        policy.all().forEach(settings::put);
        return Json.response(200, json);
    }

    private HttpResponse withdraw(AdminRequest asked) {
        OptionalLong seconds = asked.body().whole("in_seconds", 0, MOST_SECONDS);
        OptionalLong millis =
                seconds.isPresent()
                        ? OptionalLong.of(seconds.getAsLong() * 1_000)
                        : OptionalLong.empty();
        return notice(desk.giveNotice(asked.caller(), asked.named("id"), millis));
    }

    private HttpResponse keep(AdminRequest asked) {
        return notice(desk.takeNoticeBack(asked.caller(), asked.named("id")));
    }

    private static HttpResponse notice(ModelRecord model) {
        long gone = model.goneAtMillis();
        ObjectNode json = Json.object().put("object", "withdrawal").put("model", model.id());
        return Json.response(200, json.put("withdrawn_at", gone == 0 ? null : gone / 1_000));
    }

    private HttpResponse exclude(AdminRequest asked) {
        String worker = asked.named("id");
        desk.assembly().exclude(asked.caller(), worker, asked.body().text("reason", ""));
        return worker(worker, "excluded");
    }

    private HttpResponse readmit(AdminRequest asked) {
        desk.assembly().readmit(asked.caller(), asked.named("id"));
        return worker(asked.named("id"), "readmitted");
    }

    private HttpResponse forget(AdminRequest asked) {
        String worker = asked.named("id");
        desk.assembly()
                .forget(asked.caller(), worker, AccountsGrpcService.present(pool.get(), worker));
        return worker(worker, "forgotten");
    }

    private static HttpResponse worker(String id, String now) {
        return Json.response(200, Json.object().put("worker", id).put("now", now));
    }

    private HttpResponse backup(AdminRequest asked) {
        byte[] file = desk.backup(asked.caller());
        return HttpResponse.of(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.OCTET_STREAM)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set(
                                HttpHeaderNames.CONTENT_DISPOSITION,
                                "attachment; filename=\"pool.backup\"")
                        .build(),
                HttpData.wrap(file));
    }
}
