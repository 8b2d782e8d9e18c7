package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.v1.Manifest;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class AliasPolicyTest {
    private final FakeLog log = new FakeLog();
    private final AccountService accounts = new AccountService(log, new Random(1), () -> 1);

    private void publish(String name, boolean encoder) {
        Manifest.Builder manifest = Fixtures.manifest(name, 1).toBuilder();
        manifest.getMemoryBuilder().addKvBytesPerPosition(0).addStateBytes(0).setEncoder(encoder);
        assertThat(
                        log.propose(
                                new Command.PublishModel(
                                        ManifestReader.read(manifest.build().toByteArray()),
                                        List.of("http://h/f"),
                                        0,
                                        1)))
                .isEmpty();
    }

    private void setAlias(String models) {
        var _ =
                accounts.changePolicy(
                        Caller.host(),
                        List.of(new Command.Setting("aliases.search", models)),
                        List.of());
    }

    @Test
    void anAliasListsAtMostOneEmbeddingModel() {
        log.raiseFeatureLevel();
        publish("chat", false);
        publish("small", true);
        publish("large", true);

        setAlias("chat,small");

        assertThatThrownBy(() -> setAlias("large, chat, SMALL"))
                .hasMessageContaining("The embeddings of large and small are not comparable");
        assertThat(accounts.policy().all()).containsEntry("aliases.search", "chat,small");
    }
}
