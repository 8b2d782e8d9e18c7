package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

class TrustedProxyOptionTest {
    @TempDir private Path folder = Path.of("");

    private String start(String... arguments) {
        return CommandLine.populateCommand(new TrustedProxyOption(), arguments)
                .resolve(folder)
                .toString();
    }

    @Test
    void theListIsSavedUntilItIsReplaced() {
        assertThat(start()).isEmpty();
        assertThat(start("--trusted-proxy", "localhost, 10.0.0.0/24"))
                .isEqualTo("127.0.0.1,::1,10.0.0.0/24");
        assertThatThrownBy(() -> start("--trusted-proxy", "nginx"))
                .hasMessageContaining("'nginx' is not an IP address");
        assertThat(start()).isEqualTo("127.0.0.1,::1,10.0.0.0/24");
        assertThat(start("--trusted-proxy", "none")).isEmpty();
        assertThat(start()).isEmpty();
    }
}
