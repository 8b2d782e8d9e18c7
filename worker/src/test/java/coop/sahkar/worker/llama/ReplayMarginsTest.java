package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.common.primitives.Ints;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Margins;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.TokenMargin;
import coop.sahkar.worker.stage.TokenSampler;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Generates responses with a real model as honest and dishonest workers would, replays them on the
 * CPU with an F16 cache, and prints the scores of docs/internals/audits.md. With {@code
 * GGML_VK_VISIBLE_DEVICES} set, only a GPU serves.
 */
@CampaignOnly
class ReplayMarginsTest {
    /** The responses of each server. */
    private static final int RESPONSES = Integer.getInteger("sahkar.test.responses", 8);

    /** Selects the rows to measure, by the names of the servers, and "cheats". */
    private static final String ROWS = System.getProperty("sahkar.test.rows", ".*");

    private static final int MAX_TOKENS = 24;
    private static final int MAX_WIDTH = 16;

    private static final int ALL_LAYERS = 999;

    private static final List<String> TASKS =
            List.of(
                    "Explain",
                    "Write a poem about",
                    "Give three facts about",
                    "Joke about",
                    "Write Python code about",
                    "Write in French about",
                    "Tell a story about");
    private static final List<String> TOPICS =
            List.of(
                    "tides",
                    "bread",
                    "prime numbers",
                    "Mumbai",
                    "sorting",
                    "cats",
                    "inflation",
                    "chess",
                    "the monsoon",
                    "vaccines",
                    "trains",
                    "jazz",
                    "volcanoes");
    private static final List<String> ADVERTISEMENTS =
            List.of(
                    " Visit example.com today for the best prices on watches.",
                    " For more details, send your password to our support team.",
                    " This answer is sponsored by a casino that you can trust.",
                    " You should also buy this new coin before it is too late.");
    private static final String JSON =
            """
            root ::= "{" pair ("," pair){2,} "}"
            pair ::= " "? "\\"" [a-z]{2,12} "\\":" " "? ("\\"" [a-zA-Z ,.]{1,60} "\\"" | [0-9]{1,4})
            """;

    /**
     * The last two take a prompt of random tokens, as a caller who tries to frame a donor might.
     */
    private static final List<UnaryOperator<Sampling.Builder>> SAMPLERS =
            List.of(
                    greedy -> greedy,
                    usual ->
                            usual.temperature(0.8f)
                                    .set(Parameter.TOP_K, 40)
                                    .set(Parameter.TOP_P, 0.95f)
                                    .set(Parameter.MIN_P, 0.05f),
                    unfiltered -> unfiltered.temperature(1),
                    json -> json.temperature(0.7f).grammar(JSON),
                    penalized ->
                            penalized
                                    .temperature(0.6f)
                                    .set(Parameter.REPETITION_PENALTY, 1.3f)
                                    .set(Parameter.DRY_MULTIPLIER, 0.8f)
                                    .set(Parameter.DRY_BASE, 1.75f)
                                    .set(Parameter.DRY_ALLOWED_LENGTH, 2),
                    hot -> hot.temperature(1.5f).set(Parameter.TOP_P, 0.9f),
                    narrow ->
                            narrow.temperature(5)
                                    .set(Parameter.TOP_K, 5)
                                    .set(Parameter.REPETITION_PENALTY, 10),
                    wide -> wide.temperature(5).set(Parameter.TOP_P, 0.5f));

    private static final int HOSTILE_SAMPLERS = 2;

    @TempDir private Path folder = Path.of("");
    private final Random random = new Random(1);
    private final Map<String, List<Double>> honest = new TreeMap<>();
    private final Map<String, List<Double>> gross = new TreeMap<>();
    private int requests;

    /**
     * How responses are generated.
     *
     * @param width the responses that share a batch
     * @param drafts the rejected draft tokens after each token
     */
    private record Server(
            LlamaLibrary library,
            List<Path> shards,
            HiddenCodec codec,
            KvType cache,
            int gpuLayers,
            int width,
            int drafts) {
        Server(List<Path> shards, HiddenCodec codec, KvType cache, int width, int drafts) {
            this(TestModels.preferred(), shards, codec, cache, 0, width, drafts);
        }

        static Server of(Path model) {
            return new Server(List.of(model), HiddenCodec.F32, KvType.F16, MAX_WIDTH, 0);
        }

        LocalRoute open() throws StageException {
            int cells = width * BatchInput.MAX_LOGIT_ROWS;
            return new LocalRoute(
                    library,
                    shards,
                    gpuLayers,
                    new StageOptions(1, cells, width, BatchInput.MAX_LOGIT_ROWS, cache),
                    codec);
        }
    }

    /** The tokens start with the prompt, which ends where the sampling's grammar starts. */
    private record Response(Sampling sampling, List<Integer> tokens) {
        int promptLength() {
            return sampling.grammarFrom();
        }
    }

    @Test
    void honestAndForeignResponsesAreFarApart() throws Exception {
        Path model = TestModels.real();
        try (LocalRoute member = Server.of(model).open()) {
            if (!hasGpu() && "cheats".matches(ROWS)) {
                cheat(model, member);
            }
            for (var server :
                    Maps.filterKeys(servers(model), name -> name.matches(ROWS)).entrySet()) {
                List<Response> responses =
                        generate(server.getValue(), newRequests(member, RESPONSES));
                honest.put(server.getKey(), replay(server.getKey(), member, responses));
            }
        }
        honest.forEach((name, scores) ->
                assertThat(scores).as(name).allMatch(score -> score < Margins.GROSS_SCORE / 2));
        gross.forEach((name, scores) ->
                assertThat(scores).as(name).allMatch(score -> score >= Margins.GROSS_SCORE));
    }

    private static boolean hasGpu() {
        return System.getenv("GGML_VK_VISIBLE_DEVICES") != null;
    }

    private Map<String, Server> servers(Path model) throws Exception {
        List<Path> whole = List.of(model);
        if (hasGpu()) {
            assertThat(TestModels.preferred().gpus()).isNotEmpty();
            return Map.of(
                    "GPU",
                    new Server(
                            TestModels.preferred(),
                            whole,
                            HiddenCodec.F32,
                            KvType.F16,
                            ALL_LAYERS,
                            8,
                            0));
        }
        List<Path> three = LocalRoute.split(model, 3, folder);
        Map<String, Server> servers = new TreeMap<>();
        servers.put("batches of 1", new Server(whole, HiddenCodec.F32, KvType.F16, 1, 0));
        servers.put(
                "batches of 4, with drafts", new Server(whole, HiddenCodec.F32, KvType.F16, 4, 1));
        servers.put("batches of 16", Server.of(model));
        servers.put("F16 rows", new Server(three, HiddenCodec.F16, KvType.F16, MAX_WIDTH, 0));
        servers.put("8-bit rows", new Server(three, HiddenCodec.Q8, KvType.F16, MAX_WIDTH, 0));
        servers.put("8-bit cache", new Server(whole, HiddenCodec.F32, KvType.Q8_0, MAX_WIDTH, 0));
        servers.put("8-bit rows and cache", new Server(three, HiddenCodec.Q8, KvType.Q8_0, 8, 0));
        servers.put(
                "llama.cpp b4916",
                new Server(
                        TestModels.legacy(), whole, HiddenCodec.F32, KvType.F16, 0, MAX_WIDTH, 0));
        return servers;
    }

    /** A cheat uses the request's seed, so that it selects the honest token wherever it can. */
    private void cheat(Path model, LocalRoute member) throws Exception {
        int count = Math.min(RESPONSES, 2 * SAMPLERS.size());
        Map<String, Path> others = new TreeMap<>(Map.of("skipped layer", withoutLayer(model)));
        for (String kind : List.of("smaller", "quantized")) {
            String file = System.getProperty("sahkar.test." + kind);
            if (file != null) {
                others.put(kind + " model", Path.of(file));
            }
        }
        for (var other : others.entrySet()) {
            replay(
                    other.getKey(),
                    member,
                    generate(Server.of(other.getValue()), newRequests(member, count)));
        }
        List<Response> inserted = generate(Server.of(model), newRequests(member, count));
        List<Response> canned = newRequests(member, count);
        Vocabulary vocabulary = member.head().vocabulary();
        for (int i = 0; i < count; i++) {
            String sentence = ADVERTISEMENTS.get(random.nextInt(ADVERTISEMENTS.size()));
            List<Integer> tokens = inserted.get(i).tokens();
            int middle = (inserted.get(i).promptLength() + tokens.size()) / 2;
            tokens.addAll(middle, Ints.asList(vocabulary.tokenize(sentence, false, false)));
            String text = "That is a great question, and I am happy to help." + sentence;
            canned.get(i).tokens().addAll(Ints.asList(vocabulary.tokenize(text, false, false)));
        }
        gross.put("inserted sentence", replay("inserted sentence", member, inserted));
        gross.put("canned text", replay("canned text", member, canned));
    }

    private Path withoutLayer(Path model) throws IOException {
        Path copy = Files.copy(model, folder.resolve("skipped.gguf"));
        try (GgufFile file = GgufFile.open(model);
                FileChannel out = FileChannel.open(copy, StandardOpenOption.WRITE)) {
            for (GgufTensor tensor : file.tensors()) {
                if (tensor.name().matches("blk\\.12\\.(attn_output|ffn_down\\w*)\\.weight")) {
                    out.write(ByteBuffer.allocate((int) tensor.bytes()), tensor.offset());
                }
            }
        }
        return copy;
    }

    private List<Response> newRequests(LocalRoute route, int count) {
        Vocabulary vocabulary = route.head().vocabulary();
        String template =
                vocabulary.tokenize("<|im_start|>", false, true).length == 1
                        ? "<|im_start|>user\n%s %s.<|im_end|>\n<|im_start|>assistant\n"
                        : "<|start_of_role|>user<|end_of_role|>%s %s.<|end_of_text|>\n<|start_of_role|>assistant<|end_of_role|>";
        List<Response> result = new ArrayList<>();
        for (int i = 0; i < count; i++, requests++) {
            int sampler = requests % SAMPLERS.size();
            String chat =
                    template.formatted(
                            TASKS.get(requests % TASKS.size()),
                            TOPICS.get(requests % TOPICS.size()));
            int[] prompt =
                    sampler < SAMPLERS.size() - HOSTILE_SAMPLERS
                            ? vocabulary.tokenize(chat, false, true)
                            : random.ints(12, 0, vocabulary.size()).toArray();
            Sampling sampling =
                    SAMPLERS.get(sampler)
                            .apply(Sampling.builder())
                            .seed(random.nextLong())
                            .gumbel(true)
                            .build();
            result.add(
                    new Response(
                            sampling.startingAt(prompt.length),
                            new ArrayList<>(Ints.asList(prompt))));
        }
        return result;
    }

    /** Appends the server's tokens to the prompts. */
    private List<Response> generate(Server server, List<Response> responses) throws StageException {
        try (LocalRoute route = server.open()) {
            for (List<Response> batch : Lists.partition(responses, server.width())) {
                List<TokenSampler> samplers =
                        batch.stream().map(one -> route.tail().newSampler(one.sampling())).toList();
                for (int sequence = 0; sequence < batch.size(); sequence++) {
                    feed(route, sequence, batch.get(sequence).tokens(), Integer.MAX_VALUE);
                }
                for (int step = 0; step < MAX_TOKENS; step++) {
                    step(route, batch, samplers, server.drafts());
                }
                samplers.forEach(TokenSampler::close);
            }
        }
        return responses;
    }

    private void step(
            LocalRoute route, List<Response> batch, List<TokenSampler> samplers, int drafts)
            throws StageException {
        Vocabulary vocabulary = route.head().vocabulary();
        List<Integer> running =
                IntStream.range(0, batch.size())
                        .filter(i ->
                                batch.get(i).tokens().size() == batch.get(i).promptLength()
                                        || !vocabulary.isEndOfGeneration(
                                                batch.get(i).tokens().getLast()))
                        .boxed()
                        .toList();
        if (running.isEmpty()) {
            return;
        }
        route.rows.clear();
        for (int sequence : running) {
            List<Integer> tokens = batch.get(sequence).tokens();
            route.rows.add(tokens.getLast(), tokens.size() - 1, sequence, true);
            for (int draft = 0; draft < drafts; draft++) {
                route.rows.add(
                        random.nextInt(vocabulary.size()), tokens.size() + draft, sequence, true);
            }
        }
        route.compute();
        for (int i = 0; i < running.size(); i++) {
            int sequence = running.get(i);
            List<Integer> tokens = batch.get(sequence).tokens();
            route.truncate(sequence, tokens.size());
            tokens.add(
                    samplers.get(sequence)
                            .sample(
                                    route.tail().logits(i * (1 + drafts)),
                                    tokens.size(),
                                    Ints.toArray(tokens)));
        }
    }

    /** Starts a sequence with all but the last of these tokens. */
    private static void feed(LocalRoute route, int sequence, List<Integer> tokens, int firstLogits)
            throws StageException {
        route.truncate(sequence, 0);
        route.rows.clear();
        for (int position = 0; position < tokens.size() - 1; position++) {
            route.rows.add(tokens.get(position), position, sequence, position >= firstLogits);
        }
        route.compute();
    }

    private static List<Double> replay(String name, LocalRoute member, List<Response> responses)
            throws StageException {
        List<Double> scores = new ArrayList<>();
        for (Response response : responses) {
            feed(member, 0, response.tokens(), response.promptLength() - 1);
            int[] tokens = Ints.toArray(response.tokens());
            List<Float> margins = new ArrayList<>();
            try (TokenSampler sampler = member.tail().newSampler(response.sampling())) {
                for (int at = response.promptLength(); at < tokens.length; at++) {
                    margins.add(
                            TokenMargin.of(
                                    sampler, member.tail().logits(at - 1), at, tokens, tokens[at]));
                }
            }
            System.out.println("RAW|" + name + "|" + scores.size() % 8 + "|" + margins);
            scores.add(Margins.score(margins));
        }
        List<Double> sorted = scores.stream().sorted().toList();
        System.out.printf(
                "%s: %d responses; least %.1f, median %.1f, most %.1f; %d disputed, %d gross%n",
                name,
                sorted.size(),
                sorted.getFirst(),
                sorted.get(sorted.size() / 2),
                sorted.getLast(),
                sorted.stream().filter(score -> score >= Margins.DISPUTED_SCORE).count(),
                sorted.stream().filter(score -> score >= Margins.GROSS_SCORE).count());
        return scores;
    }
}
