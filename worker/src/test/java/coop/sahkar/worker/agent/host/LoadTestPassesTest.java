package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.llama.LoadTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LoadTestPassesTest {
    private static final LoadTest.Sizes SIZES = new LoadTest.Sizes(1024, 5_000_000_000L, 300);

    @TempDir private Path data = Path.of("");
    @TempDir private Path library = Path.of("");

    /** Each call is a restart of the worker. */
    private LoadTestPasses passes() {
        return new LoadTestPasses(data.resolve("passes"), library);
    }

    @BeforeEach
    void pass() throws IOException {
        Files.writeString(library.resolve("libllama.so"), "one build");
        passes().add("large@1", 4096, SIZES);
    }

    @Test
    void aPassHoldsForItsModelUpToItsKvCells() {
        assertThat(passes().find("large@1", 4096)).contains(SIZES);
        assertThat(passes().find("large@1", 4097)).isEmpty();
        assertThat(passes().find("large@2", 4096)).isEmpty();
    }

    @Test
    void aPassLapsesWithAnotherLlamaCpp() throws IOException {
        Files.writeString(library.resolve("libllama.so"), "another build");
        assertThat(passes().find("large@1", 4096)).isEmpty();
    }

    @Test
    void aDamagedFileIsReplaced() throws IOException {
        Files.write(data.resolve("passes"), new byte[] {-1, 0, -1});
        assertThat(passes().find("large@1", 4096)).isEmpty();
        passes().add("large@1", 4096, SIZES);
        assertThat(passes().find("large@1", 4096)).contains(SIZES);
    }

    @Test
    void theOldestPassIsDropped() {
        for (int i = 0; i < LoadTestPasses.MAX_PASSES; i++) {
            passes().add("small@" + i, 512, SIZES);
        }
        assertThat(passes().find("large@1", 512)).isEmpty();
        assertThat(passes().find("small@0", 512)).contains(SIZES);
    }
}
