package coop.sahkar.deploy.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A coordinator that stands still while it joins. With the log it has all that the others will say:
 * they are quiet, so it is taken in only because they go on writing until it is.
 */
@SystemStage
class NewcomerIT {
    private static final String LOCAL = "127.0.0.1";

    /** Longer than the others wait for a sign of it before they begin anew. */
    private static final Duration STILL = Duration.ofSeconds(3);

    private static final PathMatcher LOG =
            FileSystems.getDefault().getPathMatcher("glob:**/current/log_inprogress_0");

    @TempDir private Path folder = Path.of("");

    @Test
    void oneThatStandsStillWhenItHasTheLogIsTakenIn() throws Exception {
        try (ClusterPool pool = ClusterPool.start(Distribution.launcher());
                NodeProcess newcomer =
                        NodeProcess.coordinator(
                                Distribution.launcher(),
                                "c2",
                                LOCAL + ":" + FreePort.pick(LOCAL),
                                LOCAL + ":0",
                                pool.gateways().getFirst(),
                                folder,
                                null)) {
            newcomer.start();
            await("its log").pollInterval(Duration.ofMillis(2)).until(this::hasLog);
            newcomer.signal("STOP");
            Thread.sleep(STILL);
            newcomer.signal("CONT");
            await("two members")
                    .until(() -> {
                        assertThat(newcomer.isAlive()).as(newcomer::outputTail).isTrue();
                        return pool.group("c1").map(GroupReply::getMembersCount).orElse(0) == 2;
                    });
        }
    }

    private boolean hasLog() {
        try (Stream<Path> files = Files.walk(folder)) {
            return files.anyMatch(LOG::matches);
        } catch (IOException | UncheckedIOException _) {
            return false; // files come and go
        }
    }
}
