package coop.sahkar.verifier;

import static coop.sahkar.verifier.LogEntry.require;

import coop.sahkar.governance.record.MerkleFrontier;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.verifier.Findings.Count;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Replays the record page by page, without I/O. An invalid entry is reported and the replay
 * continues, so later problems may be consequences of the first.
 *
 * <p>{@link IncrementalVerifier} saves the fields of this class, and of the objects in them, as
 * JSON. That is why they are not final, and do not refer to each other.
 */
public final class RecordVerifier {
    /** The start entry has no feature level, but these events imply level 18. */
    private static final Set<String> MEMBER_RIGHTS_EVENTS =
            Set.of("raise_level", "create_invitation", "sign_up", "approval_required");

    private MerkleFrontier frontier = MerkleFrontier.EMPTY;
    private Findings findings = new Findings();
    private MemberReplay members = new MemberReplay();
    private VoteReplay votes = new VoteReplay();
    private ActionReplay actions = new ActionReplay();
    private LedgerReplay ledger = new LedgerReplay();
    private Map<String, byte[]> coordinatorKeys = new TreeMap<>();

    /** Whether all entries so far could describe the state from which the record started. */
    private boolean inInitialState = true;

    /** Whether the pool is known to have reached feature level 18. */
    private boolean hasMemberRights;

    /** An entry's leaf hash in hex, and the entry unless it is malformed. */
    private record Parsed(String hash, @Nullable LogEntry entry) {}

    RecordVerifier() {}

    /** The number of replayed entries. */
    int size() {
        return frontier.size();
    }

    /**
     * Replays the next entries, and returns their leaf hashes. Hashing, parsing and signatures run
     * on all cores first.
     *
     * @param earlier returns an entry of an earlier page, which an adopted proposal overturns
     */
    List<byte[]> append(List<String> page, IntFunction<String> earlier) {
        int first = size();
        IntFunction<LogEntry> lookup =
                index ->
                        LogEntry.parse(
                                index,
                                index < first ? earlier.apply(index) : page.get(index - first));
        List<Parsed> parsed =
                IntStream.range(0, page.size())
                        .parallel()
                        .mapToObj(offset -> prepare(first + offset, page.get(offset)))
                        .toList();
        for (Parsed next : parsed) {
            int index = size();
            String hash = next.hash();
            if (index == 0) {
                members.setPoolId(hash);
            }
            try {
                // Parsing a malformed entry again throws its problem.
                replay(next.entry() == null ? lookup.apply(index) : next.entry(), hash, lookup);
            } catch (IllegalArgumentException | ArithmeticException e) {
                findings.report(index, String.valueOf(e.getMessage()));
            }
            frontier = frontier.append(HexFormat.of().parseHex(hash));
        }
        members.endPage();
        return parsed.stream().map(next -> HexFormat.of().parseHex(next.hash())).toList();
    }

    private Parsed prepare(int index, String line) {
        String hash =
                HexFormat.of().formatHex(Merkle.leafHash(line.getBytes(StandardCharsets.UTF_8)));
        try {
            LogEntry entry = LogEntry.parse(index, line);
            var _ = entry.has("signature") && members.isSigned(entry);
            return new Parsed(hash, entry);
        } catch (IllegalArgumentException _) {
            return new Parsed(hash, null);
        }
    }

    /** Whether the replayed entries are exactly those of a checkpoint. */
    boolean matches(Checkpoint checkpoint) {
        return checkpoint.size() == size()
                && checkpoint.poolId().equals(members.poolId())
                && checkpoint.rootHash().equals(HexFormat.of().formatHex(frontier.rootHash()));
    }

    /**
     * Checks the checkpoint, and adds everything that was found to a report. The replay can
     * continue afterwards.
     *
     * @return whether a coordinator signed exactly these entries, valid or not
     */
    boolean conclude(Checkpoint checkpoint, Findings report) {
        boolean matches = matches(checkpoint);
        if (!matches) {
            report.report(null, "the entries do not match the checkpoint's root hash");
        }
        report.addAll(findings);
        actions.conclude(report);
        byte[] key = coordinatorKeys.get(checkpoint.keyId());
        boolean signed = key != null && checkpoint.isSignedBy(key);
        if (!signed) {
            report.report(null, "no coordinator key in the record signed the checkpoint");
        }
        return matches && signed;
    }

    public LedgerReplay ledger() {
        return ledger;
    }

    /**
     * Compares the recorded policy with the live one, unless it changed while it was read.
     *
     * @param live read before the checkpoint of the replayed entries
     * @param sizeBefore the record's size before {@code live} was read
     */
    public void comparePolicy(Map<String, String> live, int sizeBefore, Findings report) {
        if (actions.policy().lastChangeEntry() < sizeBefore) {
            actions.policy().compare(live, report);
        } else {
            report.add(Count.CHANGING_SETTINGS, live.size());
        }
    }

    private void checkPosition(LogEntry entry) {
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
        hasMemberRights |= MEMBER_RIGHTS_EVENTS.contains(entry.event());
    }

    private void replay(LogEntry entry, String hash, IntFunction<LogEntry> earlier) {
        actions.onEntry(entry, findings);
        checkPosition(entry);
        String type = entry.type();
        switch (type) {
            case "start" -> {
                entry.texts("members")
                        .forEach(name -> members.setVoting(name, true, entry.number("at")));
                actions.start(entry);
            }
            case "coordinator_key" ->
                    coordinatorKeys.putIfAbsent(
                            entry.text("key_id"),
                            Base64.getUrlDecoder().decode(entry.text("public_key")));
            case "member_joined", "member_left" -> {
                members.setVoting(entry.target(), type.equals("member_joined"), entry.number("at"));
                actions.apply(entry, findings);
            }
            case "device_added" -> members.addDevice(entry);
            case "device_removed" -> members.removeDevice(entry);
            case "replacement_requested" -> members.requestReplacement(entry);
            case "replacement_cancelled" -> {
                members.cancelReplacement(entry);
                actions.apply(entry, findings);
            }
            case "approval_required" -> members.requireApproval(entry);
            case "replacement_approved" -> {
                actions.apply(entry, findings);
                members.approveReplacement(entry, actions.adoptedProposalEntry(entry));
            }
            case "replacement_completed" -> members.completeReplacement(entry, hasMemberRights);
            // Its statement holds the key's hash, and is not published.
            case "api_key_recovered" -> {}
            case "proposal" -> votes.open(entry, hash, members, actions.policy());
            case "ballot" -> votes.cast(entry, members, findings);
            case "result" ->
                    votes.close(entry, findings)
                            .ifPresent(
                                    adopted -> actions.onAdopted(adopted, entry, members, earlier));
            case "action" -> {
                if (PolicyReplay.setsSafeDefaults(entry, earlier)) {
                    actions.policy().change(entry);
                } else {
                    actions.apply(entry, findings);
                }
                if (hasMemberRights) {
                    actions.expectMembersToInvite(entry);
                }
            }
            case "posting" -> ledger.post(entry, findings);
            default -> findings.increment(Count.UNKNOWN_ENTRIES);
        }
    }
}
