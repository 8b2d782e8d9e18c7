package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the demo interactively, in a pseudo-terminal provided by {@code script}. */
@SystemStage
class TerminalIT {
    private static final Path SCRIPT = Path.of("/usr/bin/script");
    private static final int CTRL_C = 3;

    private static final String PROMPT = "\\[\\?2004h";

    @TempDir private Path scratch = Path.of("");

    @Test
    void aChatCanBeInterruptedResetAndQuit() throws Exception {
        try (DemoTerminal demo = new DemoTerminal()) {
            demo.awaitPrompt(1);
            demo.type("Tell me a story.\r");
            demo.awaitText("Once upon");
            demo.press(CTRL_C);
            demo.awaitText("[stopped]");
            demo.awaitPrompt(2);
            demo.type("/system\r");
            demo.awaitText("A new conversation.");
            demo.awaitPrompt(3);
            demo.type("/image " + Files.writeString(scratch.resolve("a.gif"), "GIF89a") + "\r");
            demo.awaitPrompt(4);
            demo.type("What is this?\r");
            demo.awaitText("does not read images");
            demo.awaitPrompt(5);
            demo.type("Who are you?\r");
            demo.awaitText("Sahkar Tiny");
            demo.awaitPrompt(6);
            demo.type("/quit\r");
            assertThat(demo.exitCode()).isZero();
            demo.assertNoWorkersLeft();
        }
    }

    @Test
    void ctrlCTwiceAtThePromptEndsEverything() throws Exception {
        try (DemoTerminal demo = new DemoTerminal()) {
            demo.awaitPrompt(1);
            demo.press(CTRL_C);
            demo.awaitText("Press Ctrl-C again or Ctrl-D to exit");
            demo.awaitPrompt(2);
            demo.type("/model nobody\r");
            demo.awaitText("There is no model nobody");
            demo.awaitPrompt(3);
            demo.press(CTRL_C);
            demo.awaitPrompt(4);
            demo.press(CTRL_C);
            assertThat(demo.exitCode()).isEqualTo(130);
            demo.assertNoWorkersLeft();
        }
    }

    @Test
    void aNarrowTerminalGetsOneCellPerLine() throws Exception {
        assumeThat(SCRIPT).exists();
        ProcessBuilder narrow = new Distribution(scratch).command(List.of("providers"));
        String command = "stty cols 60; exec " + String.join(" ", narrow.command());
        Path screen = scratch.resolve("screen.txt");
        Process process =
                narrow.command(SCRIPT.toString(), "-q", "-e", "-c", command, "/dev/null")
                        .redirectOutput(screen.toFile())
                        .start();
        assertThat(process.waitFor()).isZero();
        assertThat(screen).content().contains("\n  KEY          GROQ_API_KEY");
    }

    @Test
    void tildeExpandsToTheHomeVariable() throws Exception {
        assertThat(new Distribution(scratch).run("version", "--config", "~/absent").err())
                .contains(scratch.resolve("absent").toString());
    }

    /** {@code sahkar demo} in a pseudo-terminal that the test types into. */
    private final class DemoTerminal implements AutoCloseable {
        private final Distribution sahkar = new Distribution(scratch);
        private final Path screen = scratch.resolve("screen.txt");
        private final Process process;
        private final OutputStream keys;

        DemoTerminal() throws IOException {
            assumeThat(SCRIPT).exists();
            ProcessBuilder demo = sahkar.command(List.of("demo", "--workers", "1"));
            // Without exec, the intermediate shell would react to a Ctrl-C that the demo has
            // already handled.
            String command = "exec " + String.join(" ", demo.command());
            demo.command(SCRIPT.toString(), "-q", "-e", "-c", command, "/dev/null");
            demo.environment().put("TERM", "xterm");
            demo.environment().put("SHELL", "/bin/sh");
            process = demo.redirectErrorStream(true).redirectOutput(screen.toFile()).start();
            keys = process.getOutputStream();
        }

        void type(String text) throws IOException {
            keys.write(text.getBytes(StandardCharsets.UTF_8));
            keys.flush();
        }

        void press(int key) throws IOException {
            keys.write(key);
            keys.flush();
        }

        void awaitText(String text) {
            await(text).until(() -> screenText().contains(text));
        }

        /**
         * Input typed before the prompt may be lost. Each prompt starts with an escape sequence,
         * which is counted here.
         */
        void awaitPrompt(int which) {
            await("prompt " + which).until(() -> screenText().split(PROMPT, -1).length > which);
        }

        private String screenText() throws IOException {
            return Files.readString(screen, StandardCharsets.ISO_8859_1);
        }

        int exitCode() throws Exception {
            assertThat(process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .as(screenText())
                    .isTrue();
            return process.exitValue();
        }

        void assertNoWorkersLeft() {
            await().until(() -> sahkar.workers().isEmpty());
        }

        @Override
        public void close() {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }
}
