package coop.sahkar.coordinator.control.assignment;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.PlannedPrefetches;
import coop.sahkar.coordinator.liveness.ProvisionalModels;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class AssignmentBuilderTest {
    private static final ModelManifest LARGE = Fixtures.model("large", 6);
    private static final ModelManifest SMALL = Fixtures.model("small", 2);
    private static final Span HEAD = new Span(0, 3);
    private static final Span TAIL = new Span(3, 6);

    private PoolState state = PoolState.EMPTY;
    private final SortedMap<String, WorkerPresence> presence = new TreeMap<>();

    @Test
    void leavingWorkerIsNotKeptForAnIncompleteModel() {
        Assignment all =
                Assignment.newBuilder()
                        .setGeneration(7)
                        .addShards(AssignedShard.newBuilder().setModelId("whole"))
                        .addShards(AssignedShard.newBuilder().setModelId("broken"))
                        .build();
        Assignment kept = AssignmentBuilder.forLeavingWorker(all, "whole"::equals);
        assertThat(kept.getGeneration()).isEqualTo(7);
        assertThat(kept.getShardsList())
                .extracting(AssignedShard::getModelId)
                .containsExactly("whole");
    }

    @Test
    void onlyTheLeaderSendsPrefetchesButEveryCoordinatorRelaysThem() {
        place();
        online("far", Reach.RELAYED, serving(SMALL, new Span(1, 2)));
        SortedMap<String, List<HeldShard>> planned =
                new TreeMap<>(Map.of("tail", List.of(new HeldShard(SMALL.id(), new Span(0, 2)))));
        AssignmentBuilder leader =
                assignments().prefetching(new PlannedPrefetches.Snapshot(planned, true, List.of()));
        assertThat(leader.of("tail", _ -> false).getShardsList())
                .isEqualTo(assignments().of("tail", _ -> false).getShardsList());
        assertThat(leader.of("tail", _ -> false).getPrefetches().getShards(0).getSourcesList())
                .containsExactly("http://h/small", "sahkar://relay/far");
        assertThat(leader.of("head", _ -> false).hasPrefetches()).as("an empty list").isTrue();

        AssignmentBuilder follower =
                assignments()
                        .prefetching(new PlannedPrefetches.Snapshot(planned, false, List.of()));
        assertThat(follower.of("tail", _ -> false).hasPrefetches()).isFalse();
        assertThat(follower.hasRelayedSource("tail", "far")).isTrue();
        assertThat(follower.needsModel("tail", SMALL.id())).isTrue();
        assertThat(follower.needsModel("head", SMALL.id())).isFalse();
    }

    @Test
    void anAnnouncedModelIsPrefetchedByIdleWorkersUntilItExpires() {
        place();
        ModelRecord model =
                new ModelRecord(Fixtures.model("new", 6), List.of("http://h/new"), 0, 0);
        ProvisionalModels announced = new ProvisionalModels();
        announced.put(
                new ProvisionalModels.Entry(
                        model,
                        new TreeMap<>(Map.of("head", List.of(HEAD), "tail", List.of(TAIL))),
                        List.of("head", "tail")),
                0);
        SortedMap<String, List<HeldShard>> planned =
                new TreeMap<>(Map.of("tail", List.of(new HeldShard(SMALL.id(), new Span(0, 2)))));
        AssignmentBuilder leader =
                assignments()
                        .prefetching(
                                new PlannedPrefetches.Snapshot(
                                        planned,
                                        true,
                                        announced.prune(
                                                state, ProvisionalModels.TIMEOUT_MILLIS - 1)));

        assertThat(leader.of("head", _ -> false).getPrefetches().getShards(0).getSourcesList())
                .containsExactly("http://h/new");
        assertThat(leader.of("tail", _ -> false).getPrefetches().getShardsList())
                .extracting(AssignedShard::getModelId)
                .containsExactly(SMALL.id());
        assertThat(announced.prune(state, ProvisionalModels.TIMEOUT_MILLIS)).isEmpty();
    }

    @Test
    void headGetsTheDraftModelAndItsSources() {
        place();
        assertThat(assigned("head").hasDraft()).isFalse();
        apply(new SetDraftModel(LARGE.id(), SMALL.id()));
        online("head", Reach.DIRECT, serving(LARGE, HEAD));
        online("near", Reach.DIRECT, serving(SMALL, new Span(0, 1)));
        online("far", Reach.RELAYED, serving(SMALL, new Span(1, 2)));
        online("tail", Reach.DIRECT, serving(LARGE, TAIL));

        assertThat(assigned("head").getSourcesList()).containsExactly("http://h/large");
        assertThat(assigned("head").getDraft().getModelId()).isEqualTo(SMALL.id());
        assertThat(assigned("head").getDraft().getSourcesList())
                .containsExactly("http://h/small", "sahkar://near.test:4000", "sahkar://relay/far");
        assertThat(assigned("tail").hasDraft()).isFalse();
        assertThat(assignments().hasRelayedSource("head", "far")).isTrue();
        assertThat(assignments().hasRelayedSource("tail", "far")).isFalse();

        apply(new SetDraftModel(LARGE.id(), ""));
        assertThat(assigned("head").hasDraft()).isFalse();
    }

    @Test
    void loadedDraftModelIgnoresPeerSourceChanges() {
        place();
        apply(new SetDraftModel(LARGE.id(), SMALL.id()));
        online("near", Reach.DIRECT, serving(SMALL, new Span(0, 2)));
        online("head", Reach.DIRECT, serving(LARGE, HEAD).setDraftModel("another@1"));
        assertThat(assigned("head").getDraft().getSourcesCount()).isEqualTo(2);

        online("head", Reach.DIRECT, serving(LARGE, HEAD).setDraftModel(SMALL.id()));
        AssignedShard before = assigned("head");
        assertThat(before.getDraft().getSourcesList()).containsExactly("http://h/small");
        presence.remove("near");
        assertThat(assigned("head")).isEqualTo(before);
    }

    @Test
    void workerIsToldWhichShardsAreLastCopies() {
        place();
        apply(new PublishModel(LARGE, List.of("sahkar://desk:9000"), 0, 1));
        onlineWithDisk(
                "head", new HeldShard(LARGE.id(), HEAD), new HeldShard(SMALL.id(), new Span(0, 2)));
        onlineWithDisk(
                "tail", new HeldShard(LARGE.id(), new Span(2, 6)), new HeldShard("gone@1", HEAD));
        assertThat(lastCopies("head"))
                .as("the small model has an HTTP source")
                .containsExactly(HEAD);
        assertThat(lastCopies("tail")).containsExactly(new Span(2, 6));

        onlineWithDisk("near", new HeldShard(LARGE.id(), new Span(0, 2)));
        assertThat(lastCopies("head")).as("two other workers have its layers").isEmpty();
        presence.remove("tail");
        assertThat(lastCopies("head")).containsExactly(HEAD);

        onlineWithDisk(
                "head", new HeldShard(LARGE.id(), HEAD), new HeldShard(LARGE.id(), new Span(1, 6)));
        assertThat(lastCopies("head")).as("twice on one disk").hasSize(2);
    }

    @Test
    void aMemberKeepsItsLastCopyWhateverGuestsClaim() {
        place();
        apply(new PublishModel(LARGE, List.of("sahkar://desk:9000"), 0, 1));
        state = PoolStateFixture.withGuests(state, List.of("far"));
        onlineWithDisk("head", new HeldShard(LARGE.id(), HEAD));
        onlineWithDisk("far", new HeldShard(LARGE.id(), HEAD), new HeldShard(LARGE.id(), TAIL));

        assertThat(lastCopies("head")).containsExactly(HEAD);
        assertThat(lastCopies("far")).containsExactly(TAIL);
    }

    private List<Span> lastCopies(String worker) {
        return assignments().of(worker, _ -> false).getLastCopiesList().stream()
                .map(copy -> Wire.fromWire(copy.getSpan()))
                .toList();
    }

    private void onlineWithDisk(String worker, HeldShard... onDisk) {
        presence.put(
                worker,
                WorkerPresenceFixture.of(
                        worker,
                        State.CONNECTED,
                        1,
                        List.of(),
                        1,
                        Map.of(),
                        Reach.DIRECT,
                        "",
                        List.of(onDisk),
                        0));
    }

    private void place() {
        apply(new PublishModel(LARGE, List.of("http://h/large"), 0, 1));
        apply(new PublishModel(SMALL, List.of("http://h/small"), 0, 1));
        for (String worker : List.of("head", "tail", "near", "far")) {
            apply(new RegisterWorker(Fixtures.worker(worker, 1 << 20, 1)));
        }
        SortedMap<String, List<coop.sahkar.coordinator.state.AssignedShard>> all = new TreeMap<>();
        all.put("head", List.of(shard(HEAD)));
        all.put("tail", List.of(shard(TAIL)));
        apply(new AdoptPlacement(new Placement(1, 0, all)));
    }

    private static coop.sahkar.coordinator.state.AssignedShard shard(Span span) {
        return new coop.sahkar.coordinator.state.AssignedShard(LARGE.id(), span, 64);
    }

    private static ShardReport.Builder serving(ModelManifest model, Span span) {
        return ShardReport.newBuilder()
                .setModelId(model.id())
                .setSpan(Wire.toWire(span))
                .setState(ShardState.SHARD_STATE_SERVING);
    }

    private void online(String worker, Reach reach, ShardReport.Builder report) {
        List<ShardStatus> shards =
                WorkerAdapter.shards(WorkerReport.newBuilder().addShards(report).build());
        presence.put(
                worker,
                WorkerPresenceFixture.of(
                        worker,
                        State.CONNECTED,
                        1,
                        shards,
                        1,
                        Map.of(),
                        reach,
                        reach == Reach.RELAYED ? "relay/" + worker : "",
                        List.of(),
                        0));
    }

    private AssignmentBuilder assignments() {
        return new AssignmentBuilder(state, presence);
    }

    private AssignedShard assigned(String worker) {
        return assignments().of(worker, _ -> false).getShards(0);
    }

    private void apply(Command command) {
        CommandId id = new CommandId(1, state.recent().size());
        Outcome outcome = Transition.apply(state, new LoggedCommand(id, command));
        assertThat(outcome.refusal()).isNull();
        state = outcome.state();
    }
}
