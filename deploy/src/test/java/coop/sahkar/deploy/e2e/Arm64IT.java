package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.cli.Sahkar;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A worker with the bundled llama.cpp for arm64, under QEMU, gives the text that this machine
 * gives.
 */
@SystemStage
class Arm64IT {
    private static final int TOKENS = 16;

    @Test
    void anArm64WorkerServesTheBundledModel(@TempDir Path scratch) throws Exception {
        String folder = System.getenv("sahkar_test_qemu");
        assumeTrue(
                folder != null
                        && Files.isDirectory(
                                Distribution.folder().resolve("lib/llama/linux-arm64")),
                "arm64, which needs deploy/src/test/platforms/set-up-qemu.sh and -Dsahkar.natives=all");
        Path qemu = Path.of(folder);
        try (TestPool pool = TestPool.start(scratch);
                WholeModel model = new WholeModel(Distribution.bundledModel(), scratch)) {
            Node worker = pool.startWorkerIn(command -> emulated(qemu, command), "arm");
            pool.awaitPresent(1);
            pool.publish(Distribution.bundledModel(), 1);

            assertThat(pool.client().complete(Questions.steady(pool.model(), TOKENS)).text())
                    .isEqualTo(model.generate(Questions.STEADY, TOKENS));
            assertThat(worker.output()).contains("computes with llama.cpp v0.9.0");
            assertThat(Files.readString(Path.of("/proc", "" + worker.pid(), "maps")))
                    .contains("linux-arm64/libllama");
        }
    }

    /** Starts the JVM itself, since the launcher would choose this machine's. */
    private static List<String> emulated(Path qemu, List<String> command) {
        Stream<Object> java =
                Stream.of(
                        qemu.resolve("root/usr/bin/qemu-aarch64"),
                        "-cpu",
                        "cortex-a76",
                        "-L",
                        qemu.resolve("root/usr/aarch64-linux-gnu"),
                        qemu.resolve("java/bin/java"),
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-Xmx128m",
                        "--enable-native-access=ALL-UNNAMED",
                        "-Dsahkar.home=" + Distribution.folder(),
                        "-cp",
                        Distribution.folder().resolve("lib/*"),
                        Sahkar.class.getName());
        return Stream.concat(
                        java.map(Object::toString),
                        command.stream().dropWhile(word -> !word.equals("worker")))
                .toList();
    }
}
