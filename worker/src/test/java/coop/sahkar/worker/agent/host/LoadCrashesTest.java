package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.testing.ManualTime;
import coop.sahkar.worker.stage.StageException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LoadCrashesTest {
    @TempDir private Path data = Path.of("");
    private final ManualTime time = new ManualTime();

    private LoadCrashes start(String devices) {
        return new LoadCrashes(data, () -> devices, time);
    }

    /** The next process starts while the load has not returned. */
    private void endDuringALoad() throws StageException {
        var _ = start("CPU").guard("m", "Q8", () -> start("CPU"));
    }

    @Test
    void onlyRepeatedKillsCountAsACrash() throws StageException {
        endDuringALoad();
        endDuringALoad();
        assertThat(start("CPU").reason("m", "Q8")).isEmpty();
        endDuringALoad();
        assertThatThrownBy(() -> start("CPU").guard("m", "Q8", () -> true))
                .hasMessageContaining("was killed");
    }

    @Test
    void anAbortCountsOnlyAgainstItsLoadAndOnlyForADay() throws StageException {
        LoadCrashes crashes = start("CPU");
        assertThat(crashes.guard("other", "Q8", () -> true)).isTrue();
        crashes.onAbort("while serving");
        var _ =
                crashes.guard(
                        "m",
                        "Q8",
                        () -> {
                            crashes.onAbort("D:\\a\\ggml.c:7: GGML_ASSERT(a / b) failed");
                            return true;
                        });

        assertThat(start("CPU").reason("m", "Q8")).contains("ggml.c:7: GGML_ASSERT(a / b) failed");
        assertThat(start("CPU").reason("m", "F16")).isEmpty();
        assertThat(start("CPU").reason("other", "Q8")).isEmpty();
        assertThat(start("Vulkan0").reason("m", "Q8")).isEmpty();
        time.jump(Duration.ofDays(1));
        assertThat(start("CPU").reason("m", "Q8")).isEmpty();
    }
}
