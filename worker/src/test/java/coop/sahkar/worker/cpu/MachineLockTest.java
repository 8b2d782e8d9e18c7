package coop.sahkar.worker.cpu;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.time.Time;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MachineLockTest {
    private static final Duration FOREVER = Duration.ofDays(1);

    @TempDir private Path folder;

    /** Another worker, which takes a turn and keeps it until it is killed. */
    static final class Holder {
        static void main(String[] arguments) throws IOException {
            try (MachineLock lock =
                    new MachineLock(Path.of(arguments[0]), FOREVER, Time.system())) {
                System.out.println(lock.acquire() != null);
                var _ = System.in.read();
            }
        }
    }

    @Test
    void aStuckHolderDelaysOneBatchAndAKilledOneEndsItsTurn() throws Exception {
        Path file = folder.resolve("lock");
        Process holder =
                new ProcessBuilder(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "-XX:TieredStopAtLevel=1",
                                "-cp",
                                System.getProperty("java.class.path"),
                                Holder.class.getName(),
                                file.toString())
                        .start();
        try (BufferedReader output = holder.inputReader()) {
            assertThat(output.lines().anyMatch("true"::equals)).isTrue();
            long id;
            try (MachineLock impatient =
                    new MachineLock(file, Duration.ofMillis(1), Time.system())) {
                assertThat(impatient.contendedId()).isZero();
                assertThat(impatient.acquire()).isNull();
                assertThat(impatient.acquire()).isNull();
                assertThat(impatient.contendedId()).isNotZero();
                id = impatient.contendedId();
            }
            try (MachineLock other = new MachineLock(file, Duration.ofMillis(1), Time.system())) {
                assertThat(other.acquire()).isNull();
                assertThat(other.contendedId()).isEqualTo(id);
            }

            try (MachineLock patient = new MachineLock(file, FOREVER, Time.system())) {
                CompletableFuture<Void> killed =
                        CompletableFuture.runAsync(holder::destroyForcibly);
                FileLock turn = patient.acquire();
                killed.join();
                assertThat(turn).isNotNull();
                MachineLock.release(turn);
                assertThat(patient.acquire()).isNotNull();
            }
        } finally {
            holder.destroyForcibly();
        }
    }
}
