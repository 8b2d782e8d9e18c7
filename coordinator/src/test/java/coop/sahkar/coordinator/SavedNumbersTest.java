package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SavedNumbersTest {

    private static final SortedMap<String, Long> STARTS =
            new TreeMap<>(Map.of("ABSENCE/qwen:8b@1f", 1_700_000_000_000L));

    @Test
    void theTimesOutlastARestart(@TempDir Path folder) {
        Path file = folder.resolve("waits");
        assertThat(new SavedNumbers(file).read()).isEmpty();

        new SavedNumbers(file).write(STARTS);

        assertThat(new SavedNumbers(file).read()).isEqualTo(STARTS);
    }

    @Test
    void aDamagedFileIsReplaced(@TempDir Path folder) throws IOException {
        Path file = Files.writeString(folder.resolve("waits"), "WORKER/a=soon");
        SavedNumbers waits = new SavedNumbers(file);
        assertThat(waits.read()).isEmpty();

        waits.write(STARTS);

        assertThat(new SavedNumbers(file).read()).isEqualTo(STARTS);
    }
}
