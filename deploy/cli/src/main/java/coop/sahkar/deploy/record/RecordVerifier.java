package coop.sahkar.deploy.record;

import static coop.sahkar.deploy.record.LogEntry.require;

import coop.sahkar.deploy.record.Findings.Count;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.record.Checkpoint;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntConsumer;

/**
 * Replays a downloaded record without I/O. An invalid entry is reported and the replay continues,
 * so later problems may be consequences of the first.
 */
public final class RecordVerifier {
    private final MerkleLog record;
    private final Findings findings;
    private final MemberReplay members;
    private final VoteReplay votes;
    private final ActionReplay actions;
    private final LedgerReplay ledger;
    private final Map<String, byte[]> coordinatorKeys = new TreeMap<>();

    /** Whether all entries so far could describe the state from which the record started. */
    private boolean inInitialState = true;

    /** Creates a verifier for a record with at least one entry. */
    public RecordVerifier(MerkleLog record, Findings findings) {
        this.record = record;
        this.findings = findings;
        members = new MemberReplay(record.leafHash(0));
        votes = new VoteReplay(members, findings);
        actions = new ActionReplay(record, findings);
        ledger = new LedgerReplay(findings);
    }

    /**
     * Checks every entry and the checkpoint. Call it once.
     *
     * @param progress receives the number of checked entries
     * @return whether a coordinator signed exactly these entries, valid or not
     */
    public boolean verify(Checkpoint checkpoint, IntConsumer progress) {
        boolean matches =
                checkpoint.size() == record.size()
                        && checkpoint.poolId().equals(record.leafHash(0))
                        && checkpoint
                                .rootHash()
                                .equals(HexFormat.of().formatHex(record.rootHash()));
        if (!matches) {
            findings.report(null, "the entries do not match the checkpoint's root hash");
        }
        for (int index = 0; index < record.size(); index++) {
            try {
                replay(LogEntry.parse(index, record.entry(index)));
            } catch (IllegalArgumentException | ArithmeticException e) {
                findings.report(index, String.valueOf(e.getMessage()));
            }
            progress.accept(index + 1);
        }
        byte[] key = coordinatorKeys.get(checkpoint.keyId());
        boolean signed = key != null && checkpoint.isSignedBy(key);
        if (!signed) {
            findings.report(null, "no coordinator key in the record signed the checkpoint");
        }
        return matches && signed;
    }

    public LedgerReplay ledger() {
        return ledger;
    }

    private void replay(LogEntry entry) {
        String type = entry.type();
        require(
                type.equals("start") == (entry.index() == 0),
                "a record has one start entry, at index 0");
        if (type.equals("proposal") && entry.flag("secret")) {
            require(
                    inInitialState && entry.text("kind").equals("policy"),
                    "only proposals from before the record have secret ballots");
        } else {
            inInitialState &= List.of("start", "coordinator_key", "result").contains(type);
        }
        switch (type) {
            case "start" -> {
                entry.texts("members").forEach(name -> members.setVoting(name, true));
                actions.start(entry);
            }
            case "coordinator_key" ->
                    coordinatorKeys.putIfAbsent(
                            entry.text("key_id"),
                            Base64.getUrlDecoder().decode(entry.text("public_key")));
            case "member_joined", "member_left" -> {
                members.setVoting(entry.target(), type.equals("member_joined"));
                actions.apply(entry);
            }
            case "device_added" -> members.addDevice(entry);
            case "device_removed" -> members.removeDevice(entry);
            case "replacement_requested" -> members.requestReplacement(entry);
            case "replacement_cancelled" -> {
                members.cancelReplacement(entry);
                actions.apply(entry);
            }
            case "replacement_completed" -> members.completeReplacement(entry);
            // Its statement holds the key's hash, and is not published.
            case "api_key_recovered" -> {}
            case "proposal" ->
                    votes.open(entry, record.leafHash(entry.index()), actions.settings());
            case "ballot" -> votes.cast(entry);
            case "result" ->
                    votes.close(entry)
                            .ifPresent(proposal -> actions.onAdopted(proposal, entry.index()));
            case "action" -> actions.apply(entry);
            case "posting" -> ledger.post(entry);
            default -> findings.increment(Count.UNKNOWN_ENTRIES);
        }
    }
}
