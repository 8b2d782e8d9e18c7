package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TokenStream;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A relayed worker lends a real engine, for a model of which the pool has no weights. */
@SystemStage
class ExternalEngineIT {
    private static final String MODEL = "smollm2-135m-instruct";
    private static final String COUNT = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10,";
    private static final int TOKENS = 120;
    private static final int PIECES_BEFORE_KILL = 5;

    @TempDir private Path scratch = Path.of("");

    /** An engine's program, with one model. */
    private record Engine(Path program, Path model, int port, Path scratch) {
        boolean isOllama() {
            return program.endsWith("ollama");
        }

        Node run(String id, List<String> arguments) throws IOException {
            ProcessBuilder command = new ProcessBuilder(program.toString());
            command.command().addAll(arguments);
            command.environment().put("HOME", scratch.toString());
            command.environment().put("OLLAMA_HOST", "127.0.0.1:" + port);
            command.environment().put("OLLAMA_CONTEXT_LENGTH", "512");
            command.environment().put("OLLAMA_NO_CLOUD", "1");
            return Node.start(command, id, scratch);
        }

        Node start(String id) throws IOException {
            String server = "--port %d -t 1 -c 512 -np 1 -m".formatted(port);
            return run(
                    id,
                    isOllama()
                            ? List.of("serve")
                            : Stream.concat(
                                            Stream.of(server.split(" ")),
                                            Stream.of(model.toString()))
                                    .toList());
        }

        void addModel(Node server) throws IOException {
            if (isOllama()) {
                server.awaitOutput("Listening on");
                Path file =
                        Files.writeString(
                                scratch.resolve("Modelfile"),
                                "FROM %s\nPARAMETER num_thread 1\n".formatted(model));
                try (Node create =
                        run("create", List.of("create", "mine", "-f", file.toString()))) {
                    await().until(() -> !create.alive());
                    assertThat(create.exitCode()).as(create.output()).isZero();
                }
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"llama-server, llama-server", "ollama, Ollama"})
    void aResponseSurvivesAKilledEngine(String program, String product) throws Exception {
        Path programs =
                ConfiguredPath.orSkip(
                        "sahkar.test.engines",
                        "a folder with llama-server and ollama",
                        "real engines");
        Path model =
                ConfiguredPath.orSkip("sahkar.test.model", "SmolLM2's GGUF file", "real engines");
        Engine engine =
                new Engine(programs.resolve(program), model, FreePort.pick("127.0.0.1"), scratch);
        try (TestPool pool = TestPool.withEmbeddedCoordinator(scratch).withDonorCopy();
                Node first = engine.start("engine")) {
            engine.addModel(first);
            Node worker =
                    pool.startWorker(
                            "donor", "--engine", "localhost:" + engine.port(), "--relay", "always");
            worker.awaitOutput("--no-weights");
            pool.run("publish", model.toString(), "--no-weights", "--name", MODEL);
            worker.awaitOutput("is served as " + MODEL);
            await().until(() -> pool.client().models().getFirst().ready());
            assertThat(pool.client().models().getFirst().contextLength()).isEqualTo(512);

            InferenceRequest count =
                    InferenceRequest.prompt(MODEL, COUNT)
                            .with(Questions.greedy().maxTokens(TOKENS).build());
            String expected = pool.client().complete(count).text();
            assertThat(expected).startsWith(" 11, 12, 13,");
            assertThatThrownBy(() ->
                            pool.client()
                                    .complete(InferenceRequest.prompt(MODEL, COUNT.repeat(40))))
                    .isInstanceOf(InferenceException.class)
                    .hasMessageContaining("512");

            StringBuilder text = new StringBuilder();
            try (TokenStream stream = pool.client().stream(count)) {
                for (int i = 0; i < PIECES_BEFORE_KILL; i++) {
                    text.append(stream.next().text());
                }
                assertThat(stream.answering().orElseThrow().ownWeights()).isTrue();
                ProcessHandle server = ProcessHandle.of(first.pid()).orElseThrow();
                List<ProcessHandle> runners = server.descendants().toList();
                first.kill();
                runners.forEach(ProcessHandle::destroyForcibly);
                worker.awaitOutput("cannot be used");
                try (Node _ = engine.start("restarted")) {
                    stream.forEachRemaining(piece -> text.append(piece.text()));
                }
                assertThat(stream.engine()).contains(product);
            }
            assertThat(text).hasToString(expected);
        }
    }
}
