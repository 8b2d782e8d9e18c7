package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.RecordFixtures;
import coop.sahkar.coordinator.cluster.ClusterMonitor;
import coop.sahkar.coordinator.log.CommandCodec;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.SealRecord;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.ProvenEntry;
import coop.sahkar.governance.record.RecordReader;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.testing.SystemStage;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Rules with a sealed record, and emergency actions at the limits of the state. */
class RecordGrowthTest {
    private static final List<String> MEMBERS = List.of("asha", "bela", "chen");

    private final FakeLog log = new FakeLog();
    private final Map<Segment, SegmentFile> files = new HashMap<>();

    @Test
    void membersOverturnASealedAction() throws IOException {
        found(FeatureLevel.SUPPORTED);
        int revocation = record().size();
        accept(new Command.RevokeKey("key-chen", 5));
        seal();
        Proposal proposal = overturn(revocation);
        ProvenEntry proven =
                new RecordReader(record(), segment -> Optional.ofNullable(files.get(segment)))
                        .prove(revocation);
        ProvenEntry forged =
                new ProvenEntry(
                        revocation,
                        proven.text().replace("chen", "bela"),
                        proven.size(),
                        proven.path());

        assertThat(refusal(new OpenProposal(proposal, Optional.empty()))).contains("sealed");
        assertThat(refusal(new OpenProposal(proposal, Optional.of(forged))))
                .contains("does not match");
        OpenProposal open = new OpenProposal(proposal, Optional.of(proven));
        byte[] logged = CommandCodec.write(new LoggedCommand(new CommandId(1, 1), open));
        assertThat(CommandCodec.read(ByteBuffer.wrap(logged)).command()).isEqualTo(open);
        int filed = record().size();
        accept(open);
        String hash = record().leafHash(filed);
        seal();
        assertThat(record().leafHash(filed)).isEqualTo(hash);
        accept(new Command.CastVote("p1", "asha", true, 7));
        accept(new Command.CastVote("p1", "bela", true, 7));
        accept(new Command.CloseProposal("p1", 8));

        assertThat(log.state().accounts().findKey("key-chen")).get().matches(ApiKey::isActive);
        seal();
        assertThat(record().sealed().retained()).containsOnlyKeys(filed);
    }

    @Test
    void aSealAppliesOnceAndOnlyFromItsLevel() {
        found(FeatureLevel.SPLIT_POINTS);
        log.setState(RecordFixtures.withRecordOf(log.state(), RecordRules.SEGMENT_BYTES));
        assertThat(RecordRules.dueSeal(log.state())).isEmpty();
        assertThat(log.propose(new SealRecord(0, 1))).isPresent();

        upgrade();
        SealRecord due = RecordRules.dueSeal(log.state()).orElseThrow();
        assertThat(log.propose(new SealRecord(0, record().size() + 1))).isPresent();
        accept(due);

        assertThat(log.propose(due)).isPresent();
        assertThat(RecordRules.dueSeal(log.state())).isEmpty();
    }

    @Test
    @SystemStage
    void anUpgradeLiftsTheLimitOfAFullRecord() {
        found(FeatureLevel.SPLIT_POINTS);
        CoordinatorRecord former = new CoordinatorRecord("c0", "", FeatureLevel.SPLIT_POINTS, "");
        accept(new Command.AnnounceCoordinator(former));
        log.setState(RecordFixtures.withRecordOf(log.state(), RecordRules.MAX_BYTES));
        assertThat(refusal(new Command.RevokeKey("key-chen", 5))).contains("256 MiB");
        assertThat(refusal(new Command.ForgetCoordinator("c0"))).contains("256 MiB");

        announce(FeatureLevel.SUPPORTED);
        accept(ClusterMonitor.forget(log.state(), former, Set.of("c1")).orElseThrow());
        accept(new Command.RaiseLevel(FeatureLevel.MEMBER_RIGHTS));
        accept(ClusterMonitor.forget(log.state(), former, Set.of("c1")).orElseThrow());
        accept(new Command.RevokeKey("key-chen", 5));
        Work work = new Work(1, 1);
        accept(
                new Command.PostUsage(
                        new UsageBatch(
                                "c1",
                                1,
                                1,
                                1,
                                new TreeMap<>(Map.of("asha", work)),
                                new TreeMap<>(Map.of("w1", work)),
                                Work.NONE,
                                ActivityHistory.EMPTY,
                                new TreeMap<>())));

        assertThat(log.state().cluster().coordinators()).containsOnlyKeys("c1");
        assertThat(RecordRules.isDue(log.state(), Duration.ofDays(1).toMillis())).isTrue();
        byte[] root = record().rootHash();
        while (RecordRules.dueSeal(log.state()).isPresent()) {
            accept(RecordRules.dueSeal(log.state()).orElseThrow());
        }
        assertThat(record().rootHash()).isEqualTo(root);
        assertThat(SnapshotCodec.write(log.state()).length)
                .isLessThan(2 * RecordRules.SEGMENT_BYTES);
    }

    @ParameterizedTest
    @ValueSource(ints = {FeatureLevel.SPLIT_POINTS, FeatureLevel.MEMBER_RIGHTS})
    void fullListsRefuseNoEmergencyActionFromLevel18(int level) {
        found(level);
        accept(new Command.RegisterWorker(Fixtures.worker("w1", 1, 1)));
        accept(enrol("w1", -1));
        SortedMap<Long, Long> revoked = new TreeMap<>();
        LongStream.range(0, MembershipRules.MAX_REVOKED).forEach(n -> revoked.put(n, 1_000L));
        SortedMap<String, Exclusion> excluded = new TreeMap<>();
        for (int i = 0; i < ExclusionRules.MAX_EXCLUDED; i++) {
            excluded.put("gone" + i, new Exclusion("gone" + i, "wrong results", i));
        }
        Membership members = log.state().members();
        log.setState(
                StateChange.withMembers(
                        log.state(),
                        new Membership(members.tokens(), members.nodes(), revoked, excluded)));
        for (int i = 0; i < Transition.MAX_TICKET_KEYS; i++) {
            accept(ticketKey("k" + i));
        }
        boolean upgraded = level == FeatureLevel.MEMBER_RIGHTS;

        for (Command command :
                List.of(
                        new Command.ExcludeWorker(new Exclusion("w1", "wrong results", 9_999)),
                        new Command.RevokeNode(coop.sahkar.proto.tls.Role.WORKER, "w1", 1, 1_000),
                        ticketKey("new"))) {
            assertThat(log.propose(command).isEmpty()).as(command.toString()).isEqualTo(upgraded);
        }
        assertThat(log.propose(enrol("w2", -2)).isPresent()).isEqualTo(upgraded);
        assertThat(log.state().members().excluded()).hasSize(ExclusionRules.MAX_EXCLUDED);
        assertThat(log.state().members().excluded().containsKey("gone0")).isEqualTo(!upgraded);
        assertThat(log.state().ticketKeys()).hasSize(Transition.MAX_TICKET_KEYS).containsKey("k0");
    }

    private static Command ticketKey(String id) {
        return new Command.AddTicketKey(new TicketKeyRecord(id, new Encoded(new byte[] {1})));
    }

    private static Command enrol(String id, long number) {
        return new Command.EnrolNode(
                new NodeRecord(
                        coop.sahkar.proto.tls.Role.WORKER,
                        id,
                        number,
                        new Encoded(new byte[] {1}),
                        1,
                        "",
                        0),
                "");
    }

    private Proposal overturn(int entry) {
        return new Proposal(
                "p1",
                "asha",
                "it was a mistake",
                List.of(),
                6,
                log.state().assembly().rules(),
                new TreeMap<>(),
                Optional.empty(),
                new Motion(Motion.Kind.OVERTURN, Integer.toString(entry)),
                Optional.empty());
    }

    /** Seals every entry, and continues from a snapshot. */
    private void seal() throws IOException {
        SegmentFile file = SegmentFile.of(record(), record().size());
        files.put(file.segment(), file);
        accept(new SealRecord(record().sealedSize(), record().size()));
        PoolState read =
                SnapshotCodec.read(new ByteArrayInputStream(SnapshotCodec.write(log.state())));
        assertThat(read).isEqualTo(log.state());
        log.setState(read);
    }

    private void found(int level) {
        announce(level);
        accept(new Command.RaiseLevel(level));
        for (String name : MEMBERS) {
            accept(
                    new Command.PutAccount(
                            new Account(name, name, Role.MEMBER, AccessPolicy.MEMBER, 1)));
            String hash = "%064x".formatted(name.hashCode());
            accept(new Command.AddKey(new ApiKey("key-" + name, hash, name, "", 1, 0)));
        }
    }

    private void upgrade() {
        announce(FeatureLevel.SUPPORTED);
        accept(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
    }

    private void announce(int level) {
        accept(new Command.AnnounceCoordinator(new CoordinatorRecord("c1", "c1:1", level, "k0")));
    }

    private MerkleLog record() {
        return log.state().governance().record();
    }

    private String refusal(Command command) {
        return log.propose(command).orElseThrow().message();
    }

    private void accept(Command command) {
        assertThat(log.propose(command)).as(command.toString()).isEmpty();
    }
}
