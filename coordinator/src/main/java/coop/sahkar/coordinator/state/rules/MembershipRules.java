package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.proto.Limits;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * State transitions for join tokens, enrollment and revocation; a pure part of {@link Transition}.
 */
public final class MembershipRules {
    /** The maximum number of open join tokens that are bound to no account. */
    public static final int MAX_TOKENS = 1000;

    /** The maximum number of enrolled nodes. */
    public static final int MAX_NODES = 20_000;

    /** The maximum size of the revocation list. */
    public static final int MAX_REVOKED = 20_000;

    /** The maximum number of nodes that may join with one token. */
    public static final int MAX_USES = 10_000;

    private static final int HASH_DIGITS = 64;
    private static final int MAX_KEY_BYTES = 256;

    private MembershipRules() {}

    static RuleResult issue(PoolState state, IssueToken issue) {
        Membership members = state.members();
        JoinTokenRecord token = issue.token();
        if (token.hash().length() != HASH_DIGITS
                || token.usesLeft() < 1
                || token.usesLeft() > MAX_USES
                || token.expiresAtMillis() <= issue.nowMillis()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a token lets in 1 to %s nodes until a time to come".formatted(MAX_USES));
        }
        SortedMap<String, JoinTokenRecord> tokens = new TreeMap<>(members.tokens());
        tokens.values().removeIf(t -> t.expiresAtMillis() <= issue.nowMillis());
        if (!token.owner().isEmpty()) {
            OwnershipRules.dropOldestToken(tokens, token.owner());
        }
        tokens.put(token.hash(), token);
        if (tokens.values().stream().filter(t -> t.owner().isEmpty()).count() > MAX_TOKENS) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "%s tokens are open already; wait until some expire".formatted(MAX_TOKENS));
        }
        return RuleResult.accept(
                StateChange.withMembers(
                        state,
                        new Membership(
                                tokens, members.nodes(), members.revoked(), members.excluded())));
    }

    static RuleResult enrol(PoolState state, EnrolNode enrol) {
        Optional<Refusal> refusal =
                validate(state.members(), enrol)
                        .or(() -> OwnershipRules.checkEnrolment(state, enrol));
        if (refusal.isPresent()) {
            return new RuleResult(state, refusal.get());
        }
        Membership members = state.members();
        NodeRecord node = enrol.node();
        // Revocations are never refused, so enrolment keeps their number bounded.
        if (state.cluster().hasMemberRights()
                && !members.nodes().containsKey(node.key())
                && members.revoked().values().stream()
                                .filter(until -> until > node.joinedAtMillis())
                                .count()
                        > MAX_REVOKED) {
            return tooManyRevoked(state);
        }
        SortedMap<String, NodeRecord> nodes = new TreeMap<>(members.nodes());
        NodeRecord enrolled =
                nodes.getOrDefault(node.key(), ClaimRules.withForeignCredits(state, node));
        SortedMap<String, JoinTokenRecord> tokens = new TreeMap<>(members.tokens());
        JoinTokenRecord token = tokens.remove(enrol.tokenHash());

        nodes.put(
                node.key(),
                token != null && !token.owner().isEmpty()
                        ? enrolled.withOwner(token.owner())
                        : enrolled);
        if (token != null && token.usesLeft() > 1) {
            tokens.put(token.hash(), token.afterUse());
        }
        return RuleResult.accept(
                StateChange.withMembers(
                        state,
                        new Membership(tokens, nodes, members.revoked(), members.excluded())));
    }

    /**
     * Returns why a node may not enroll; empty if it may. Also called before the command is
     * proposed.
     */
    public static Optional<Refusal> validate(Membership members, EnrolNode enrol) {
        NodeRecord node = enrol.node();
        int keyBytes = node.nodeKey().bytes().length;
        if (node.id().isEmpty()
                || node.id().length() > Limits.MAX_WORKER_ID
                || keyBytes == 0
                || keyBytes > MAX_KEY_BYTES) {
            return refusal(Reason.INVALID, "a node needs an id and a key");
        }
        if (!enrol.tokenHash().isEmpty()) {
            JoinTokenRecord token = members.tokens().get(enrol.tokenHash());
            if (token == null || token.expiresAtMillis() <= node.joinedAtMillis()) {
                return refusal(
                        Reason.NOT_FOUND,
                        "the token is not known here, or used up, or its time is over; ask for another");
            }
            if (token.role() != node.role()) {
                return refusal(
                        Reason.INVALID,
                        "the token is for a %s, not for a %s"
                                .formatted(token.role().word(), node.role().word()));
            }
        }
        NodeRecord existing = members.nodes().get(node.key());
        if (existing != null && !existing.nodeKey().equals(node.nodeKey())) {
            return refusal(
                    Reason.INVALID,
                    "another node is %s %s already; take another id, or revoke that one first"
                            .formatted(node.role().word(), node.id()));
        }
        if (members.revoked().containsKey(node.number())) {
            return refusal(
                    Reason.INVALID,
                    "the certificate of %s %s was revoked"
                            .formatted(node.role().word(), node.id()));
        }
        return existing == null && members.nodes().size() >= MAX_NODES
                ? refusal(Reason.FULL, "%s nodes have joined already".formatted(MAX_NODES))
                : Optional.empty();
    }

    private static RuleResult tooManyRevoked(PoolState state) {
        return RuleResult.refuse(
                state,
                Reason.FULL,
                "%s certificates are revoked already; wait until some expire"
                        .formatted(MAX_REVOKED));
    }

    private static Optional<Refusal> refusal(Reason reason, String message) {
        return Optional.of(new Refusal(reason, message));
    }

    static RuleResult revoke(PoolState state, RevokeNode revoke) {
        Membership members = state.members();
        SortedMap<String, NodeRecord> nodes = new TreeMap<>(members.nodes());
        NodeRecord node = nodes.remove(NodeRecord.key(revoke.role(), revoke.id()));
        if (node == null) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "no %s is called %s".formatted(revoke.role().word(), revoke.id()));
        }
        SortedMap<Long, Long> revoked = new TreeMap<>(members.revoked());
        revoked.values().removeIf(until -> until <= revoke.nowMillis());
        revoked.put(node.number(), revoke.untilMillis());
        if (revoked.size() > MAX_REVOKED && !state.cluster().hasMemberRights()) {
            return tooManyRevoked(state);
        }
        return RuleResult.accept(
                StateChange.withMembers(
                        state,
                        new Membership(members.tokens(), nodes, revoked, members.excluded())));
    }
}
