package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.PoolSnapshot;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class TransitionTest {
    private static final ModelManifest TINY = Fixtures.model("tiny", 6);
    private static final List<String> SOURCES = List.of("http://host/tiny.gguf");

    private PoolState state = PoolState.EMPTY;
    private long lastId;

    @Test
    void publishingComputesLayerSizes() {
        accept(new PublishModel(TINY, SOURCES, 3, 11));
        ModelRecord model = Objects.requireNonNull(state.models().get(TINY.id()));
        assertThat(model.footprint().blockBytes().toList())
                .hasSize(6)
                .containsOnly(Fixtures.BLOCK_BYTES);
        assertThat(model.footprint().tied()).isTrue();
        assertThat(model.footprint().decodeBytes(new Span(0, 6)))
                .isEqualTo(6 * Fixtures.BLOCK_BYTES + 64 * 32 * 4);
        assertThat(model.publishedAtMillis()).isEqualTo(11);
    }

    @Test
    void aSnapshotWithoutAccountsAllowsAnonymousAccess() throws IOException {
        accept(new PublishModel(TINY, SOURCES, 3, 11));
        PoolSnapshot old =
                PoolSnapshot.parseFrom(SnapshotCodec.write(state)).toBuilder()
                        .clearAccess()
                        .clearDayUsage()
                        .build();
        assertThat(SnapshotCodec.read(new ByteArrayInputStream(old.toByteArray())))
                .isEqualTo(state);
        assertThat(state.accounts().access().anonymous()).isTrue();
    }

    @Test
    void keysPerAccountAreLimitedAndRevokedKeysAreEvicted() {
        accept(new PutAccount(new Account("acct-1", "asha", Role.MEMBER, AccessPolicy.MEMBER, 1)));
        for (int i = 0; i < AccountRules.MAX_KEYS_PER_ACCOUNT; i++) {
            accept(new AddKey(key(i)));
        }
        refuse(new AddKey(key(99)), Reason.FULL, "revoke one first");
        accept(new RevokeKey("key-3", 50));
        accept(new RevokeKey("key-3", 60));
        assertThat(state.accounts().findKey("key-3").orElseThrow().revokedAtMillis()).isEqualTo(50);
        accept(new AddKey(key(99)));
        assertThat(state.accounts().findKey("key-3")).isEmpty();
        refuse(new AddKey(key(99)), Reason.INVALID, "such a key");
        refuse(new RevokeKey("key-3", 70), Reason.NOT_FOUND, "no such key");
        Account namesake = new Account("acct-2", "asha", Role.MEMBER, AccessPolicy.MEMBER, 1);
        refuse(new PutAccount(namesake), Reason.INVALID, "called asha already");
        Account commons = new Account("acct-2", "commons", Role.MEMBER, AccessPolicy.MEMBER, 1);
        refuse(new PutAccount(commons), Reason.INVALID, "not commons");
        Account unknownTier = new Account("acct-2", "bela", Role.MEMBER, "gold", 1);
        refuse(new PutAccount(unknownTier), Reason.NOT_FOUND, "no tier 'gold'");
    }

    private static ApiKey key(int number) {
        return new ApiKey("key-" + number, "%064x".formatted(number), "acct-1", "", number, 0);
    }

    @Test
    void aSecondPublicationChangesSourcesOnly() {
        accept(new PublishModel(TINY, SOURCES, 3, 11));
        accept(new PublishModel(TINY, List.of("sahkar://a:1"), 2, 99));
        ModelRecord model = Objects.requireNonNull(state.models().get(TINY.id()));
        assertThat(model.sources()).containsExactly("sahkar://a:1");
        assertThat(model.minStages()).isEqualTo(2);
        assertThat(model.publishedAtMillis()).isEqualTo(11);
    }

    @Test
    void withdrawalRespectsTheNoticePeriod() {
        accept(new PublishModel(TINY, SOURCES, 3, 11));
        long promised = 1_000L * state.policy().withdrawalNoticeSeconds();
        assertThat(refuse(new ScheduleWithdrawal(TINY.id(), 50, 49 + promised)).message())
                .contains("7 days of notice");
        assertThat(refuse(new ScheduleWithdrawal("other", 50, 0)).message()).contains("no model");
        accept(new ScheduleWithdrawal(TINY.id(), 50, 50 + promised));
        accept(new PublishModel(TINY, SOURCES, 2, 99));
        ModelRecord model = Objects.requireNonNull(state.models().get(TINY.id()));
        assertThat(model.isWithdrawn(49 + promised)).isFalse();
        assertThat(model.isWithdrawn(50 + promised)).isTrue();
        accept(new ScheduleWithdrawal(TINY.id(), 60, 0));
        assertThat(
                        Objects.requireNonNull(state.models().get(TINY.id()))
                                .isWithdrawn(Long.MAX_VALUE))
                .isFalse();
    }

    @Test
    void anExcludedWorkerEarnsForTheCommonsUntilItIsReadmitted() {
        Exclusion exclusion = new Exclusion("w1", "it computes wrongly", 7);
        assertThat(refuse(new ExcludeWorker(exclusion)).message()).contains("no worker");
        accept(new RegisterWorker(Fixtures.worker("w1", 1 << 20, 1)));
        String own = state.accountOf("w1");
        assertThat(refuse(new ExcludeWorker(new Exclusion("w1", "\u001b[2J", 7))).message())
                .contains("say in a line of at most 500 characters why");
        assertThat(refuse(new ReadmitWorker("w1")).message()).contains("no worker called w1");

        accept(new ExcludeWorker(exclusion));
        assertThat(state.members().excluded()).containsEntry("w1", exclusion);
        assertThat(state.accountOf("w1")).isEqualTo(AccountName.COMMONS).isNotEqualTo(own);
        accept(new ForgetWorker("w1"));
        accept(new RegisterWorker(Fixtures.worker("w1", 1 << 20, 1)));
        assertThat(state.accountOf("w1"))
                .as("still excluded after it was forgotten")
                .isEqualTo(AccountName.COMMONS);

        accept(new ReadmitWorker("w1"));
        assertThat(state.members().excluded()).isEmpty();
        assertThat(state.accountOf("w1")).isEqualTo(own);
    }

    @Test
    void recentEarningsOfAnExcludedWorkerAreWithheldFromTheRequiredFeatureLevel() {
        accept(new RegisterWorker(Fixtures.worker("w1", 1 << 20, 1)));
        String own = state.accountOf("w1");
        Exclusion exclusion = new Exclusion("w1", "it computes wrongly", 7);
        accept(new PostUsage(usage(1)));
        accept(new ExcludeWorker(exclusion));
        accept(new ReadmitWorker("w1"));
        long before = state.ledger().account(own).balanceMicros();
        assertThat(before).isPositive();

        accept(
                new AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.WITHHOLDING, "k1")));
        accept(new RaiseLevel(FeatureLevel.WITHHOLDING));
        accept(new PostUsage(usage(2)));
        accept(new ExcludeWorker(exclusion));
        assertThat(state.ledger().account(own).balanceMicros()).isEqualTo(before);
        accept(new ReadmitWorker("w1"));
        assertThat(state.ledger().account(own).balanceMicros()).isEqualTo(2 * before);
    }

    private static UsageBatch usage(long sequence) {
        Work work = new Work(0, 10);
        return new UsageBatch(
                "c1",
                1,
                sequence,
                1_000,
                new TreeMap<>(Map.of("alice", work)),
                new TreeMap<>(Map.of("w1", work)),
                Work.NONE,
                ActivityHistory.EMPTY,
                new TreeMap<>());
    }

    @Test
    void acceptsPredictionLayersOnceAllCoordinatorsSupportThem() {
        Manifest predicting = Fixtures.manifest("tiny", 6).toBuilder().setBlockCount(5).build();
        ModelManifest model = ManifestReader.read(predicting.toByteArray());
        PublishModel publish = new PublishModel(model, SOURCES, 0, 1);
        refuse(publish, Reason.INVALID, "give them this release first");

        accept(
                new AnnounceCoordinator(
                        new CoordinatorRecord("c1", "", FeatureLevel.SUPPORTED, "")));
        accept(new RaiseLevel(FeatureLevel.WIDER_MANIFESTS));
        accept(publish);

        assertThat(Footprints.of(model))
                .usingRecursiveComparison()
                .isEqualTo(Footprints.of(Fixtures.model("tiny", 5)));
    }

    @Test
    void acceptsShardsAtIrregularSplitPointsOnceAllCoordinatorsSupportThem() {
        Manifest irregular =
                Fixtures.manifest("tiny", 6).toBuilder()
                        .setGrain(6)
                        .addAllSplitPoints(List.of(0, 1, 4))
                        .build();
        ModelManifest model = ManifestReader.read(irregular.toByteArray());
        accept(new PublishModel(model, SOURCES, 0, 1));
        accept(new RegisterWorker(Fixtures.worker("w1", 1000, 1)));
        AdoptPlacement middle =
                new AdoptPlacement(
                        placement(1, 0, "w1", new AssignedShard(model.id(), new Span(1, 4), 64)));
        refuse(middle, Reason.INVALID, "is no shard");

        accept(
                new AnnounceCoordinator(
                        new CoordinatorRecord("c1", "", FeatureLevel.SUPPORTED, "")));
        accept(new RaiseLevel(FeatureLevel.SPLIT_POINTS));
        accept(middle);
    }

    @Test
    void refusesInvalidManifests() {
        refuseManifest(m -> m.setName("no spaces"), "the name must be");
        refuseManifest(m -> m.clearDigest(), "the digest must be");
        refuseManifest(m -> m.setBlockCount(7), "block 6 has no tensor");
        refuseManifest(m -> m.setBlockCount(5), "beyond the last");
        refuseManifest(m -> m.setBlockCount(0), "block_count is 0");
        refuseManifest(m -> m.setGrain(0), "grain is 0");
        refuseManifest(m -> m.setFileBytes(2000), "lies outside the file");
        refuseManifest(m -> m.setKvBytesPerPositionPerBlock(-1), "kv_bytes_per_position");
        refuseManifest(m -> m.removeTensors(0), "token_embd.weight is missing");
        refuseManifest(m -> m.addTensors(m.getTensors(1)), "stands in it twice");
        refuseManifest(
                m -> m.getTensorsBuilder(1).getDataBuilder().setBytes(16),
                "claims 16 bytes, its shape and type give 16384");
        refuseManifest(
                m -> m.getTensorsBuilder(1).setShape(0, 1L << 40).setShape(1, 1L << 40),
                "impossible");
        refuseManifest(m -> m.getTensorsBuilder(1).getDataBuilder().clearSha256(), "no SHA-256");
        refuseManifest(m -> m.getTensorsBuilder(2).getDataBuilder().setOffset(1024), "overlap");
    }

    @Test
    void refusesInvalidSources() {
        for (String source : List.of("", "file:///etc/passwd", "http://", "x".repeat(5000))) {
            Refusal refusal = refuse(new PublishModel(TINY, List.of(source), 0, 1));
            assertThat(refusal.reason()).isEqualTo(Reason.INVALID);
            assertThat(refusal.message()).contains("is not an http, https or sahkar address");
        }
        assertThat(refuse(new PublishModel(TINY, List.of(), 0, 1)).message()).contains("1 to 64");
    }

    @Test
    void adoptsOnlyPlansMadeFromTheCurrentOne() {
        accept(new PublishModel(TINY, SOURCES, 0, 1));
        accept(new RegisterWorker(Fixtures.worker("w1", 1000, 1)));
        AssignedShard all = new AssignedShard(TINY.id(), new Span(0, 6), 64);
        accept(new AdoptPlacement(placement(1, 0, "w1", all)));
        assertThat(refuse(new AdoptPlacement(placement(1, 0, "w1", all))).reason())
                .isEqualTo(Reason.STALE);
        assertThat(refuse(new AdoptPlacement(placement(2, 1, "w9", all))).message())
                .contains("worker w9 is not known");
        AssignedShard beyond = new AssignedShard(TINY.id(), new Span(0, 7), 64);
        assertThat(refuse(new AdoptPlacement(placement(2, 1, "w1", beyond))).reason())
                .isEqualTo(Reason.INVALID);
        assertThat(state.placement().generation()).isEqualTo(1);
    }

    @Test
    void adoptsNoSpanShorterThanTheGrain() {
        Manifest wire = Fixtures.manifest("turns", 14).toBuilder().setGrain(6).build();
        ModelManifest turns = ManifestReader.read(wire.toByteArray());
        accept(new PublishModel(turns, SOURCES, 0, 1));
        accept(new RegisterWorker(Fixtures.worker("w1", 1000, 1)));
        AssignedShard rest = new AssignedShard(turns.id(), new Span(12, 14), 64);
        assertThat(refuse(new AdoptPlacement(placement(1, 0, "w1", rest))).message())
                .contains("[12, 14)", "no shard of a model of 14 blocks cut by 6");
        accept(
                new AdoptPlacement(
                        placement(1, 0, "w1", new AssignedShard(turns.id(), new Span(6, 14), 64))));
    }

    @Test
    void forgetsOnlyWorkersWithoutShards() {
        accept(new PublishModel(TINY, SOURCES, 0, 1));
        accept(new RegisterWorker(Fixtures.worker("w1", 1000, 1)));
        AssignedShard all = new AssignedShard(TINY.id(), new Span(0, 6), 64);
        accept(new AdoptPlacement(placement(1, 0, "w1", all)));
        assertThat(refuse(new ForgetWorker("w1")).reason()).isEqualTo(Reason.STALE);
        accept(new AdoptPlacement(new Placement(2, 1, new TreeMap<>())));
        accept(new ForgetWorker("w1"));
        assertThat(state.workers()).isEmpty();
        assertThat(refuse(new ForgetWorker("w1")).reason()).isEqualTo(Reason.NOT_FOUND);
    }

    @Test
    void appliesACommandOnceHoweverOftenItIsSent() {
        accept(new PublishModel(TINY, SOURCES, 0, 1));
        LoggedCommand withdraw =
                new LoggedCommand(new CommandId(5, 5), new WithdrawModel(TINY.id()));
        Outcome first = Transition.apply(state, withdraw);
        Outcome again = Transition.apply(first.state(), withdraw);
        assertThat(first.refusal()).isNull();
        assertThat(again.refusal()).isNull();
        assertThat(again.state()).isSameAs(first.state());
    }

    @Test
    void remembersABoundedNumberOfCommands() {
        for (int i = 0; i < Transition.MAX_RECENT + 50; i++) {
            accept(new RegisterWorker(Fixtures.worker("w1", i, 1)));
        }
        assertThat(state.recent()).hasSize(Transition.MAX_RECENT);
    }

    private void refuseManifest(Consumer<Manifest.Builder> mutation, String expected) {
        Manifest.Builder manifest = Fixtures.manifest("tiny", 6).toBuilder();
        mutation.accept(manifest);
        ModelManifest read = ManifestReader.read(manifest.build().toByteArray());
        Refusal refusal = refuse(new PublishModel(read, SOURCES, 0, 1));
        assertThat(refusal.message()).contains(expected);
        assertThat(refusal.reason()).isEqualTo(Reason.INVALID);
    }

    private static Placement placement(
            long generation, long parent, String worker, AssignedShard s) {
        return new Placement(generation, parent, new TreeMap<>(Map.of(worker, List.of(s))));
    }

    private void accept(Command command) {
        Outcome outcome = apply(command);
        assertThat(outcome.refusal()).isNull();
        state = outcome.state();
    }

    private void refuse(Command command, Reason reason, String expected) {
        Refusal refusal = refuse(command);
        assertThat(refusal.reason()).isEqualTo(reason);
        assertThat(refusal.message()).contains(expected);
    }

    private Refusal refuse(Command command) {
        return Objects.requireNonNull(apply(command).refusal());
    }

    private Outcome apply(Command command) {
        return Transition.apply(state, new LoggedCommand(new CommandId(0, ++lastId), command));
    }
}
