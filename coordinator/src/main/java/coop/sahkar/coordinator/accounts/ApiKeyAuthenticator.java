package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.tls.HalfOpen;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Authenticates requests against this coordinator's local state, without a quorum read. A key
 * revoked elsewhere is rejected once the revocation has replicated here or, if this coordinator is
 * partitioned, after {@link #MAX_STALENESS_MILLIS}.
 *
 * <p>SDKs require some key, so users without one send "none" or "sk-no-key-required". Such a
 * placeholder counts as no key, and the caller as anonymous. Guests' machines may serve an
 * anonymous caller, so text that {@linkplain ApiKeyFormat#find resembles a key} must be a valid
 * one.
 */
public final class ApiKeyAuthenticator {
    private static final Pattern BASIC = Pattern.compile("(?i)\\bbasic +([a-z0-9+/]+)");

    /**
     * After this long without contact to a quorum, only the host key is accepted for new requests:
     * a key may have been revoked, or anonymous access disabled, in the meantime.
     */
    public static final int MAX_STALENESS_MILLIS = 60_000;

    /** The result for a request without a key, in a pool that requires one. */
    public static final Result KEY_MISSING =
            refused(
                    "This pool serves callers with an API key only; send one as 'Authorization: Bearer %s...'."
                            .formatted(ApiKeyFormat.PREFIX));

    /** The result for a key that the local state does not have. */
    public static final Result KEY_UNKNOWN =
            refused("No such API key is known here; check it, or ask for a new one.");

    private static final Result KEY_INCOMPLETE =
            refused(
                    "This is not a whole API key. A key is %s followed by 48 hex digits; copy it again."
                            .formatted(ApiKeyFormat.PREFIX));

    private static final int RETRY_AFTER_MILLIS = 5_000;

    private final ReplicatedLog log;
    private final String hostKeyHash;
    private final AddressBlocks blocks;

    /** The result of authenticating a request. */
    public sealed interface Result {
        /** The request belongs to this caller. */
        record Accepted(Caller caller) implements Result {}

        /** The request is rejected. */
        record Refused(Problem problem) implements Result {}
    }

    /**
     * Creates the authenticator.
     *
     * @param hostKeyHash the hash of this coordinator's {@link HostKey}; empty if there is none
     * @param unixMillis the clock by which address blocks expire
     */
    public ApiKeyAuthenticator(ReplicatedLog log, String hostKeyHash, LongSupplier unixMillis) {
        this.log = log;
        this.hostKeyHash = hostKeyHash;
        this.blocks = new AddressBlocks(unixMillis);
    }

    /**
     * Identifies the caller of a request.
     *
     * @param authorization the values of the {@code Authorization} headers, if any
     * @param apiKey the request's other credentials, such as {@code x-api-key}, if any
     * @param address the client's address
     */
    public Result authenticate(
            @Nullable String authorization, @Nullable String apiKey, InetAddress address) {
        String key = presentedKey(authorization, apiKey);
        if (!key.isEmpty()) {
            return key.equals(ApiKeyFormat.PREFIX) ? KEY_INCOMPLETE : authenticateKey(key, address);
        }
        if (log.ageMillis() > MAX_STALENESS_MILLIS) {
            return staleStateRefusal();
        }
        AccessPolicy access = log.state().accounts().access();
        return access.anonymous()
                ? accept(
                        Caller.anonymous(network(address), access.tier(AccessPolicy.ANONYMOUS)),
                        Long.MAX_VALUE,
                        address)
                : KEY_MISSING;
    }

    /** Narrows the caller's {@code served_by} list to the accounts that a request names. */
    public Result restrict(Caller caller, List<String> servedBy) {
        try {
            return new Result.Accepted(ServedBy.narrow(log.state(), caller, servedBy));
        } catch (AccountService.RefusedException invalid) {
            return new Result.Refused(
                    Problem.inField(ServedBy.FIELD, String.valueOf(invalid.getMessage())));
        }
    }

    /** Returns the API key in a request's credentials; empty if there is none. */
    public static String presentedKey(@Nullable String authorization, @Nullable String apiKey) {
        String header = Objects.toString(authorization, "");
        String decoded =
                BASIC.matcher(header).replaceAll(basic -> Matcher.quoteReplacement(decode(basic)));
        return ApiKeyFormat.find(String.join(" ", header, decoded, Objects.toString(apiKey, "")))
                .orElse("");
    }

    private Result authenticateKey(String key, InetAddress address) {
        String hash = ApiKeyFormat.hash(key);
        if (ApiKeyFormat.hashesEqual(hash, hostKeyHash)) {
            return new Result.Accepted(Caller.host());
        }
        if (log.ageMillis() > MAX_STALENESS_MILLIS) {
            return staleStateRefusal();
        }
        AccountRegistry accounts = log.state().accounts();
        ApiKey stored = accounts.keys().get(hash);
        if (stored == null || !ApiKeyFormat.hashesEqual(hash, stored.hash())) {
            return KEY_UNKNOWN;
        }
        Account account = accounts.accounts().get(stored.accountId());
        if (!stored.isActive() || account == null) {
            return refused(
                    stored.role().equals(Optional.of(Role.GUEST))
                            ? "This API key was revoked; use another, or sign in with your recovery code."
                            : "This API key was revoked; ask for a new one, or run 'sahkar member recover' on a registered device.");
        }
        Caller caller = Caller.of(account, stored, accounts.tierOf(account.id()));
        return accept(
                account.suspension().isEmpty()
                        ? caller
                        : caller.withSuspension(Suspensions.ofAccount(accounts, account)),
                account.createdAtMillis(),
                address);
    }

    /** Applies the rules for visitors and guests. */
    private Result accept(Caller caller, long joinedAtMillis, InetAddress address) {
        if (caller.isVouched() || !caller.suspension().isEmpty()) {
            return new Result.Accepted(caller);
        }
        PoolState state = log.state();
        Caller checked =
                caller.withSuspension(
                        Suspensions.ofLockdown(state.accounts(), joinedAtMillis)
                                .or(() -> blocks.refusal(state, address, joinedAtMillis))
                                .orElse(""));
        return new Result.Accepted(
                state.accounts().access().guests().needConsent() && caller.servedBy().isEmpty()
                        ? checked.servedByAnyone()
                        : checked);
    }

    private static Result staleStateRefusal() {
        return new Result.Refused(
                new Problem(
                        Problem.Kind.NOT_LEADER,
                        "This coordinator has not reached a majority of the others for %d s and cannot authenticate requests; use another coordinator. If the majority is lost for good, an operator must run 'coordinator recover' on a survivor."
                                .formatted(MAX_STALENESS_MILLIS / 1_000),
                        "",
                        RETRY_AFTER_MILLIS));
    }

    private static Result refused(String message) {
        return new Result.Refused(Problem.of(Problem.Kind.UNAUTHORIZED, message));
    }

    /** Returns the user and password of Basic authentication; empty if they are not Base64. */
    private static String decode(MatchResult basic) {
        try {
            return new String(Base64.getDecoder().decode(basic.group(1)), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException _) {
            return "";
        }
    }

    /** Returns the address, or the /64 prefix of an IPv6 address. */
    public static String network(InetAddress address) {
        return HalfOpen.network(address).getHostAddress();
    }
}
