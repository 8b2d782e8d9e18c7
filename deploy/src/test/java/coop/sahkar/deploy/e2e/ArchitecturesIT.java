package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.LetterChat.letters;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.deploy.e2e.LetterChat.Answer;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.GgufFile;
import coop.sahkar.worker.gguf.GgufLayout;
import coop.sahkar.worker.gguf.GgufWriter;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.synthetic.RandomModel;
import coop.sahkar.worker.llama.LlamaLibrary;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.node.ObjectNode;

/**
 * A model of each architecture is published to three worker processes, and does there what the
 * table in {@code docs/models.md} says. The campaign tries all; other runs one with a window and
 * experts, or those of {@code -Dsahkar.test.architectures}.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class ArchitecturesIT {
    private static final int STAGES = 3;

    /** Long enough to be known again as a beginning, and many windows long. */
    private static final int PROMPT = 140;

    private static final int SHORT = 32;
    private static final int LONG = 300;

    /** A busy pool may rightly do without drafts or caches, or end an answer before a kill. */
    private static final int TRIES = 20;

    @TempDir private static Path scratch = Path.of("");

    private final Random random = new Random(1);
    private @Nullable TestPool running;
    private String key = "";

    /** They hit head, middle and tail in turn. */
    private int kills;

    static Stream<Architecture> architectures() {
        String usual = Boolean.getBoolean("sahkar.campaign") ? "all" : "gpt-oss";
        List<String> named =
                List.of(System.getProperty("sahkar.test.architectures", usual).split(","));
        return Arrays.stream(Architecture.values())
                .filter(one ->
                        one.isSplittable() && (named.contains("all") || named.contains(one.id())));
    }

    @BeforeAll
    void start() throws Exception {
        boolean old =
                LlamaLibrary.bundled(Distribution.folder(), scratch)
                        .release()
                        .equals(LlamaRelease.B4916.title());
        assumeFalse(old, "the build has no current llama.cpp");
        running = TestPool.start(scratch);
        for (int i = 1; i <= STAGES; i++) {
            pool().startWorker("worker-" + i);
        }
        pool().run(
                        "policy",
                        "set",
                        "tiers.member.requests_per_minute=10000",
                        "tiers.member.tokens_per_minute=10000000");
        key = pool().run("keys", "create", "--account", "asha").strip();
    }

    @AfterAll
    void end() {
        if (running != null) {
            running.close();
        }
    }

    private TestPool pool() {
        return Objects.requireNonNull(running);
    }

    @ParameterizedTest
    @MethodSource("architectures")
    void doesWhatTheTableSays(Architecture architecture) throws Exception {
        Path file = written(architecture);
        pool().awaitPresent(STAGES);
        pool().publish(file, STAGES, LetterChat.TEMPLATE);
        try (WholeModel whole = new WholeModel(file, scratch)) {
            pool().awaitSpares();
            LetterChat chat = new LetterChat(pool(), key, whole, rounding(architecture));
            List<String> row = row(architecture);
            shows("chain", row.get(0), () -> chains(chat));
            shows("drafts", row.get(2), () -> drafts(chat));
            shows("next turn", row.get(3), () -> keepsATurn(chat));
            shows("shared prefix", row.get(4), () -> sharesABeginning(chat));
            shows("repair", row.get(1), () -> repairs(chat));
        } finally {
            pool().withdraw(pool().model());
            Files.delete(file);
        }
    }

    /** llama.cpp loads no model with so many, so they stand in its block that only predicts. */
    @Test
    @CampaignOnly
    void workersHoldTwoPartsOfAModelOfSixtyThousandTensors() throws Exception {
        Path many = scratch.resolve("many.gguf");
        try (GgufFile file = GgufFile.open(written(Architecture.GLM4MOE))) {
            List<GgufLayout.TensorSpec> slots = new ArrayList<>();
            file.tensors()
                    .forEach(one ->
                            slots.add(
                                    new GgufLayout.TensorSpec(
                                            one.name(), one.type(), one.shape())));
            while (slots.size() < 60_000) {
                slots.add(
                        new GgufLayout.TensorSpec(
                                "blk.6.ffn_down." + slots.size() + ".weight",
                                TensorType.F32,
                                List.of(4L, 2L)));
            }
            GgufWriter.TensorData weights =
                    (index, offset, destination) -> {
                        if (index >= file.tensors().size()) {
                            return false;
                        }
                        destination.put(
                                file.data(file.tensors().get(index))
                                        .asSlice(offset, destination.remaining())
                                        .asByteBuffer());
                        return true;
                    };
            GgufWriter.write(
                    GgufLayout.of(file.metadata(), slots), weights, many, ProgressListener.NONE);
        }
        pool().awaitPresent(STAGES);
        pool().publish(many, STAGES);
        try {
            pool().awaitSpares();
            assertThat(
                            pool().client()
                                    .complete(Questions.continued(pool().model(), 4))
                                    .usage()
                                    .completionTokens())
                    .isPositive();
            assertThat(pool().logs()).doesNotContain("OutOfMemoryError");
        } finally {
            pool().withdraw(pool().model());
        }
    }

    /** Every token goes through all experts, so that no rounding chooses other ones. */
    private static Path written(Architecture architecture) throws IOException {
        Path file = scratch.resolve(architecture.id() + ".gguf");
        RandomModel small = RandomModel.small(architecture, TensorType.F16, 1);
        small.withBlocks(Math.max(small.blocks(), STAGES * architecture.grain()))
                .withExperts(small.experts(), small.experts())
                .write(file, ProgressListener.NONE);
        return file;
    }

    /**
     * Links and caches round to F16. Gemma 4 does not scale its attention down, so with random
     * weights that counts ten times as much, also in one process.
     */
    private static double rounding(Architecture architecture) {
        return architecture == Architecture.GEMMA4 ? 0.4 : 0.05;
    }

    /** The cells that say yes or no. */
    private static List<String> row(Architecture architecture) throws IOException {
        return Files.readAllLines(Path.of("..", "docs", "models.md")).stream()
                .filter(line ->
                        line.startsWith("|") && line.contains("`" + architecture.id() + "`"))
                .flatMap(line -> Arrays.stream(line.split(" ")))
                .filter(List.of("yes", "no")::contains)
                .toList();
    }

    /** An answer that is wrong fails at once, whichever try it is. */
    private static void shows(String what, String said, Callable<Boolean> trial) throws Exception {
        boolean seen = trial.call();
        for (int i = 1; i < TRIES && !seen && said.equals("yes"); i++) {
            seen = trial.call();
        }
        assertThat(seen ? "yes" : "no").as(what).isEqualTo(said);
    }

    private boolean chains(LetterChat chat) throws Exception {
        return chat.ask(chat.request(SHORT, letters(random, PROMPT))).routes.getFirst().size()
                == STAGES;
    }

    private boolean drafts(LetterChat chat) throws Exception {
        ObjectNode request = chat.request(2 * SHORT, letters(random, SHORT));
        String nearly = chat.ask(request).text.replace(SHORT, SHORT + 1, "?").toString();
        request.putObject("prediction").put("type", "content").put("content", nearly);
        Answer drafted = chat.ask(request);
        return drafted.accepted > 0 && drafted.rejected > 0;
    }

    private boolean keepsATurn(LetterChat chat) throws Exception {
        String question = letters(random, PROMPT);
        String answer = chat.ask(chat.request(SHORT, question)).text.toString();
        return chat.ask(chat.request(SHORT, question, answer, "AND")).cached > PROMPT;
    }

    private boolean sharesABeginning(LetterChat chat) throws Exception {
        String beginning = letters(random, PROMPT);
        chat.ask(chat.request(SHORT, beginning + "ONE"));
        return chat.ask(chat.request(SHORT, beginning + "TWO")).cached > PROMPT;
    }

    private boolean repairs(LetterChat chat) throws Exception {
        pool().awaitSpares();
        List<String> killed = new ArrayList<>();
        ObjectNode request = chat.request(LONG, letters(random, SHORT)).put("without_drafts", true);
        try {
            return chat.ask(
                                    request,
                                    answer -> {
                                        if (killed.isEmpty() && !answer.text.isEmpty()) {
                                            List<String> route = answer.routes.getLast();
                                            killed.add(route.get(kills++ % route.size()));
                                            ProcessHandle.of(pool().node(killed.getFirst()).pid())
                                                    .ifPresent(ProcessHandle::destroyForcibly);
                                        }
                                    })
                            .routes
                            .size()
                    > 1;
        } finally {
            for (String worker : killed) {
                pool().node(worker).kill();
                pool().awaitPresent(STAGES - 1);
                pool().startWorker(worker);
            }
        }
    }
}
