package coop.sahkar.coordinator.gateway.admin;

import com.google.common.base.Strings;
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
import coop.sahkar.governance.DonorProfile;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import tools.jackson.databind.node.ObjectNode;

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
        ObjectNode json = Json.object();
        Optional.ofNullable(
                        pool.accessControl()
                                .accounts()
                                .localState()
                                .accounts()
                                .accounts()
                                .get(request.caller().account()))
                .ifPresent(account -> putProfile(json, account, pool.time().unixMillis()));
        return Json.response(200, json);
    }

    /** Adds an account's {@code public_name} and open {@code application}, each null if absent. */
    static ObjectNode putProfile(ObjectNode json, Account account, long nowMillis) {
        DonorProfile profile = account.profile();
        json.put("public_name", Strings.emptyToNull(profile.publicName())).putNull("application");
        if (account.isApplicant(nowMillis)) {
            json.putObject("application")
                    .put("text", profile.application())
                    .put("created_at", profile.appliedAtMillis() / 1_000)
                    .put(
                            "expires_at",
                            (profile.appliedAtMillis()
                                            + DonorProfile.APPLICATION_LIFETIME.toMillis())
                                    / 1_000);
        }
        return json;
    }
}
