package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.reply.MemberReplies.MemberInfo;
import coop.sahkar.governance.reply.MemberReplies.OwnStanding;
import coop.sahkar.governance.reply.MemberReplies.Replacement;
import coop.sahkar.governance.vote.KeyApproval;
import java.util.Optional;

/**
 * Fetches a member's vote and devices, and describes a pending replacement of their signing keys.
 */
final class Standings {
    static final String PATH = "/v1/account/signing-keys";

    private Standings() {}

    static OwnStanding fetch(PoolHttp pool) {
        return pool.get(PATH, OwnStanding.class);
    }

    /** When a pending replacement takes effect. */
    static Optional<String> replacementTime(MemberInfo member) {
        return member.replacement()
                .map(pending -> HumanFormat.timestamp(pending.effectiveAt() * 1_000));
    }

    /** The subject of the proposal that a pending replacement still needs. */
    static Optional<String> approvalSubject(MemberInfo member) {
        return member.replacement()
                .filter(Replacement::needsApproval)
                .map(pending -> KeyApproval.subject(member.name(), pending.device()));
    }
}
