package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class WorkerConsoleTest {
    private final List<String> lines = new ArrayList<>();
    private final WorkerConsole console =
            new WorkerConsole(false, InstantSource.system(), lines::add);

    @Test
    void libraryMessagesFromOlderCoordinatorsAreRewritten() {
        console.onReady(self("home.example:7400"));
        console.onRelayed(
                "127.0.0.1:7311", "no response (recvAddress(..) failed: Connection reset by peer)");
        assertThat(lines.getLast()).contains(": no response (Connection reset by peer).");
    }

    /** A forwarded port does not help a worker that listens on loopback only. */
    @Test
    void aRelayedWorkerExplainsHowToAllowDirectConnections() {
        console.onReady(self("127.0.0.1:40112"));
        console.onRelayed("127.0.0.1:7311", "nobody answers at 127.0.0.1:40112");
        assertThat(lines).as("a relay on this machine is no detour").hasSize(1);
        console.onReady(self("home.example:7400"));
        console.onRelayed("127.0.0.1:7311", "nobody answers at home.example:7400");
        assertThat(lines.getLast())
                .endsWith(
                        "That is slower, unless they find a direct link; --advertise and a forwarded port allow direct connections");
        int printed = lines.size();
        console.onRelayed("127.0.0.1:7312", "nobody answers at home.example:7400");
        assertThat(lines).as("the advice is the same for every coordinator").hasSize(printed);
    }

    @Test
    void aNoticeIsPrintedOnceAndCannotControlTheTerminal() {
        List.of("", "Restart\033[2J", "Restart\033[2J", "").forEach(console::showAnnouncement);
        assertThat(lines).containsExactly("Notice from the pool: Restart\\u001b[2J");
    }

    private static WorkerDescriptor self(String endpoint) {
        return new WorkerDescriptor("w", endpoint, "1.0", "", 1, 1, 1, RelayMode.AUTO, "");
    }
}
