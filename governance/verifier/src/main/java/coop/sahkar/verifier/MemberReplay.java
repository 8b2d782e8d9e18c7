package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.UnaryOperator;

/** Replays who has a vote and which devices sign for them, and verifies their statements. */
final class MemberReplay {
    private final transient SignatureVerifier signatures = new SignatureVerifier();
    private String poolId = "";
    private SortedMap<String, Member> members = new TreeMap<>();

    /** When each member last got a vote, which is never before the account was created. */
    private SortedMap<String, Long> joinedAtMillis = new TreeMap<>();

    /** The members whose latest replacement request names the issuer of its API key. */
    private SortedSet<String> requestedWithIssuedKey = new TreeSet<>();

    /** The members whose latest replacement request displaced one that needed no approval. */
    private SortedSet<String> displacedOwnRequest = new TreeSet<>();

    String poolId() {
        return poolId;
    }

    void setPoolId(String id) {
        poolId = id;
    }

    /**
     * Whether a current device of the entry's member signed its statement. Several threads may call
     * this ahead of the replay, which then finds the result cached.
     */
    boolean isSigned(LogEntry entry) {
        return get(entry.target()).devices().stream()
                .filter(key -> key.id().equals(entry.text("signer")))
                .anyMatch(key ->
                        signatures.verifies(key, entry.text("statement"), entry.text("signature")));
    }

    void endPage() {
        signatures.trim();
    }

    Member get(String name) {
        return members.getOrDefault(name, Member.NONE);
    }

    SortedSet<String> voters() {
        SortedSet<String> voters = new TreeSet<>(members.keySet());
        voters.removeIf(name -> !get(name).voting());
        return voters;
    }

    void setVoting(String name, boolean voting, long atMillis) {
        joinedAtMillis.put(name, atMillis);
        update(name, member -> member.withVoting(voting));
    }

    /** Verifies that the entry's member signed this content, and consumes the sequence number. */
    void verifyStatement(LogEntry entry, Statement.Content expected) {
        String name = entry.target();
        Member member = get(name);
        String text = entry.text("statement");
        require(isSigned(entry), "it has no valid signature from a device of " + name);
        Statement statement = Statement.parse(text);
        require(
                statement.pool().equals(poolId) && statement.member().equals(name),
                "its statement was signed for another pool or member");
        require(
                statement.content().equals(expected),
                "it differs from the statement that %s signed".formatted(name));
        require(
                statement.sequence() > member.sequence(),
                "its statement is replayed or out of order");
        members.put(
                name, member.withSequence(statement.sequence()).withReplacement(Optional.empty()));
    }

    void addDevice(LogEntry entry) {
        SigningKey key = publicKey(entry);
        List<SigningKey> devices = new ArrayList<>(get(entry.target()).devices());
        if (!devices.isEmpty()) {
            verifyStatement(entry, new Statement.AddDevice(key));
        }
        require(devices.size() < Member.MAX_DEVICES, "the member has too many devices");
        devices.add(key);
        update(entry.target(), member -> member.withDevices(devices));
    }

    void removeDevice(LogEntry entry) {
        String id = entry.text("device");
        verifyStatement(entry, new Statement.RemoveDevice(id));
        List<SigningKey> remaining =
                get(entry.target()).devices().stream().filter(key -> !key.id().equals(id)).toList();
        require(!remaining.isEmpty(), "it removes the member's last device");
        update(entry.target(), member -> member.withDevices(remaining));
    }

    void requestReplacement(LogEntry entry) {
        long effectiveAt = Math.addExact(entry.number("at"), Member.REPLACEMENT_WAIT.toMillis());
        require(entry.number("effective_at") == effectiveAt, "its waiting time is wrong");
        var pending = new Member.Replacement(publicKey(entry), effectiveAt, entry.index());
        String name = entry.target();
        include(requestedWithIssuedKey, name, entry.has("key_issued_by"));
        include(
                displacedOwnRequest,
                name,
                get(name).replacement().filter(old -> old.issuers().isEmpty()).isPresent());
        update(name, member -> member.withReplacement(Optional.of(pending)));
    }

    private static void include(SortedSet<String> names, String name, boolean included) {
        var _ = included ? names.add(name) : names.remove(name);
    }

    /** An upgrade writes this entry for older requests, which were allowed to displace others. */
    void requireApproval(LogEntry entry) {
        Member.Replacement pending = pending(entry).requiringApproval(entry.texts("issuers"));
        update(entry.target(), member -> member.withReplacement(Optional.of(pending)));
        require(
                entry.index() > pending.entry() + 1
                        || !displacedOwnRequest.contains(entry.target()),
                "a request with an issued API key displaced the member's own");
    }

    void approveReplacement(LogEntry entry, int proposalEntry) {
        Member.Replacement pending = pending(entry);
        require(pending.entry() < proposalEntry, "its proposal is older than the request");
        update(entry.target(), member -> member.withReplacement(Optional.of(pending.asApproved())));
    }

    /** Returns the members whose pending replacement used an API key from this account. */
    List<String> replacementsIssuedBy(String issuer) {
        return members.keySet().stream()
                .filter(name ->
                        get(name).replacement().stream()
                                .anyMatch(pending -> pending.issuers().contains(issuer)))
                .toList();
    }

    /** Whether a voter may be left out of the vote on a member's pending replacement. */
    boolean mayExclude(String voter, String member, boolean membersDecide) {
        Member.Replacement pending = get(member).replacement().orElse(null);
        if (pending == null) {
            return false;
        }
        long establishedAtMillis =
                pending.effectiveAtMillis()
                        - Member.REPLACEMENT_WAIT.plus(KeyApproval.MIN_MEMBERSHIP).toMillis();
        return voter.equals(member)
                || pending.issuers().contains(voter)
                || (!membersDecide && joinedAtMillis.getOrDefault(voter, 0L) > establishedAtMillis);
    }

    void cancelReplacement(LogEntry entry) {
        update(entry.target(), member -> member.withReplacement(Optional.empty()));
    }

    /** Returns the pending replacement that an entry is about. */
    private Member.Replacement pending(LogEntry entry) {
        return get(entry.target())
                .replacement()
                .filter(request -> request.key().id().equals(entry.text("device")))
                .orElseThrow(() -> new IllegalArgumentException("no such replacement is pending"));
    }

    /**
     * Replaces a member's keys.
     *
     * @param approvals whether the pool is known to require approvals
     */
    void completeReplacement(LogEntry entry, boolean approvals) {
        Member.Replacement pending = pending(entry);
        boolean issued =
                pending.needsApproval()
                        || (approvals && requestedWithIssuedKey.contains(entry.target()));
        require(!issued || pending.approved(), "the members did not approve this replacement");
        require(entry.number("at") >= pending.effectiveAtMillis(), "the waiting time was not over");
        update(entry.target(), member -> member.replacedBy(pending.key(), entry.index()));
    }

    private static SigningKey publicKey(LogEntry entry) {
        SigningKey key = new SigningKey(entry.text("public_key"));
        require(key.id().equals(entry.text("device")), "its device id belongs to another key");
        return key;
    }

    private void update(String name, UnaryOperator<Member> change) {
        members.put(name, change.apply(get(name)));
    }
}
