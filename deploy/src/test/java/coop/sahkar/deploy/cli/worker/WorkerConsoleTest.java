package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.donor.Problems;
import coop.sahkar.worker.agent.config.RelayMode;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import coop.sahkar.worker.external.EngineStatus;
import coop.sahkar.worker.external.EngineStatus.Model;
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

    @Test
    void anEngineIsDescribedByWhatChanges() {
        console.setEngineUrl("http://engine.test");
        console.onReady(self("127.0.0.1:40112"));
        console.onEngineChanged(new EngineStatus("", "Start it.", List.of(), 0, 0));
        assertThat(console.problems().current()).containsEntry(Problems.Kind.ENGINE, "Start it.");

        Model unknown = new Model("b\033", "", false, 0, 0, "Publish it.");
        console.onEngineChanged(new EngineStatus("Ollama", "", List.of(unknown), 0, 0));
        assertThat(console.problems().current()).containsOnlyKeys(Problems.Kind.ENGINE_MODELS);

        Model served = new Model("a:1b", "tiny@12ab", true, 4096, 1, "");
        console.onEngineChanged(new EngineStatus("Ollama", "", List.of(unknown, served), 0, 0));
        assertThat(console.problems().current()).isEmpty();
        assertThat(lines)
                .containsExactly(
                        "Worker w is ready at 127.0.0.1:40112: lends the engine at http://engine.test",
                        "Start it.",
                        "Engine: Ollama at http://engine.test",
                        "b  is not served. Publish it.",
                        "a:1b is served as tiny: your own copy, a context of 4,096 tokens, 1 slot");
    }

    private static WorkerDescriptor self(String endpoint) {
        return new WorkerDescriptor("w", endpoint, "1.0", "", 1, 1, 1, RelayMode.AUTO, "");
    }
}
