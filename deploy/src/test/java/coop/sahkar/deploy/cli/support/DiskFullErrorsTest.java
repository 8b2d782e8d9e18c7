package coop.sahkar.deploy.cli.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

class DiskFullErrorsTest {
    @Test
    void aMessageWithoutAPathGetsAPathAndARemedy() {
        assertThat(DiskFullErrors.lacksPath("No space left on device")).isTrue();
        assertThat(DiskFullErrors.lacksPath("/srv/x: No space left on device")).isFalse();
        assertThat(DiskFullErrors.lacksPath("the port is taken")).isFalse();
        // /proc is not writable and reports no free space.
        Path full = Path.of("/proc/self/folder");
        assertThat(
                        DiskFullErrors.withFullFolders(
                                "No space left on device", List.of(full, Path.of(""))))
                .isEqualTo(
                        "No space left on device: free some space for %s, or choose a folder on another disk with --data."
                                .formatted(full));
    }
}
