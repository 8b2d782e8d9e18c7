package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.deploy.cli.support.SavedOptions;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

class TrustedProxyOptionTest {
    @TempDir private Path folder = Path.of("");

    private String start(String... arguments) {
        TrustedProxyOption option = new TrustedProxyOption();
        var command = new CommandLine(option).parseArgs(arguments).commandSpec();
        SavedOptions.load(command, folder, _ -> {}).save();
        return option.proxies().toString();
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
