package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PublishModel.Naming;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A name refers to one model, and moves only when its successor is served. */
class PublicationRulesTest {
    private static final ModelManifest FIRST = version(1);
    private static final ModelManifest SECOND = version(2);
    private static final ModelManifest THIRD = version(3);

    private PoolState state = PoolState.EMPTY;

    private static ModelManifest version(int number) {
        byte[] digest = new byte[32];
        Arrays.fill(digest, (byte) (0xa0 + number));
        return ManifestReader.read(
                Fixtures.manifest("Tiny", 2).toBuilder()
                        .setDigest(ByteString.copyFrom(digest))
                        .build()
                        .toByteArray());
    }

    private String apply(Command command) {
        RuleResult result = Transition.dispatch(state, command, 0);
        state = result.state();
        return result.refusal() == null ? "" : result.refusal().message();
    }

    private String publish(ModelManifest model, Naming naming) {
        return apply(new PublishModel(model, List.of("sahkar://h:1"), 0, 1_000, naming));
    }

    private List<String> named(String text) {
        return state.modelsNamed(text).stream().map(ModelRecord::id).toList();
    }

    private ModelRecord record(ModelManifest model) {
        return state.modelsNamed(model.id()).getFirst();
    }

    @Test
    void aTakenNameIsRefusedButTheSameModelIsNot() {
        assertThat(publish(FIRST, Naming.UNIQUE)).isEmpty();
        assertThat(publish(SECOND, Naming.UNIQUE)).contains("--replace");
        assertThat(publish(FIRST, Naming.UNIQUE)).isEmpty();
        assertThat(record(FIRST).pinned()).isFalse();
    }

    private void upgrade() {
        apply(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "", FeatureLevel.MODEL_DEFAULTS, "")));
        apply(new Command.RaiseLevel(FeatureLevel.MODEL_DEFAULTS));
    }

    @Test
    void onlyAModelPublishedAfterTheUpgradeUsesItsFilesDefaults() {
        publish(FIRST, Naming.UNIQUE);
        upgrade();
        publish(FIRST, Naming.UNIQUE);
        assertThat(record(FIRST).defaults()).isEmpty();

        apply(new Command.ChangeDefaults(FIRST.id(), "reasoning_budget=9"));
        publish(SECOND, Naming.REPLACE);
        apply(new CompletePublication(SECOND.id(), 2_000));
        assertThat(record(SECOND).defaults()).isEqualTo("file=on reasoning_budget=9");
    }

    @Test
    void turningTheFilesDefaultsOffSurvivesRepublishingAndReplacing() {
        upgrade();
        publish(FIRST, Naming.UNIQUE);
        apply(new Command.ChangeDefaults(FIRST.id(), "file=off"));
        publish(FIRST, Naming.UNIQUE);
        publish(SECOND, Naming.REPLACE);
        apply(new CompletePublication(SECOND.id(), 2_000));

        assertThat(record(SECOND).defaults()).isEqualTo("file=off");
    }

    @Test
    void theNameThePinAndTheContextMoveWhenTheSuccessorIsServed() {
        publish(FIRST, Naming.SHARED);
        apply(new SetContextLength(FIRST.id(), 300));
        assertThat(record(FIRST).pinned()).as("a model of an upgraded pool").isTrue();
        publish(SECOND, Naming.REPLACE);
        assertThat(named("Tiny")).containsExactly(FIRST.id());

        apply(new CompletePublication(SECOND.id(), 2_000));
        assertThat(named("Tiny")).containsExactly(SECOND.id());
        assertThat(record(SECOND).pinned()).isTrue();
        assertThat(record(SECOND).contextTokens()).isEqualTo(300);
        assertThat(record(FIRST).pinned()).isFalse();
        assertThat(record(FIRST).withdrawnAtMillis())
                .isEqualTo(2_000 + 1_000L * state.policy().withdrawalNoticeSeconds());

        assertThat(publish(FIRST, Naming.UNIQUE)).contains("--replace");
        publish(FIRST, Naming.REPLACE);
        apply(new CompletePublication(FIRST.id(), 3_000));
        assertThat(named("Tiny")).containsExactly(FIRST.id());
        assertThat(record(FIRST).withdrawnAtMillis()).isZero();
    }

    @Test
    void aLaterReplacementSupersedesOneThatIsNotServedYet() {
        publish(FIRST, Naming.UNIQUE);
        publish(SECOND, Naming.REPLACE);
        publish(THIRD, Naming.REPLACE);
        assertThat(apply(new CompletePublication(SECOND.id(), 2_000))).isNotEmpty();
        apply(new CompletePublication(THIRD.id(), 2_000));
        assertThat(named("Tiny")).containsExactly(THIRD.id());
    }

    @Test
    void replacingSettlesANameThatAnOlderReleaseLetTwoModelsShare() {
        publish(FIRST, Naming.SHARED);
        publish(SECOND, Naming.SHARED);
        assertThat(named("Tiny")).hasSize(2);
        publish(SECOND, Naming.REPLACE);
        apply(new CompletePublication(SECOND.id(), 2_000));
        assertThat(named("Tiny")).containsExactly(SECOND.id());
    }

    @Test
    void everyPrintedFormOfAnIdIsAccepted() {
        publish(FIRST, Naming.UNIQUE);
        publish(SECOND, Naming.REPLACE);
        assertThat(
                        List.of(
                                "tiny",
                                " Tiny:latest",
                                "Tiny@a1a1a1a1a1a1",
                                "tiny@A1A1A1A1\u2026",
                                "Tiny@a1a1a1a1a1...",
                                "a1a1a1a1a1a1",
                                "sha256:" + FIRST.digest()))
                .allSatisfy(text -> assertThat(named(text)).as(text).containsExactly(FIRST.id()));
        assertThat(named("Tiny@a2a2a2a2")).containsExactly(SECOND.id());
        assertThat(List.of("Tiny@a1", "a1a1", "Tin", "", "...", "Other@a1a1a1a1a1"))
                .allSatisfy(text -> assertThat(named(text)).as(text).isEmpty());
    }

    @Test
    void aReplacementIsLoadedWithTheContextThatItInheritsOrIsRefused() {
        publish(FIRST, Naming.UNIQUE);
        apply(new SetContextLength(FIRST.id(), 300));
        ModelManifest shorter =
                ManifestReader.read(
                        Fixtures.manifest("Tiny", 2).toBuilder()
                                .setContextLength(200)
                                .build()
                                .toByteArray());
        assertThat(Inheritance.check(state, record(FIRST), shorter).orElseThrow())
                .contains("'sahkar models context Tiny 200'");
        assertThat(Inheritance.check(state, record(FIRST), SECOND)).isEmpty();
        publish(SECOND, Naming.REPLACE);
        assertThat(state.contextLength(record(SECOND))).isEqualTo(300);
    }
}
