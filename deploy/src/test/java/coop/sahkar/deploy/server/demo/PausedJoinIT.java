package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.lab.faults.ClusterPool;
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
 * Pauses a joining coordinator right after it has received the log. The pool is idle, so the join
 * succeeds only because the other coordinators keep appending entries until it does.
 */
@SystemStage
class PausedJoinIT {
    private static final String LOCAL = "127.0.0.1";

    /** Longer than the other coordinators wait for a response before they retry. */
    private static final Duration PAUSE = Duration.ofSeconds(3);

    private static final PathMatcher LOG =
            FileSystems.getDefault().getPathMatcher("glob:**/current/log_inprogress_0");

    @TempDir private Path folder = Path.of("");

    @Test
    void aCoordinatorThatPausesAfterReceivingTheLogStillJoins() throws Exception {
        try (ClusterPool pool = ClusterPool.start(Distribution.launcher());
                NodeProcess joining =
                        NodeProcess.coordinator(
                                Distribution.launcher(),
                                "c2",
                                LOCAL + ":" + FreePort.pick(LOCAL),
                                LOCAL + ":0",
                                pool.gateways().getFirst(),
                                folder,
                                null)) {
            joining.start();
            await("its log").pollInterval(Duration.ofMillis(2)).until(this::hasLog);
            joining.signal("STOP");
            Thread.sleep(PAUSE);
            joining.signal("CONT");
            await("two members")
                    .until(() -> {
                        assertThat(joining.isAlive()).as(joining::outputTail).isTrue();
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
