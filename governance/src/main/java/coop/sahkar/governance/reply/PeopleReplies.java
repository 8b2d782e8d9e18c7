package coop.sahkar.governance.reply;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import coop.sahkar.governance.Moderation;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The replies about accounts, and about the measures against abuse. */
public final class PeopleReplies {
    private PeopleReplies() {}

    /** {@code GET /v1/people}. */
    public record PeoplePage(String object, int total, List<Person> data) {}

    /** An entry of {@link PeoplePage}. */
    public record Person(
            String object,
            String id,
            String name,
            String role,
            String tier,
            long createdAt,
            Optional<Long> activeAt,
            Optional<String> invitation,
            Optional<String> suspension,
            boolean votes,
            int machines,
            long tokensToday,
            int reports,
            @JsonUnwrapped Profile profile,
            Optional<Boolean> lockedOut,
            Optional<String> network,
            Optional<Long> earnedMicros,
            Optional<Long> spentMicros) {}

    /** The accounts that an action has changed. */
    public record ChangedAccounts(int count, List<String> names) {}

    /** {@code /v1/notice}. */
    public record Notice(String notice) {}

    /** {@code /v1/lockdown}. */
    public record LockdownStatus(
            String object,
            boolean active,
            long since,
            String reason,
            long accounts,
            long machines) {}

    /** An entry of {@code /v1/blocks}; the network of a sign-up is not known. */
    public record Block(
            String object, String id, Optional<String> network, String reason, long expiresAt) {
        public static Block of(Moderation.AddressBlock block) {
            return new Block(
                    "block",
                    block.id(),
                    ReplyJson.unlessEmpty(block.network()),
                    block.reason(),
                    block.untilMillis() / 1_000);
        }
    }

    /** <code>DELETE /v1/blocks/{id}</code>. */
    public record LiftedBlock(String id, boolean lifted) {}

    /** {@code POST /v1/reports}. */
    public record FiledReport(String object, String response) {}

    /** An entry of {@code GET /v1/reports}. */
    public record ReportedDonor(
            String donor,
            boolean guest,
            int reports,
            long reporters,
            long lastAt,
            Map<String, Long> categories,
            Optional<Map<String, Long>> replays,
            Optional<String> state,
            Optional<String> network) {}
}
