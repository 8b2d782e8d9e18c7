package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.base.QrRows;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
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
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.reply.PoolReplies.About;
import coop.sahkar.governance.reply.SignupReplies.AccountAccess;
import coop.sahkar.governance.reply.SignupReplies.InvitationCheck;
import coop.sahkar.governance.reply.SignupReplies.InvitationInfo;
import coop.sahkar.governance.reply.SignupReplies.NewInvitation;
import coop.sahkar.governance.reply.SignupReplies.NewRecoveryCode;
import coop.sahkar.proto.Limits;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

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
        AccountService accounts = pool.accessControl().accounts();
        AccessPolicy access = accounts.policy().access();
        Moderation moderation = accounts.localState().accounts().moderation();
        boolean guestsServe =
                access.guests().needConsent()
                        || (access.openSignup() && access.guestMachines() > 0);
        return Json.reply(
                new About(
                        "about",
                        options.poolName(pool),
                        !access.profile().name().isEmpty(),
                        access.profile().description(),
                        access.profile().contact(),
                        options.baseUrl(pool),
                        options.home() != null,
                        access.openSignup(),
                        access.profile().terms(),
                        moderation.notice(),
                        moderation.lockdown().isActive(),
                        guestsServe,
                        access.guests().idleDays(),
                        access.guestMachines(),
                        !access.anonymous(),
                        pool.coordinators(),
                        pool.transport().tls().map(tls -> tls.credentials().authorityPem())));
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
        return Json.reply(new NewInvitation(describe(created.listing()), link, QrRows.of(link)));
    }

    private HttpResponse list(AdminRequest request) {
        return Json.reply(
                ListReply.of(
                        invitations.list(request.caller()).stream()
                                .map(InvitationRoutes::describe)
                                .toList()));
    }

    private HttpResponse revoke(AdminRequest request) {
        return Json.reply(describe(invitations.revoke(request.caller(), request.pathParam("id"))));
    }

    private static InvitationInfo describe(Listing listing) {
        Invitation invitation = listing.invitation();
        return new InvitationInfo(
                "invitation",
                invitation.id(),
                Optional.ofNullable(listing.inviter()),
                invitation.role().label(),
                invitation.expiresAtMillis() / 1_000,
                invitation.usesLeft(),
                listing.state().name().toLowerCase(Locale.ROOT));
    }

    private HttpResponse check(AdminRequest request) {
        Listing listing =
                signups.check(
                        signupBody(request).text("secret", ""),
                        ClientAddresses.of(request.context()));
        InvitationInfo invitation = describe(listing);
        return Json.reply(
                new InvitationCheck(
                        invitation.createdBy(), invitation.role(), invitation.expiresAt()));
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
        return Json.reply(
                new AccountAccess(
                        signedUp.account().name(),
                        signedUp.account().role().label(),
                        signedUp.key(),
                        unlessEmpty(signedUp.recoveryCode())));
    }

    private HttpResponse renewRecoveryCode(AdminRequest request) {
        return Json.reply(new NewRecoveryCode(signups.renewRecoveryCode(request.caller())));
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
