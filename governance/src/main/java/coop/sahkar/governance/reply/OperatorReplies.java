package coop.sahkar.governance.reply;

import static com.fasterxml.jackson.annotation.JsonInclude.Include.NON_ABSENT;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The replies about API keys, the policy, models and workers. */
public final class OperatorReplies {
    private OperatorReplies() {}

    /** An entry of {@code /v1/keys}. */
    public record KeyInfo(
            String object,
            String id,
            String account,
            String role,
            String tier,
            String label,
            String createdBy,
            List<String> servedBy,
            long createdAt,
            Optional<Long> revokedAt) {}

    /** {@code POST /v1/keys}. */
    public record NewKey(@JsonUnwrapped KeyInfo key, String secret) {}

    /** {@code /v1/policy/settings}. */
    public record PolicyValues(String object, Map<String, String> settings) {
        /** Returns a setting's value; empty if the pool has no such setting. */
        public String value(String name) {
            return settings.getOrDefault(name, "");
        }
    }

    /** <code>/v1/models/{id}/withdrawal</code>. */
    public record Withdrawal(String object, String model, Optional<Long> withdrawnAt) {}

    /** <code>/v1/models/{id}/pin</code>. */
    public record Pin(String id, boolean pinned) {}

    /** <code>/v1/models/{id}/defaults</code>. */
    public record Defaults(
            String id, @JsonInclude(NON_ABSENT) Optional<Map<String, Object>> defaults) {}

    /** What an action has made of a worker. */
    public record ChangedWorker(String worker, String now) {}
}
