package coop.sahkar.deploy.cli.restart;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.restart.RestartLoop.Child;
import coop.sahkar.deploy.cli.restart.RestartLoop.Exit;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import org.junit.jupiter.api.Test;

class RestartLoopTest {
    private final List<String> lines = new ArrayList<>();
    private final List<Long> delays = new ArrayList<>();
    private long nowMillis;
    private final RestartLoop loop =
            new RestartLoop("The worker", 4_000, () -> nowMillis, lines::add);

    private Exit crash() {
        return new Exit(134, true);
    }

    private Exit failToSpawn() throws IOException {
        throw new IOException("no memory");
    }

    private int run(Child... runs) {
        Iterator<Child> remaining = List.of(runs).iterator();
        return loop.run(
                new Child() {
                    @Override
                    public Exit run() throws IOException, InterruptedException {
                        return remaining.next().run();
                    }

                    @Override
                    public void backOff(RestartLoop loop, long millis) {
                        delays.add(millis);
                    }
                });
    }

    @Test
    void theDelayDoublesUpToItsLimitAndIsResetByAStableRun() {
        Child stable =
                () -> {
                    nowMillis += RestartLoop.STABLE_MILLIS;
                    return new Exit(0xC0000005, true);
                };

        assertThat(
                        run(
                                this::crash,
                                this::crash,
                                this::crash,
                                this::crash,
                                stable,
                                () -> new Exit(2, false)))
                .isEqualTo(2);
        assertThat(delays).containsExactly(1_000L, 2_000L, 4_000L, 4_000L, 1_000L);
        assertThat(lines.getLast()).contains("exit code 0xC0000005, and restarts in 1 s");
    }

    @Test
    void aCrashDuringAStopIsFinal() {
        Child stopping =
                () -> {
                    loop.stop();
                    return crash();
                };

        assertThat(run(stopping)).isEqualTo(134);
        assertThat(lines).isEmpty();
    }

    @Test
    void aFailedSpawnIsRetriedOnlyAfterACrash() {
        assertThat(run(this::failToSpawn)).isOne();
        assertThat(run(this::crash, this::failToSpawn, () -> new Exit(0, false))).isZero();
    }
}
