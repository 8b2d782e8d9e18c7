package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.ProfileService;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.reply.Profile;
import java.util.Map;
import java.util.function.Consumer;

/** The HTTP endpoints for the caller's public name and application for membership. */
public final class ProfileRoutes {
    private final GatewayPool pool;
    private final ProfileService profiles;

    public ProfileRoutes(GatewayPool pool) {
        this.pool = pool;
        this.profiles = new ProfileService(pool.accessControl().accounts(), pool.time());
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/account/public-name",
                endpoint(
                        request -> profiles.setPublicName(request.caller(), requiredName(request)),
                        request -> profiles.setPublicName(request.caller(), "")),
                "/v1/account/application",
                endpoint(
                        request ->
                                profiles.apply(
                                        request.caller(), request.optionalBody().text("text", "")),
                        request -> profiles.withdrawApplication(request.caller())));
    }

    private static String requiredName(AdminRequest request) {
        JsonFields body = request.body();
        if (!body.has("name")) {
            throw new InvalidRequestException(
                    "name", "name is missing; DELETE removes the public name.");
        }
        return body.text("name", "");
    }

    private HttpService endpoint(Consumer<AdminRequest> post, Consumer<AdminRequest> delete) {
        return new AdminEndpoint(
                Map.of(
                        HttpMethod.POST,
                        request -> change(request, post),
                        HttpMethod.DELETE,
                        request -> change(request, delete)));
    }

    private HttpResponse change(AdminRequest request, Consumer<AdminRequest> change) {
        change.accept(request);
        Account account =
                pool.accessControl()
                        .accounts()
                        .localState()
                        .accounts()
                        .accounts()
                        .get(request.caller().account());
        if (account == null) {
            throw new IllegalArgumentException("This account no longer exists.");
        }
        return Json.reply(Profile.of(account, pool.time().unixMillis()));
    }
}
