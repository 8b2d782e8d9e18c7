package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.reply.MemberReplies.Standing;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.v1.ProposalMessage;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Casts ballots with this machine's signing key. */
public final class SignedBallots {
    private SignedBallots() {}

    /**
     * Signs and casts a ballot; returns false if this machine is not one of the member's devices.
     */
    public static boolean cast(OperatorOptions member, ProposalMessage proposal, boolean inFavour) {
        Optional<DeviceKey> key = DeviceKey.load(member.pool().nodeFolder(DeviceKey.FILE));
        if (key.isEmpty() || proposal.getRecordEntry().isEmpty()) {
            return false;
        }
        PoolHttp pool = member.http();
        Standing standing = Standings.fetch(pool).standing();
        if (!key.get().signsFor(standing)) {
            return false;
        }
        key.get().submit(pool, standing.next(ballot(proposal, inFavour)));
        return true;
    }

    /** A ballot signs the record's entry, so that entry must be what the member is shown. */
    static Statement.Ballot ballot(ProposalMessage proposal, boolean inFavour) {
        JsonMapper mapper = new JsonMapper();
        JsonNode entry = mapper.readTree(proposal.getRecordEntry());
        ObjectNode changes = mapper.createObjectNode();
        proposal.getChangesList()
                .forEach(change -> changes.put(change.getName(), change.getValue()));
        List<String> recorded =
                Stream.of("id", "kind", "subject", "reason")
                        .map(field -> entry.path(field).asString(""))
                        .toList();
        if (!recorded.equals(
                        List.of(
                                proposal.getId(),
                                proposal.getKind(),
                                proposal.getSubject(),
                                proposal.getWhy()))
                || !changes.equals(entry.path("changes"))) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The proposal that the coordinator shows differs from its entry in the record, so nothing was signed; run 'sahkar record verify'.");
        }
        return new Statement.Ballot(
                proposal.getId(),
                HexFormat.of()
                        .formatHex(
                                Merkle.leafHash(
                                        proposal.getRecordEntry()
                                                .getBytes(StandardCharsets.UTF_8))),
                inFavour);
    }
}
