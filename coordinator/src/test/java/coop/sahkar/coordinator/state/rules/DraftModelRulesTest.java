package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.proto.v1.PoolSnapshot;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class DraftModelRulesTest {
    private static final List<String> SOURCES = List.of("http://host/f");
    private static final ModelManifest LARGE = manifest("large", 6, 1_000);
    private static final ModelManifest SMALL = manifest("small", 2, 1_000);
    private static final ModelManifest TINY = manifest("tiny", 1, 1_000);

    private PoolState state = PoolState.EMPTY;
    private long lastId;

    @BeforeEach
    void publish() {
        List.of(LARGE, SMALL, TINY).forEach(this::publish);
    }

    @Test
    void aDraftModelCanBeSetReplacedAndCleared() {
        accept(new SetDraftModel(LARGE.id(), SMALL.id()));
        assertThat(draftOf(LARGE)).isEqualTo(SMALL.id());
        assertThat(draftOf(SMALL)).isEmpty();
        accept(new SetDraftModel(LARGE.id(), TINY.id()));
        assertThat(draftOf(LARGE)).isEqualTo(TINY.id());
        accept(new SetDraftModel(LARGE.id(), ""));
        assertThat(draftOf(LARGE)).isEmpty();
    }

    @Test
    void theDraftModelSurvivesOtherChangesToTheModel() {
        accept(new SetDraftModel(LARGE.id(), SMALL.id()));
        accept(new PublishModel(LARGE, List.of("http://elsewhere/f"), 2, 99));
        accept(new ScheduleWithdrawal(LARGE.id(), 0, Long.MAX_VALUE));
        assertThat(draftOf(LARGE)).isEqualTo(SMALL.id());
    }

    @Test
    void aWithdrawnModelStopsBeingADraftModel() {
        accept(new SetDraftModel(LARGE.id(), SMALL.id()));
        accept(new SetDraftModel(SMALL.id(), TINY.id()));
        accept(new WithdrawModel(SMALL.id()));
        assertThat(draftOf(LARGE)).isEmpty();
        publish(SMALL);
        assertThat(draftOf(LARGE)).as("published again").isEmpty();
        accept(new SetDraftModel(LARGE.id(), SMALL.id()));
        accept(new WithdrawModel(TINY.id()));
        assertThat(draftOf(LARGE)).isEqualTo(SMALL.id());
    }

    @Test
    void refusesUnsuitableDraftModelsWithARemedy() {
        refuse(LARGE.id(), "other", Reason.NOT_FOUND, "no model other is published");
        refuse("other", SMALL.id(), Reason.NOT_FOUND, "no model other is published");
        refuse("other", "", Reason.NOT_FOUND, "no model other is published");
        refuse(LARGE.id(), LARGE.id(), Reason.INVALID, "cannot be its own draft model");
        refuse(SMALL.id(), LARGE.id(), Reason.INVALID, "must be the smaller one");
        ModelManifest twin = manifest("twin", 6, 1_000);
        publish(twin);
        refuse(LARGE.id(), twin.id(), Reason.INVALID, "must be the smaller one");
    }

    @Test
    void vocabulariesMayDifferByTheirPaddingOnly() {
        ModelManifest padded = manifest("padded", 2, 980);
        ModelManifest smallerVocabulary = manifest("stranger", 2, 979);
        ModelManifest largerVocabulary = manifest("richer", 2, 1_021);
        List.of(padded, smallerVocabulary, largerVocabulary).forEach(this::publish);
        accept(new SetDraftModel(LARGE.id(), padded.id()));
        refuse(
                LARGE.id(),
                smallerVocabulary.id(),
                Reason.INVALID,
                "a small model of the same family");
        refuse(
                LARGE.id(),
                largerVocabulary.id(),
                Reason.INVALID,
                "has 1021 tokens and large has 1000");
        assertThat(draftOf(LARGE)).isEqualTo(padded.id());
    }

    @Test
    void snapshotsKeepTheDraftModelAndOlderSnapshotsHaveNone() throws IOException {
        PoolState before = state;
        accept(new SetDraftModel(LARGE.id(), SMALL.id()));
        byte[] snapshot = SnapshotCodec.write(state);
        assertThat(SnapshotCodec.read(new ByteArrayInputStream(snapshot))).isEqualTo(state);
        PoolSnapshot.Builder older = PoolSnapshot.parseFrom(snapshot).toBuilder();
        older.getModelsBuilderList().forEach(model -> model.clearDraftModel());
        PoolState read = SnapshotCodec.read(new ByteArrayInputStream(older.build().toByteArray()));
        assertThat(read.models()).isEqualTo(before.models());
    }

    private static ModelManifest manifest(String name, int blocks, int vocabulary) {
        return ManifestReader.read(
                Fixtures.manifest(name, blocks).toBuilder()
                        .setVocabulary(vocabulary)
                        .build()
                        .toByteArray());
    }

    private void publish(ModelManifest model) {
        accept(new PublishModel(model, SOURCES, 0, 1));
    }

    private String draftOf(ModelManifest model) {
        return Objects.requireNonNull(state.models().get(model.id())).draftModelId();
    }

    private void accept(Command command) {
        Outcome outcome = apply(command);
        assertThat(outcome.refusal()).isNull();
        state = outcome.state();
    }

    private void refuse(String model, String draft, Reason reason, String message) {
        Refusal refusal = Objects.requireNonNull(apply(new SetDraftModel(model, draft)).refusal());
        assertThat(refusal.reason()).isEqualTo(reason);
        assertThat(refusal.message()).contains(message);
    }

    private Outcome apply(Command command) {
        return Transition.apply(state, new LoggedCommand(new CommandId(0, ++lastId), command));
    }
}
