package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/**
 * {@code sahkar record} and a worker process, in a pool whose operator restores an older backup.
 */
@SystemStage
class RecordIT {
    private static final String DONOR = "donor";
    private static final String ALARM = "public record has shrunk";
    @TempDir private Path scratch = Path.of("");

    @Test
    void aRestoredBackupIsDetectedUntilItIsAccepted() throws Exception {
        try (TestPool pool = TestPool.start(scratch)) {
            pool.awaitFeatures();
            String key = pool.createKey("asha");
            String backup = scratch.resolve("old.backup").toString();
            pool.run("coordinator", "backup", backup);
            int firstLost = size(pool, key);
            for (int i = 0; i < 6; i++) {
                pool.run("policy", "set", "about.name=name" + i);
            }
            assertListsPages(pool, key, firstLost);
            assertThat(pool.run("record", "verify", "--key", key))
                    .contains(
                            "is valid", firstLost + "  entries unchanged", " 6  entries downloaded")
                    .containsPattern("[1-9]\\d+  live settings that match");
            Node worker = pool.startWorker(DONOR);
            await("the worker's checkpoint")
                    .until(() -> Files.exists(scratch.resolve("donor/worker/record-checkpoint")));

            pool.coordinator().kill();
            Files.move(
                    scratch.resolve(Pool.COORDINATOR).resolve("coordinator"),
                    scratch.resolve("lost"));
            var restored = pool.asDonor(Pool.COORDINATOR, "coordinator", "restore", backup);
            Pool.succeeded(restored);
            assertThat(restored.err()).contains("since the backup of 20", "sahkar keys revoke");
            pool.startCoordinator();

            worker.awaitOutput(ALARM);
            assertThat(pool.fails("record", "verify", "--key", key))
                    .contains(
                            "has shrunk",
                            "entry " + firstLost + ": it has changed",
                            "restored a backup");
            assertThat(pool.fails("record", "verify", "--json", "--key", key))
                    .contains("\"entry\" : " + firstLost);
            worker.kill();
            assertThat(doctor(pool)).contains(ALARM, "sahkar record accept", "is valid again");
            pool.startWorker(DONOR);

            pool.publish(Distribution.bundledModel(), 1);
            assertThat(
                            pool.client(key)
                                    .complete(Questions.brief(pool.model(), "What is a worker?"))
                                    .text())
                    .isNotEmpty();
            await("the alarm after a restart").until(() -> page(pool).contains(ALARM));

            assertThat(Pool.succeeded(pool.asDonor(DONOR, "record", "accept"))).contains("cleared");
            assertThat(doctor(pool)).doesNotContain(ALARM);
            await("the page to clear").until(() -> !page(pool).contains(ALARM));
            assertThat(pool.run("record", "accept")).contains("Accepted");
            assertThat(pool.run("record", "verify", "--full", "--key", key))
                    .contains("is valid")
                    .doesNotContain("downloaded in this run");
        }
    }

    private static void assertListsPages(TestPool pool, String key, int first) {
        assertThat(pool.run("record", "--limit", "1", "--key", key))
                .hasLineCount(1)
                .contains("set about.name=name5");
        assertThat(
                        pool.run(
                                "record",
                                "--json",
                                "--limit",
                                "1",
                                "--before",
                                Integer.toString(first + 1),
                                "--key",
                                key))
                .contains("\"index\" : " + first, "\"start\" : " + first, "set about.name=name0");
        assertThat(pool.fails("record", "--limit", "0")).contains("--limit takes 1 to 1000");
    }

    private static int size(TestPool pool, String key) {
        return new JsonMapper()
                .readTree(pool.run("record", "verify", "--json", "--key", key))
                .at("/checkpoint/size")
                .asInt();
    }

    private static String doctor(TestPool pool) {
        return pool.asDonor(DONOR, "doctor", "--no-speed-report", "-c", pool.address()).out();
    }

    private static String page(TestPool pool) throws IOException {
        String url = pool.asDonor(DONOR, "limits").err().replaceFirst("(?s).*page: (\\S+).*", "$1");
        try (InputStream in = URI.create(url + "status").toURL().openStream()) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
