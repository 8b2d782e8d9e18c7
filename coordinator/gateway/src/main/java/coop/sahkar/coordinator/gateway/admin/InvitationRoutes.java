package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.base.QrRows;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.InvitationService;
import coop.sahkar.coordinator.accounts.InvitationService.Listing;
import coop.sahkar.coordinator.accounts.SignupService;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Limits;
import java.util.Locale;
import java.util.Map;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The HTTP endpoints for joining a pool: its description, invitations, sign-up and recovery. */
public final class InvitationRoutes {
    /** Sign-up is open to callers without a key. */
    private static final int MAX_SIGNUP_BYTES = 4096;

    private final GatewayPool pool;
    private final GatewayOptions options;
    private final InvitationService invitations;
    private final SignupService signups;

    public InvitationRoutes(GatewayPool pool, GatewayOptions options) {
        this.pool = pool;
        this.options = options;
        this.invitations = pool.invitations();
        this.signups = new SignupService(pool.accessControl().accounts(), pool.time());
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                ApiPaths.ABOUT,
                new AdminEndpoint(Map.of(HttpMethod.GET, _ -> about())),
                "/v1/invitations",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::list, HttpMethod.POST, this::create)),
                "/v1/invitations/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::revoke)),
                ApiPaths.SIGNUP_CHECK,
                smallPost(this::check),
                ApiPaths.SIGNUP,
                smallPost(this::signUp),
                "/v1/signup/recover",
                smallPost(this::recover),
                "/v1/account/recovery-code",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::renewRecoveryCode)));
    }

    static HttpService smallPost(AdminEndpoint.Handler handler) {
        AdminEndpoint endpoint = new AdminEndpoint(Map.of(HttpMethod.POST, handler));
        return (context, request) -> {
            context.setMaxRequestLength(MAX_SIGNUP_BYTES);
            return endpoint.serve(context, request);
        };
    }

    private HttpResponse about() {
        AccessPolicy access = pool.accessControl().accounts().policy().access();

        ObjectNode json = Json.object().put("object", "about");
        json.put("name", options.poolName(pool));
        json.put("named", !access.profile().name().isEmpty());
        json.put("description", access.profile().description());
        json.put("contact", access.profile().contact());
        json.put("base_url", options.baseUrl(pool));
        json.put("home", options.home() != null);
        json.put("open_signup", access.openSignup());
        Moderation moderation =
                pool.accessControl().accounts().localState().accounts().moderation();
        json.put("terms", access.profile().terms());
        json.put("notice", moderation.notice());
        json.put("lockdown", moderation.lockdown().isActive());
        json.put(
                "guests_serve",
                access.guests().needConsent()
                        || (access.openSignup() && access.guestMachines() > 0));
        json.put("guest_idle_days", access.guests().idleDays());
        json.put("guest_machines", access.guestMachines());
        json.put("key_required", !access.anonymous());
        pool.coordinators().forEach(json.putArray("coordinators")::add);
        json.put(
                "ca_certificate",
                pool.transport().tls().map(tls -> tls.credentials().authorityPem()).orElse(null));
        return Json.response(200, json);
    }

    private HttpResponse create(AdminRequest request) {
        JsonFields body = request.optionalBody();
        long days =
                body.integer("days", 1, Limits.MAX_INVITATION_DAYS)
                        .orElse(Limits.DEFAULT_INVITATION_DAYS);
        long uses = body.integer("uses", 1, SignupRules.MAX_USES).orElse(1);
        InvitationService.Created created =
                invitations.create(
                        request.caller(),
                        options.baseUrl(pool),
                        body.text("role", Role.MEMBER.label()),
                        (int) days,
                        (int) uses);
        String link = created.link().text();
        ObjectNode json = json(created.listing()).put("link", link);
        QrRows.of(link).forEach(json.putArray("qr")::add);
        return Json.response(200, json);
    }

    private HttpResponse list(AdminRequest request) {
        ObjectNode json = Json.object().put("object", "list");
        ArrayNode data = json.putArray("data");
        invitations.list(request.caller()).forEach(listing -> data.add(json(listing)));
        return Json.response(200, json);
    }

    private HttpResponse revoke(AdminRequest request) {
        return Json.response(
                200, json(invitations.revoke(request.caller(), request.pathParam("id"))));
    }

    private static ObjectNode json(Listing listing) {
        Invitation invitation = listing.invitation();
        ObjectNode json = Json.object().put("object", "invitation").put("id", invitation.id());
        json.put("created_by", listing.inviter());
        json.put("role", invitation.role().label());
        json.put("expires_at", invitation.expiresAtMillis() / 1_000);
        json.put("uses_left", invitation.usesLeft());
        return json.put("state", listing.state().name().toLowerCase(Locale.ROOT));
    }

    private HttpResponse check(AdminRequest request) {
        Listing listing =
                signups.check(
                        signupBody(request).text("secret", ""),
                        ClientAddresses.of(request.context()));
        ObjectNode json = Json.object().put("invited_by", listing.inviter());
        json.put("role", listing.invitation().role().label());
        return Json.response(
                200, json.put("expires_at", listing.invitation().expiresAtMillis() / 1_000));
    }

    private HttpResponse signUp(AdminRequest request) {
        JsonFields body = signupBody(request);
        SignupService.SignedUp created =
                signups.signUp(
                        body.text("name", ""),
                        body.text("secret", ""),
                        body.text("signing_key", ""),
                        ClientAddresses.of(request.context()));
        return signedIn(created);
    }

    private HttpResponse recover(AdminRequest request) {
        return signedIn(
                signups.recover(
                        signupBody(request).text("code", ""),
                        ClientAddresses.of(request.context())));
    }

    private static HttpResponse signedIn(SignupService.SignedUp signedUp) {
        ObjectNode json =
                Json.object()
                        .put("account", signedUp.account().name())
                        .put("role", signedUp.account().role().label())
                        .put("key", signedUp.key());
        return Json.response(
                200,
                signedUp.recoveryCode().isEmpty()
                        ? json
                        : json.put("recovery_code", signedUp.recoveryCode()));
    }

    private HttpResponse renewRecoveryCode(AdminRequest request) {
        return Json.response(
                200,
                Json.object().put("recovery_code", signups.renewRecoveryCode(request.caller())));
    }

    /** Applies the size limit again, since the body may have been decompressed. */
    private static JsonFields signupBody(AdminRequest request) {
        if (request.request().content().length() > MAX_SIGNUP_BYTES) {
            throw new InvalidRequestException(
                    "", "A sign-up request has at most %d bytes.".formatted(MAX_SIGNUP_BYTES));
        }
        return request.body();
    }
}
