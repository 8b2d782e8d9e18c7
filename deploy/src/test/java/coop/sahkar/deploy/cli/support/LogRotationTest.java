package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogRotationTest {
    @Test
    void oldLogsAreNumberedAndTheOldestIsDroppedInAFolderOfAnyName(@TempDir Path scratch)
            throws IOException {
        Path folder = Files.createDirectory(scratch.resolve("100% (mine) %i"));
        Logging.NumberedFiles policy = new Logging.NumberedFiles(folder, "worker");
        for (int i = 1; i <= 20; i++) {
            Files.writeString(Path.of(policy.getActiveFileName()), "log " + i);
            policy.rollover();
        }

        assertThat(folder.resolve("worker.1.log")).hasContent("log 20");
        assertThat(folder.resolve("worker.2.log")).hasContent("log 19");
        assertThat(folder.toFile().list())
                .hasSize(Logging.MAX_OLD_FILES)
                .doesNotContain("worker.log");
    }
}
