package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.LetterChat.letters;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import coop.sahkar.deploy.e2e.LetterChat.Reply;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.GgufWriter;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.GenericModel;
import coop.sahkar.model.synthetic.Ling3Model;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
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
 * Publishes a model of each architecture to three worker processes, and checks the feature table in
 * {@code docs/models.md}. The campaign tests all architectures; other runs test one with
 * sliding-window attention and experts, and one with several residual streams and irregular split
 * points, or those in {@code -Dsahkar.test.architectures}.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
@StricterInCampaign
class ArchitecturesIT {
    private static final int STAGES = 3;

    /** Long enough to be cached as a shared prefix, and many sliding windows long. */
    private static final int PROMPT = 140;

    /** The template marks no message boundaries, so the first checkpoint is at position 512. */
    private static final int PAST_CHECKPOINT = 520;

    private static final String AT_CHECKPOINTS = "at checkpoints";

    private static final int SHORT = 32;
    private static final int LONG = 300;

    /**
     * A busy pool may legitimately skip drafts or caching, or finish a generation before the kill.
     */
    private static final int TRIES = 20;

    @TempDir private static Path scratch = Path.of("");

    private final Random random = new Random(1);
    private @Nullable TestPool running;
    private String key = "";

    /** Kills so far; they hit head, middle and tail in turn. */
    private int kills;

    static Stream<Architecture> architectures() {
        String usual = Boolean.getBoolean("sahkar.campaign") ? "all" : "gpt-oss,deepseek41";
        List<String> named =
                List.of(System.getProperty("sahkar.test.architectures", usual).split(","));
        return Stream.concat(GenericModel.described(), Stream.of(Ling3Model.ARCHITECTURE))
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
        running = TestPool.start(scratch).withProxies();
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
    void matchesTheFeatureTable(Architecture architecture) throws Exception {
        Path file = writeModel(architecture);
        pool().awaitPresent(STAGES);
        pool().publish(file, STAGES, LetterChat.TEMPLATE);
        try (WholeModel whole = new WholeModel(file, scratch)) {
            pool().awaitSpares();
            LetterChat chat = new LetterChat(pool(), key, whole, tolerance(architecture));
            List<String> row = row(architecture);
            assertFeature("chain", row.get(0), () -> chains(chat));
            assertFeature("drafts", row.get(2), () -> drafts(chat));
            assertFeature("next turn", row.get(3), () -> cachesATurn(chat));
            if (row.get(4).equals(AT_CHECKPOINTS)) {
                assertFeature(
                        "prefix without a checkpoint", "no", () -> sharesAPrefix(chat, PROMPT));
                assertFeature(
                        "prefix with a checkpoint",
                        "yes",
                        () -> sharesAPrefix(chat, PAST_CHECKPOINT));
            } else {
                assertFeature("shared prefix", row.get(4), () -> sharesAPrefix(chat, PROMPT));
            }
            assertFeature("repair", row.get(1), () -> repairs(chat));
        } finally {
            pool().withdraw(pool().model());
            Files.delete(file);
        }
    }

    /**
     * llama.cpp cannot load so many tensors, so the extra ones go into a second multi-token
     * prediction layer. A tail loads only the first.
     */
    @Test
    @CampaignOnly
    void workersHoldTwoPartsOfAModelOfSixtyThousandTensors() throws Exception {
        Path many = scratch.resolve("many.gguf");
        try (GgufFile file = GgufFile.open(writeModel(Architecture.of("glm4moe")))) {
            List<GgufLayout.TensorSpec> slots = new ArrayList<>();
            file.tensors()
                    .forEach(one ->
                            slots.add(
                                    new GgufLayout.TensorSpec(
                                            one.name(), one.type(), one.shape())));
            while (slots.size() < 60_000) {
                slots.add(
                        new GgufLayout.TensorSpec(
                                "blk.7.ffn_down." + slots.size() + ".weight",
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
            Metadata metadata =
                    new MetadataBuilder()
                            .copy(file.metadata(), _ -> true)
                            .u32("glm4moe.block_count", 8)
                            .u32("glm4moe.nextn_predict_layers", 2)
                            .build();
            GgufWriter.write(GgufLayout.of(metadata, slots), weights, many, ProgressListener.NONE);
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

    /**
     * Writes a random model that activates all experts for every token, so that rounding cannot
     * change the expert selection.
     */
    private static Path writeModel(Architecture architecture) throws IOException {
        Path file = scratch.resolve(architecture.id() + ".gguf");
        if (architecture.equals(Ling3Model.ARCHITECTURE)) {
            return Ling3Model.TINY
                    .header()
                    .with("context_length", 2 * PAST_CHECKPOINT)
                    .with("expert_used_count", 4)
                    .with("expert_group_count", 1)
                    .write(TensorType.F16, file);
        }
        RandomModel small = RandomModel.small(architecture, TensorType.F16, 1);
        int context = small.context() * (row(architecture).contains(AT_CHECKPOINTS) ? 2 : 1);
        new RandomModel(
                        architecture,
                        Math.max(small.blocks(), STAGES * architecture.grain()),
                        small.width(),
                        small.heads(),
                        small.kvHeads(),
                        small.headLength(),
                        small.feedForward(),
                        small.vocabulary(),
                        context,
                        small.experts(),
                        small.experts(),
                        small.type(),
                        small.tied(),
                        small.seed())
                .write(file, ProgressListener.NONE);
        return file;
    }

    /**
     * Returns the tolerance for F16 rounding in links and KV caches. Gemma 4 does not scale down
     * its attention scores, so with random weights its error is ten times larger, even in one
     * process.
     */
    private static double tolerance(Architecture architecture) {
        return architecture.id().equals("gemma4") ? 0.4 : 0.05;
    }

    /** Returns the feature cells of the architecture's table row. */
    private static List<String> row(Architecture architecture) throws IOException {
        return Files.readAllLines(Path.of("..", "docs", "models.md")).stream()
                .filter(line ->
                        line.startsWith("|") && line.contains("`" + architecture.id() + "`"))
                .flatMap(line -> Arrays.stream(line.split(" *\\| *")))
                .filter(List.of("yes", "no", AT_CHECKPOINTS)::contains)
                .toList();
    }

    /**
     * Checks one table cell, retrying if it says "yes". A wrong completion fails immediately in any
     * attempt.
     */
    private static void assertFeature(String feature, String expected, Callable<Boolean> trial)
            throws Exception {
        boolean seen = trial.call();
        for (int i = 1; i < TRIES && !seen && expected.equals("yes"); i++) {
            seen = trial.call();
        }
        assertThat(seen ? "yes" : "no").as(feature).isEqualTo(expected);
    }

    private boolean chains(LetterChat chat) throws Exception {
        return chat.send(chat.request(SHORT, letters(random, PROMPT))).routes.getFirst().size()
                == STAGES;
    }

    private boolean drafts(LetterChat chat) throws Exception {
        ObjectNode request = chat.request(2 * SHORT, letters(random, SHORT));
        String prediction = chat.send(request).text.replace(SHORT, SHORT + 1, "?").toString();
        request.putObject("prediction").put("type", "content").put("content", prediction);
        // On loopback, it depends on the processor whether a draft is worth its row.
        pool().slowLinks();
        try {
            Reply drafted = chat.send(request);
            return drafted.accepted > 0 && drafted.rejected > 0;
        } finally {
            pool().restoreLinks();
        }
    }

    private boolean cachesATurn(LetterChat chat) throws Exception {
        String question = letters(random, PROMPT);
        String answer = chat.send(chat.request(SHORT, question)).text.toString();
        return chat.send(chat.request(SHORT, question, answer, "AND")).cached > PROMPT;
    }

    private boolean sharesAPrefix(LetterChat chat, int length) throws Exception {
        String prefix = letters(random, length);
        chat.send(chat.request(SHORT, prefix + "ONE"));
        return chat.send(chat.request(SHORT, prefix + "TWO")).cached > PROMPT;
    }

    private boolean repairs(LetterChat chat) throws Exception {
        pool().awaitSpares();
        List<String> killed = new ArrayList<>();
        ObjectNode request = chat.request(LONG, letters(random, SHORT)).put("without_drafts", true);
        try {
            return chat.send(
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
