package coop.sahkar.deploy.server.coordinator;

import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchException;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.BackupFiles;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@SystemStage
class DamageAdviceTest {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aLostLogOrIdentityNeverStartsAnEmptyPool(boolean logIsLost, @TempDir Path data)
            throws IOException {
        Path folder = data.resolve("coordinator");
        CoordinatorOptions options = CoordinatorOptions.single("attic", folder);
        try (Coordinator coordinator = Coordinator.start(options, TIME)) {
            coordinator.announce("127.0.0.1:7311");
            await().until(() -> LastKnownMembership.read(folder).isPresent());
        }
        if (logIsLost) {
            FileTrees.delete(folder.resolve("log"));
        } else {
            Files.write(folder.resolve("identity"), new byte[64]);
        }

        Exception failure = catchException(() -> Coordinator.start(options, TIME).close());
        assertThat(DamageAdvice.explain(failure, folder, data.resolve("backups")))
                .contains("is damaged", "sahkar coordinator restore FILE --id attic");
    }

    @Test
    void namesTheNewestBackupAndThePeers(@TempDir Path data) throws IOException {
        Path folder = data.resolve("coordinator");
        Path backups = Files.createDirectory(data.resolve("backups"));
        CoordinatorOptions options = CoordinatorOptions.single("attic", folder);
        Coordinator.start(options, TIME).close();
        UUID group = Identity.read(folder).orElseThrow().groupId();
        Files.delete(folder.resolve("log/" + group + "/current/raft-meta"));
        Exception failure = catchException(() -> Coordinator.start(options, TIME).close());
        assertThat(DamageAdvice.explain(failure, folder, backups)).contains("No backup was found");

        Files.createFile(backups.resolve(BackupFiles.name(Instant.EPOCH)));
        Path newest = Files.createFile(backups.resolve(BackupFiles.name(Instant.ofEpochSecond(1))));
        assertThat(DamageAdvice.explain(failure, folder, backups))
                .contains(
                        "sahkar coordinator restore %s --id attic --data %s"
                                .formatted(newest, data))
                .doesNotContain("other coordinators");

        new Identity("cellar", group, true).write(folder); // The stored member is now a peer.
        assertThat(DamageAdvice.explain(failure, folder, backups))
                .contains("other coordinators (attic)", "sahkar coordinator remove cellar");
        assertThat(DamageAdvice.explain(new IOException("in use"), folder, backups))
                .isEqualTo("in use");
    }
}
