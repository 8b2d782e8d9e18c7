package coop.sahkar.coordinator.accounts;

import com.google.common.base.Joiner;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.CreateInvitation;
import coop.sahkar.coordinator.state.command.Command.RevokeInvitation;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Transport;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates, lists and revokes invitation links. Throws and blocks like {@link AccountService}. */
public final class InvitationService extends AdminServiceBase {

    /** Each invitation stays in the public record for good. Operators have no limit. */
    public static final int MAX_PER_MEMBER_AND_DAY = 50;

    private static final Logger LOG = LoggerFactory.getLogger(InvitationService.class);
    private static final int ID_DIGITS = 8;

    private final Transport transport;

    private final AttemptLimiter created;

    /**
     * An invitation as users see it.
     *
     * @param inviter the creator's account name; null if it was made on a coordinator's machine
     */
    public record Listing(Invitation invitation, @Nullable String inviter, Invitation.State state) {
        static Listing of(Invitation invitation, AccountRegistry registry, long nowMillis) {
            Account creator = registry.accounts().get(invitation.createdBy());
            return new Listing(
                    invitation,
                    creator == null ? null : creator.name(),
                    invitation.state(registry, nowMillis));
        }
    }

    /** A new invitation, and its link, which is not stored. */
    public record Created(InvitationLink link, Listing listing) {}

    /**
     * Creates the service.
     *
     * @param transport provides the CA certificate that links pin
     */
    public InvitationService(AccountService accounts, Transport transport, Time time) {
        super(accounts.log, accounts.random, accounts.unixMillis);
        this.transport = transport;

        this.created =
                new AttemptLimiter(
                        MAX_PER_MEMBER_AND_DAY,
                        Duration.ofDays(1),
                        "invitations by this member today",
                        time::monotonicMillis);
    }

    /**
     * Creates an invitation.
     *
     * @param role {@code guest}, {@code member} or {@code operator}
     */
    public Created create(Caller caller, String baseUrl, String role, int days, int uses) {
        Role granted =
                Role.fromLabel(role)
                        .filter(known -> known != Role.SERVICE)
                        .orElseThrow(() ->
                                new RefusedException(
                                        Reason.INVALID,
                                        "An invitation's role is guest, member or operator."));
        if (granted == Role.OPERATOR) {
            AccountService.requireOperator(caller, "invites operators");
        }
        if (granted == Role.GUEST) {
            prepareForGuests(caller);
        }
        if (!caller.isOperator()) {
            created.acquire(caller.account());
        }
        return add(
                caller.actor(unixMillis.getAsLong()),
                caller.isHost() ? Invitation.BY_HOST : caller.account(),
                baseUrl,
                granted,
                days,
                uses);
    }

    /** A closed pool gets the guests' defaults before its first guest. */
    private void prepareForGuests(Caller caller) {

        PoolState state = log.latest();
        AccessPolicy access = state.accounts().access();
        if (access.openSignup() || access.guests().needConsent() || !state.guests().isEmpty()) {
            return;
        }
        Map<String, String> defaults = state.settings().guestDefaults();
        if (!caller.isOperator() || state.assembly().rules().membersDecide()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "This pool has no rules for guests yet. Have its policy changed first: %s."
                            .formatted(Joiner.on(' ').withKeyValueSeparator('=').join(defaults)));
        }
        act(caller, new Command.ChangePolicy(toSettings(defaults), List.of()));
    }

    /**
     * Creates a single-use link for the pool's first operator account.
     *
     * @return empty if the pool has an operator account, or cannot store an invitation now
     */
    public Optional<String> createFounderLink(String baseUrl) {
        try {
            if (log.state().accounts().hasOperator()) {
                return Optional.empty();
            }
            return Optional.of(
                    add(
                                    Actor.system(unixMillis.getAsLong()),
                                    Invitation.BY_FOUNDING,
                                    baseUrl,
                                    Role.OPERATOR,
                                    Limits.DEFAULT_INVITATION_DAYS,
                                    1)
                            .link()
                            .text());
        } catch (RefusedException | LogUnavailableException e) {
            LOG.warn(
                    "no link for the first operator was created ({}); run 'sahkar invite --role operator'",
                    e.getMessage());
            return Optional.empty();
        }
    }

    private Created add(
            Actor actor, String creator, String baseUrl, Role role, int days, int uses) {
        X509Certificate authority =
                transport.tls().map(tls -> tls.credentials().authority()).orElse(null);
        InvitationLink link = InvitationLink.generate(baseUrl, authority, random);
        long now = unixMillis.getAsLong();
        Invitation invitation =
                new Invitation(
                        "inv-" + randomId().substring(0, ID_DIGITS),
                        ApiKeyFormat.hash(link.fragment()),
                        creator,
                        role,
                        uses,
                        now,
                        now + TimeUnit.DAYS.toMillis(days),
                        false);
        propose(actor.attribute(new CreateInvitation(invitation), log.state()));
        return new Created(link, Listing.of(invitation, log.state().accounts(), now));
    }

    /** Lists invitations, newest first: all for an operator, otherwise the caller's own. */
    public List<Listing> list(Caller caller) {
        AccountRegistry registry = log.latest().accounts();
        long now = unixMillis.getAsLong();
        return registry.invitations().values().stream()
                .filter(invitation -> mayManage(caller, invitation))
                .sorted(Comparator.comparingLong(Invitation::createdAtMillis).reversed())
                .map(invitation -> Listing.of(invitation, registry, now))
                .toList();
    }

    /** Revokes an invitation. Accounts that it has created are not affected. */
    public Listing revoke(Caller caller, String id) {
        Invitation invitation =
                log.latest()
                        .accounts()
                        .findInvitation(id)
                        .filter(found -> mayManage(caller, found))
                        .orElseThrow(() ->
                                new RefusedException(
                                        Reason.INVALID,
                                        "There is no such invitation; 'sahkar invite list' shows the ids."));
        act(caller, new RevokeInvitation(id));
        return Listing.of(invitation.asRevoked(), log.state().accounts(), unixMillis.getAsLong());
    }

    private static boolean mayManage(Caller caller, Invitation invitation) {
        return caller.isOperator() || invitation.createdBy().equals(caller.account());
    }
}
