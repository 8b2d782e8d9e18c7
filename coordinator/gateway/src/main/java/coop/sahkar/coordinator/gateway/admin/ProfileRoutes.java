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
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.governance.reply.Profile;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;

/** The HTTP endpoints for the fields of the caller's profile, such as the public name. */
public final class ProfileRoutes {
    private final GatewayPool pool;
    private final ProfileService profiles;

    public ProfileRoutes(GatewayPool pool) {
        this.pool = pool;
        this.profiles = new ProfileService(pool.accessControl().accounts(), pool.time());
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        Map<String, HttpService> services = new LinkedHashMap<>();
        for (Field field : Field.values()) {
            services.put(
                    field.path(),
                    new AdminEndpoint(
                            Map.of(
                                    HttpMethod.POST,
                                    request -> set(request, field),
                                    HttpMethod.DELETE,
                                    request -> remove(request, field))));
        }
        return services;
    }

    private HttpResponse set(AdminRequest request, Field field) {
        JsonFields body = request.optionalBody();
        if (!field.isDated() && !body.has(field.parameter())) {
            throw new InvalidRequestException(
                    field.parameter(),
                    "%s is missing; DELETE removes the %s."
                            .formatted(
                                    field.parameter(),
                                    field.name().toLowerCase(Locale.ROOT).replace('_', ' ')));
        }
        profiles.set(request.caller(), field, body.text(field.parameter(), ""));
        return profile(request);
    }

    private HttpResponse remove(AdminRequest request, Field field) {
        profiles.remove(request.caller(), field);
        return profile(request);
    }

    private HttpResponse profile(AdminRequest request) {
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
