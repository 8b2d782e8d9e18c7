package coop.sahkar.donor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.v1.PoolNotice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ControlsTest {
    @TempDir private Path folder;

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    MEMORY          | 8 GB       | 8.0 GiB
                    MEMORY          | Default    | what this machine can spare
                    VRAM            | 5,5gb      | 5.5 GiB
                    LOG_DISK        | 0          | 0 B
                    GPU             | Off        | off
                    UPLOAD          | 10 Mbit/s  | 1.2 MiB/s (10.0 Mbit/s)
                    UPLOAD          | 10mbps     | 1.2 MiB/s (10.0 Mbit/s)
                    UPLOAD          | 2.5 Mb/s   | 305.2 KiB/s (2.5 Mbit/s)
                    UPLOAD          | 2 MBps     | 2.0 MiB/s (16.8 Mbit/s)
                    UPLOAD          | 500 KB/s   | 500.0 KiB/s (4.1 Mbit/s)
                    UPLOAD          | unlimited  | no limit
                    MONTHLY_TRAFFIC | 1TB        | 1.0 TiB
                    WHEN_IDLE       | 10         | 10 minutes
                    WHEN_IDLE       | 1h30       | 90 minutes
                    WHEN_IDLE       | 1.5 hrs    | 90 minutes
                    WHEN_IDLE       | off        | off
                    ON_BATTERY      | Pause      | pause
                    ON_BATTERY      | no         | pause
                    ON_BATTERY      | off        | pause
                    """)
    void limitsAreReadAsPeopleTypeThemAndRemembered(Limit limit, String typed, String meaning)
            throws IOException {
        Controls.NONE.with(limit, typed).write(folder);

        assertThat(Controls.read(folder).orElseThrow().describe(limit)).isEqualTo(meaning);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    MEMORY     | 8       | has no unit
                    MEMORY     | off     | such as 8G
                    UPLOAD     | 10      | such as 10 Mbit/s
                    UPLOAD     | 1 kbps  | at least 100 kbit/s
                    WHEN_IDLE  | soon    | such as 30m
                    WHEN_IDLE  | 5 weeks | such as 30m
                    THREADS    | 0       | at least 1
                    ON_BATTERY | maybe   | neither pause nor run
                    """)
    void anInvalidLimitIsRejectedWithAHint(Limit limit, String typed, String hint) {
        assertThatThrownBy(() -> Controls.NONE.with(limit, typed))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(hint);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Qwen3-8B-Q4_K_M.gguf",
                "'QWEN3-8B-Q4_K_M (1).GGUF'",
                "~/My Models/Qwen3-8B-Q4_K_M.gguf",
                "C:\\models\\Qwen3 8B Q4_K_M.gguf",
                "/srv/models/Qwen3-8B-GGUF/",
                "Qwen3-8B-Q4_K_M-00002-of-00003.gguf",
                "Qwen3-8B-Q4_K_M-00002-of-00003",
                "qwen*.gguf, gemma.gguf",
                "Qwen3-8B-GGUF",
                "Qwen/Qwen3-8B",
                "hf.co/Qwen/Qwen3-8B-GGUF:Q4_K_M",
                "hf.co/Qwen/Qwen3-8B-GGUF:latest",
                "https://huggingface.co/Qwen/Qwen3-8B-GGUF/tree/main",
                "https://hf.co/Qwen/Qwen3-8B-GGUF/resolve/main/Qwen3-8B-Q4_K_M.gguf?download=true",
                "qwen3-8b-q4_k_m@ab12ab12…"
            })
    void aModelIsAllowedOrRefusedByWhatItWasPublishedFrom(String typed) {
        PoolNotice pool =
                PoolNotice.newBuilder()
                        .addModels("qwen3-8b-q4_k_m@" + "ab12".repeat(16))
                        .addModels("llama@" + "cd34".repeat(16))
                        .build();

        assertThat(Controls.NONE.with(Limit.REFUSE_MODELS, typed).modelNames(pool, true))
                .containsExactly("llama");
        assertThat(Controls.NONE.with(Limit.MODELS, typed).modelNames(pool, false))
                .containsExactly("llama");
    }

    @Test
    void aPauseNeedsAUnit() {
        assertThat(Durations.parse("2 hours", false)).hasHours(2);
        assertThatThrownBy(() -> Durations.parse("2", false))
                .hasMessageContaining("such as 30m, 2h");
    }

    @Test
    void theSettingsFileAppliesOnlyWhenItChanges() {
        Controls installed = Controls.NONE.withConfigured(Limit.MEMORY, "8G");
        Controls lowered = installed.with(Limit.MEMORY, "2G");

        assertThat(installed.text(Limit.MEMORY)).isEqualTo("8G");
        assertThat(lowered.withConfigured(Limit.MEMORY, "8G").text(Limit.MEMORY)).isEqualTo("2G");
        assertThat(lowered.withConfigured(Limit.MEMORY, "4G").text(Limit.MEMORY)).isEqualTo("4G");
        assertThat(lowered.withConfigured(Limit.MEMORY, "").text(Limit.MEMORY)).isEqualTo("2G");
        assertThat(installed.withConfigured(Limit.MEMORY, "").isSet(Limit.MEMORY)).isFalse();
    }

    @Test
    void noModelsIsNeverTakenForAllModels() {
        assertThatThrownBy(() -> Controls.NONE.with(Limit.MODELS, "None"))
                .hasMessageContaining("sahkar pause");
        assertThatThrownBy(() -> Controls.NONE.with(Limit.REFUSE_MODELS, "all"))
                .hasMessageContaining("sahkar pause");
        assertThat(Controls.NONE.with(Limit.MODELS, "all").with(Limit.REFUSE_MODELS, "none"))
                .isEqualTo(Controls.NONE);
    }

    @Test
    void theFilesOfFormat4AreRead() throws IOException {
        Path released = Path.of("../../deploy/src/test/resources/released/4/data/worker");

        Controls controls = Controls.read(released).orElseThrow().validate();

        assertThat(controls.pausedUntil()).isEqualTo(Controls.FOREVER);
        assertThat(Stream.of(Limit.values()).filter(controls::isSet).map(controls::describe))
                .containsExactly(
                        "1.0 GiB",
                        "6.0 GiB",
                        "1.2 MiB/s (10.0 Mbit/s)",
                        "200.0 GiB",
                        "Mon,Tue,Wed,Thu,Fri 18:00-08:00; Sat,Sun all day",
                        "10 minutes",
                        "pause");
        assertThat(Contribution.read(released))
                .isEqualTo(new Contribution(LocalDate.of(2026, 12, 27), 122, 122, 4_272_574));
    }

    @Test
    void aFileFromAWindowsEditorIsRead() throws IOException {
        Files.writeString(
                folder.resolve(Controls.FILE), "\uFEFFmemory = 4 GB \r\nhours=10pm-7am\r\n");

        Controls controls = Controls.read(folder).orElseThrow().validate();

        assertThat(controls.number(Limit.MEMORY)).hasValue(4L << 30);
        assertThat(controls.describe(Limit.HOURS)).isEqualTo("daily 22:00-07:00");
    }

    @Test
    void aRepeatedCommandLineKeepsTheDonorsLastWord() {
        Map<Limit, String> arguments = Map.of(Limit.MEMORY, "2G");
        Controls started = Controls.NONE.withArguments("worker", arguments);
        assertThat(started.text(Limit.MEMORY)).isEqualTo("2G");
        for (Controls earlier : List.of(started, Controls.NONE)) {
            Controls restarted =
                    earlier.with(Limit.MEMORY, "300M").withArguments("worker", arguments);
            assertThat(restarted.text(Limit.MEMORY)).isEqualTo("300M");
            assertThat(
                            restarted
                                    .withArguments("worker", Map.of(Limit.MEMORY, "1G"))
                                    .text(Limit.MEMORY))
                    .isEqualTo("1G");
        }
    }
}
