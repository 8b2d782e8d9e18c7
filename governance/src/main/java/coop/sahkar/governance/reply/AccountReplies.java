package coop.sahkar.governance.reply;

import static com.fasterxml.jackson.annotation.JsonInclude.Include.NON_ABSENT;
import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Tier;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The replies about the caller's own account, keys and machines. */
public final class AccountReplies {
    private AccountReplies() {}

    /**
     * {@code GET /v1/account}.
     *
     * @param profile null in the reply to a caller without an account
     */
    public record OwnAccount(
            String object,
            Optional<String> id,
            Optional<String> account,
            Optional<String> role,
            String tier,
            boolean votes,
            boolean invites,
            boolean lends,
            Optional<String> suspension,
            List<String> servedBy,
            boolean guestsServe,
            TierLimits limits,
            boolean hasRecoveryCode,
            @JsonUnwrapped @Nullable Profile profile) {}

    /** A tier's limits; an empty one is unlimited. */
    public record TierLimits(
            Optional<Long> requestsPerMinute,
            Optional<Long> tokensPerMinute,
            Optional<Long> tokensPerDay,
            Optional<Long> concurrentSessions,
            int contextTokens) {
        public static TierLimits of(Tier tier, Policy policy) {
            int maxPositions = policy.maxSessionPositions();
            return new TierLimits(
                    unlessZero(tier.requestsPerMinute()),
                    unlessZero(tier.tokensPerMinute()),
                    unlessZero(tier.tokensPerDay()),
                    unlessZero(tier.concurrentSessions()),
                    tier.contextTokens() == 0
                            ? maxPositions
                            : Math.min(maxPositions, tier.contextTokens()));
        }
    }

    /** An entry of {@code GET /v1/usage}. */
    public record Usage(
            String object,
            String account,
            String tier,
            long requestsThisMinute,
            long tokensThisMinute,
            long tokensToday,
            int sessions) {}

    /** {@code DELETE /v1/account}. */
    public record DeletedAccount(String account, boolean deleted) {}

    /** An entry of {@code GET /v1/account/keys}. */
    public record OwnKey(
            String id,
            String label,
            String createdBy,
            long createdAt,
            boolean current,
            @JsonInclude(NON_ABSENT) Optional<String> device,
            List<String> servedBy) {}

    /** {@code POST /v1/account/keys}. */
    public record NewOwnKey(String id, String key) {}

    /** The reply to the deletion of a key or a machine. */
    public record Revocation(String id, boolean revoked) {}

    /** An entry of {@code GET /v1/account/machines}. */
    public record OwnMachine(
            String id,
            String name,
            long memoryBytes,
            long joinedAt,
            long unclaimedMicros,
            boolean connected,
            String state,
            String activity,
            Optional<History> history) {}

    /** A machine's last days, oldest first. */
    public record History(List<Long> tokens, List<Integer> onlineSeconds, double availability) {}

    /** {@code POST /v1/account/machines}. */
    public record MachineToken(String token, long expiresAt) {}

    /** {@code POST /v1/join-tokens}. */
    public record NewJoinToken(String object, String token, int minutes) {}

    /** <code>POST /v1/account/machines/{id}/claim</code>. */
    public record Claim(String id, long claimedMicros) {}
}
