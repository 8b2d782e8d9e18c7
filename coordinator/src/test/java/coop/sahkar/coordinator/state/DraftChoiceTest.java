package coop.sahkar.coordinator.state;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.control.assignment.AssignmentBuilder;
import coop.sahkar.coordinator.liveness.DistantHeads;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The pool's choice of draft models, and the heads that get them. */
class DraftChoiceTest {
    private static final ModelManifest LARGE = manifest("large", 20_000, 100_000);
    private static final ModelManifest SIBLING = manifest("sibling", 1_500, 100_000);
    private static final ModelManifest FOREIGN = manifest("foreign", 400, 50_000);

    private final LatencyTable latencies = new LatencyTable();
    private PoolState state = PoolState.EMPTY;
    private long lastId;

    @BeforeEach
    void publishTheLargeModel() {
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        apply(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
        publish(LARGE, Naming.UNIQUE);
    }

    @Test
    void aSiblingComesBeforeAnotherFamilyAndUnsuitableSizesNever() {
        publish(manifest("toy", 5, 100_000), Naming.UNIQUE);
        publish(manifest("too-large", 4_000, 100_000), Naming.UNIQUE);
        assertThat(chosen()).isEmpty();

        publish(FOREIGN, Naming.UNIQUE);
        assertThat(chosen()).contains(FOREIGN.id());

        publish(SIBLING, Naming.UNIQUE);
        assertThat(chosen()).contains(SIBLING.id());
    }

    @Test
    void anOperatorOverridesTheChoiceWithAnyVocabulary() {
        publish(FOREIGN, Naming.UNIQUE);
        publish(SIBLING, Naming.UNIQUE);

        apply(new SetDraftModel(LARGE.id(), FOREIGN.id()));
        assertThat(chosen()).contains(FOREIGN.id());
        apply(new SetDraftModel(LARGE.id(), DraftChoice.NONE));
        assertThat(chosen()).isEmpty();
        apply(new SetDraftModel(LARGE.id(), ""));
        assertThat(chosen()).contains(SIBLING.id());
    }

    @ParameterizedTest
    @CsvSource({
        "qwen3moe, 151936, 140000, 0.1, Qwen3-0.6B",
        "qwen35, 248320, 17000, 1, Qwen3.5-0.8B",
        "llama, 128256, 42000, 1, Llama-3.2-1B-Instruct",
        "gpt-oss, 201088, 63000, 0.05, SmolLM2-360M-Instruct",
        "granitemoe, 49155, 1420, 0.3, SmolLM2-135M-Instruct",
        "llama, 49152, 386, 1,"
    })
    void theTableHasASiblingOrAGeneralModel(
            String architecture,
            int vocabulary,
            long megabytes,
            double activeShare,
            @Nullable String expected) {
        var target =
                new DraftChoice.Traits(
                        architecture, vocabulary, megabytes * 1_000_000, activeShare);

        assertThat(DraftChoice.toAdd(state, target).map(DraftChoice.BuiltIn::name))
                .isEqualTo(Optional.ofNullable(expected));
    }

    @Test
    void aDraftModelIsAddedAndLoadedOnlyForDistantWorkers() {
        split(300);
        assertThat(heads().missingDraftModels()).isEmpty();
        split(30_000);
        assertThat(heads().missingDraftModels())
                .containsExactly("hf.co/HuggingFaceTB/SmolLM2-360M-Instruct-GGUF:Q8_0");

        publish(FOREIGN, Naming.DRAFT_ONLY);
        assertThat(heads().missingDraftModels()).isEmpty();
        assertThat(assignedDraft(Capability.DRAFT_TRANSLATION)).isEqualTo(FOREIGN.id());
        assertThat(assignedDraft()).as("a head of 0.4.0").isEmpty();
        split(300);
        assertThat(assignedDraft(Capability.DRAFT_TRANSLATION)).isEmpty();
    }

    @Test
    void anAddedModelIsNotServedUntilSomebodyPublishesIt() {
        publish(FOREIGN, Naming.DRAFT_ONLY);
        assertThat(record(FOREIGN).isDraftOnly()).isTrue();
        assertThat(record(FOREIGN).phase().isIncomplete()).isFalse();
        assertThat(state.expiresAtMillis(record(FOREIGN)))
                .isBetween(1L, record(FOREIGN).publishedAtMillis());

        publish(FOREIGN, Naming.UNIQUE);
        assertThat(record(FOREIGN).isDraftOnly()).isFalse();
    }

    @Test
    void aPoolOfMembersAddsADraftModelThatOnlyAVoteCanServe() {
        for (String name : List.of("asha", "bela", "chen")) {
            apply(
                    new Command.PutAccount(
                            new Account(name, name, Role.MEMBER, AccessPolicy.MEMBER, 1)));
            apply(
                    new Command.AddKey(
                            new ApiKey(name, Sha256.hexOf(name.getBytes(UTF_8)), name, "", 1, 0)));
        }
        apply(
                new Command.ChangePolicy(
                        List.of(new Command.Setting("votes.members_decide", "on")), List.of()));
        split(30_000);
        assertThat(heads().missingDraftModels()).hasSize(1);
        assertThat(refusal(publication(manifest("other", 9_000, 100_000), Naming.DRAFT_ONLY)))
                .contains("none of those needs this draft model");

        publish(FOREIGN, Naming.DRAFT_ONLY);

        assertThat(chosen()).contains(FOREIGN.id());
        assertThat(refusal(publication(FOREIGN, Naming.UNIQUE))).contains("vote propose");
        assertThat(refusal(new Command.SetPinned(FOREIGN.id(), true))).contains("only drafts");
        apply(new Command.UseModel(FOREIGN.id(), 5, ModelUsage.NO_KEEP_ALIVE, true));
        assertThat(record(FOREIGN).isDraftOnly()).isTrue();
    }

    @Test
    void aWithdrawnAddedModelIsNotAddedAgain() {
        split(30_000);
        publish(FOREIGN, Naming.DRAFT_ONLY);

        apply(new Command.ScheduleWithdrawal(FOREIGN.id(), 0, Long.MAX_VALUE));
        assertThat(heads().missingDraftModels()).as("during the notice").isEmpty();
        apply(new Command.WithdrawModel(FOREIGN.id()));

        assertThat(heads().missingDraftModels()).isEmpty();
    }

    private void split(int oneWayMicros) {
        SortedMap<String, List<AssignedShard>> shards = new TreeMap<>();
        shards.put("head", List.of(new AssignedShard(LARGE.id(), new Span(0, 2), 512)));
        shards.put("tail", List.of(new AssignedShard(LARGE.id(), new Span(2, 4), 512)));
        shards.keySet()
                .forEach(id -> apply(new Command.RegisterWorker(Fixtures.worker(id, 1L << 40, 1))));
        long parent = state.placement().generation();
        apply(new Command.AdoptPlacement(new Placement(parent + 1, parent, shards)));
        latencies.remove("head");
        latencies.onReport(
                "head", new TreeMap<>(Map.of("tail", oneWayMicros)), Map.of(), _ -> false, 0);
    }

    private DistantHeads heads() {
        return new DistantHeads(state, latencies, 0);
    }

    private String assignedDraft(Capability... capabilities) {
        LeaseTable leases = new LeaseTable(0);
        leases.attached("head", WorkerTraits.of(capabilities), 0);
        return new AssignmentBuilder(state, new Liveness(() -> state, leases, () -> 0).snapshot())
                .measuring(heads())
                .of("head", _ -> false)
                .getShards(0)
                .getDraft()
                .getModelId();
    }

    private static ModelManifest manifest(String name, long megabytes, int vocabulary) {
        return ManifestReader.read(
                Fixtures.manifest(name, 4, megabytes * 1_000).toBuilder()
                        .setVocabulary(vocabulary)
                        .build()
                        .toByteArray());
    }

    private void publish(ModelManifest model, Naming naming) {
        apply(publication(model, naming));
    }

    private static Command publication(ModelManifest model, Naming naming) {
        return new PublishModel(model, List.of("http://host/f"), 0, 1_800_000_000_000L, naming);
    }

    private String refusal(Command command) {
        return Objects.requireNonNull(outcome(command).refusal()).message();
    }

    private Outcome outcome(Command command) {
        return Transition.apply(state, new LoggedCommand(new CommandId(0, ++lastId), command));
    }

    private ModelRecord record(ModelManifest model) {
        return Objects.requireNonNull(state.models().get(model.id()));
    }

    private Optional<String> chosen() {
        return DraftChoice.of(state, record(LARGE)).map(ModelRecord::id);
    }

    private void apply(Command command) {
        Outcome outcome = outcome(command);
        assertThat(outcome.refusal()).isNull();
        state = outcome.state();
    }
}
