package coop.sahkar.governance.reply;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import coop.sahkar.governance.vote.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The replies about members, their signing keys and their votes. */
public final class MemberReplies {
    private MemberReplies() {}

    /**
     * What anyone who may list the members sees of one.
     *
     * @param devices the ids of the signing keys, least recently used first
     */
    public record MemberInfo(
            String object,
            String name,
            boolean votes,
            List<String> devices,
            Optional<Replacement> replacement) {}

    /** A pending replacement of a member's signing keys. */
    public record Replacement(
            String device,
            long effectiveAt,
            long recordIndex,
            boolean needsApproval,
            List<String> issuers) {}

    /** {@code GET /v1/members}. */
    public record MemberList(String object, List<ListedMember> data, List<Applicant> applicants) {}

    /** An entry of {@link MemberList}. */
    public record ListedMember(@JsonUnwrapped MemberInfo member, boolean operator) {}

    /** A guest who applies for membership. */
    public record Applicant(String name, @JsonUnwrapped Profile profile) {}

    /**
     * What a member needs to sign a statement; an entry of {@code POST /v1/signing-keys/lookup}.
     *
     * @param recoveryCode the id of the recovery code's key
     */
    public record Standing(
            @JsonUnwrapped MemberInfo member,
            String poolId,
            long sequence,
            int maxDevices,
            Optional<String> recoveryCode,
            Optional<DeviceLink> link) {
        /** Returns the member's next statement. */
        public Statement next(Statement.Content content) {
            return new Statement(poolId, member.name(), sequence + 1, content);
        }

        /** The id of the latest device link's key. */
        public Optional<String> linkDevice() {
            return link.map(DeviceLink::device);
        }

        public boolean hasValidLink() {
            return link.filter(DeviceLink::valid).isPresent();
        }
    }

    /** The key of a member's latest device link. */
    public record DeviceLink(String device, boolean valid, long expiresAt) {}

    /** {@code /v1/account/signing-keys}. */
    public record OwnStanding(
            @JsonUnwrapped Standing standing,
            Map<String, DeviceInfo> deviceDetails,
            boolean ownKey) {
        /** Returns what the pool knows of a device; nothing for one that has not been named. */
        public DeviceInfo details(String deviceId) {
            return deviceDetails.getOrDefault(deviceId, new DeviceInfo("", 0, 0, false));
        }
    }

    /** What only its owner sees of a device. */
    public record DeviceInfo(String name, long addedAt, int apiKeys, boolean hasThisKey) {}

    /** {@code POST /v1/statements}. */
    public record AcceptedStatement(String object, long sequence) {}

    /** {@code GET /v1/proposals}. */
    public record ProposalList(
            String object, boolean membersDecide, String poolId, List<ProposalInfo> data) {}

    /** A proposal, as the caller may see it. */
    public record ProposalInfo(
            String object,
            String id,
            String author,
            String why,
            List<ProposedChange> changes,
            long openedAt,
            long closesAt,
            String outcome,
            int yes,
            int no,
            int members,
            int votesNeeded,
            Optional<Long> logIndex,
            boolean mayVote,
            Optional<Boolean> ownVote,
            String kind,
            String subject,
            boolean secretBallots,
            Optional<Integer> recordIndex,
            String recordEntry,
            Optional<Long> overriddenAt) {}

    /** A setting's proposed value, and its current one. */
    public record ProposedChange(String name, String value, Optional<String> now) {}
}
