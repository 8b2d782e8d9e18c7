package coop.sahkar.worker.agent.control;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KnownCoordinatorsTest {
    @TempDir private Path data = Path.of("");

    @Test
    void surviveARestart() {
        KnownCoordinators.load(data).save(List.of("10.0.0.1:7311"));
        KnownCoordinators.load(data).save(List.of("10.0.0.1:7311", "10.0.0.2:7311"));
        assertThat(KnownCoordinators.load(data).all())
                .containsExactly("10.0.0.1:7311", "10.0.0.2:7311");
    }

    @Test
    void areMergedOnlyWithAddressesOfTheSamePool() {
        KnownCoordinators.load(data).save(List.of("10.0.0.1:7311", "10.0.0.2:7311"));
        KnownCoordinators known = KnownCoordinators.load(data);
        assertThat(known.mergeWith(List.of("10.0.0.2:7311")))
                .containsExactly("10.0.0.2:7311", "10.0.0.1:7311");
        assertThat(known.mergeWith(List.of("192.168.7.7:7311")))
                .containsExactly("192.168.7.7:7311");
    }

    @Test
    void areEmptyIfTheFileIsMissingOrUnreadable() throws IOException {
        assertThat(KnownCoordinators.load(data).all()).isEmpty();
        Files.createDirectory(data.resolve("coordinators"));
        assertThat(KnownCoordinators.load(data).all()).isEmpty();
    }
}
