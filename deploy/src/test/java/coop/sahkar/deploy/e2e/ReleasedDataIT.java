package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.deploy.cli.Inside;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What users of a released version have on disk opens whole; see released/README.md. */
class ReleasedDataIT {
    private static final Path RELEASED = Path.of("src/test/resources/released/1").toAbsolutePath();
    private static final String MODEL =
            "sahkar-tiny-q8_0@3d0e22ecd6807f25e9aabeef57e15150b02503cf833b510440d665b4f2340e8e";
    private static final String SHARD = "worker/shards/" + MODEL + "/blocks-0-6.gguf";
    private static final String ASHAS_KEY =
            "sk-sahkar-fd8c23e3ccd9118bd2180b3de08e7a544f46eb879e834226";

    /** Before its members' last vote took effect. */
    private static final Map<String, String> POLICY =
            Map.of(
                    "tiers.member.requests_per_minute", "77",
                    "pool.withdrawal_notice_seconds", "1209600");

    /** Where the weights of the shard lie in the model: from byte to byte. */
    private static final List<Span> WEIGHTS =
            List.of(
                    new Span(39_008, 456_800),
                    new Span(37_984, 39_008),
                    new Span(456_800, 4_229_216));

    @TempDir private Path scratch = Path.of("");

    private record Span(int from, int to) {}

    @Test
    void aPoolGoesOn() throws Exception {
        Folders.copy(
                RELEASED.resolve("data/coordinator"), scratch.resolve("coordinator/coordinator"));
        Folders.copy(RELEASED.resolve("data/worker"), scratch.resolve("w-one/worker"));
        Path shard = scratch.resolve("w-one").resolve(SHARD);
        putTogether(shard);
        FileTime written = Files.getLastModifiedTime(shard);

        try (TestPool pool = TestPool.start(scratch)) {
            holdsWhatItHeld(pool);
            pool.startWorker("w-one", "--owner", "asha");
            pool.awaitServed(MODEL);
            assertThat(Files.getLastModifiedTime(shard)).as("not fetched anew").isEqualTo(written);
            answers(pool);
        }
    }

    @Test
    void aBackupIsRestored() throws Exception {
        String[] restore = {
            "coordinator",
            "restore",
            RELEASED.resolve("backup").toString(),
            "--id",
            "alpha",
            "--data",
            scratch.resolve("coordinator").toString()
        };
        Inside.Run restored = Inside.run(Map.of("HOME", scratch.toString()), restore);
        assertThat(restored.exitCode()).as(restored.err()).isZero();
        try (TestPool pool = TestPool.start(scratch)) {
            holdsWhatItHeld(pool);
        }
    }

    @Test
    void thePolicyIsReadAsItWasWritten() throws IOException {
        PoolState kept = PoolBackup.read(Files.readAllBytes(RELEASED.resolve("backup")));
        assertThat(kept.settings().all()).containsAllEntriesOf(POLICY);
        try (Stream<Path> files = Files.walk(RELEASED.resolve("data/coordinator/log"));
                InputStream snapshot =
                        Files.newInputStream(
                                files.filter(file -> file.endsWith("snapshot.1_42"))
                                        .findAny()
                                        .orElseThrow())) {
            assertThat(SnapshotCodec.read(snapshot).settings().all()).containsAllEntriesOf(POLICY);
        }
    }

    private static void holdsWhatItHeld(TestPool pool) {
        // Its members had voted; the time to do so has passed since.
        await().atMost(TestDefaults.HANG)
                .untilAsserted(() ->
                        assertThat(pool.run("vote").lines().map(ReleasedDataIT::words))
                                .anyMatch(line ->
                                        line.containsAll(
                                                List.of("p-b7e435", "asha", "adopted", "1"))));
        assertThat(pool.run("policy").lines())
                .contains("tiers.member.requests_per_minute=60", "pool.max_session_positions=8192");
        assertThat(pool.run("keys", "list").lines().map(ReleasedDataIT::words))
                .anyMatch(key -> key.containsAll(List.of("key-a6354655aa0b83e9", "asha", "member")))
                .anyMatch(
                        key -> key.containsAll(List.of("key-1dbfd9ceaadfda1f", "bela", "operator")))
                .anyMatch(
                        key -> key.containsAll(List.of("key-2e46774f7d9b8eb7", "chitra", "member")))
                .noneMatch(key -> key.contains("revoked"));
        assertThat(pool.run("ledger").lines().map(ReleasedDataIT::words))
                .anyMatch(line -> line.containsAll(List.of("asha", "0.006168", "0.002460")))
                .anyMatch(line -> line.containsAll(List.of("chitra", "0.003708")));
        assertThat(pool.run("models")).contains("sahkar-tiny-q8_0");
    }

    private static List<String> words(String line) {
        return Arrays.asList(line.strip().split("\\s+"));
    }

    private static void answers(TestPool pool) {
        try (InferenceClient asha =
                InferenceClient.builder()
                        .addresses(List.of(pool.address()))
                        .key(ASHAS_KEY)
                        .build()) {
            String text = asha.complete(Questions.brief(pool.model(), "What is a worker?")).text();
            assertThat(text).containsIgnoringCase("worker");
        }
    }

    private static void putTogether(Path shard) throws IOException {
        byte[] model = Files.readAllBytes(Distribution.bundledModel());
        Path head = shard.resolveSibling(shard.getFileName() + ".head");
        try (OutputStream out = Files.newOutputStream(shard)) {
            Files.copy(head, out);
            for (Span span : WEIGHTS) {
                out.write(model, span.from(), span.to() - span.from());
            }
        }
        Files.delete(head);
    }
}
