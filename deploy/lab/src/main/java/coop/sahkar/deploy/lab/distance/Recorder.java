package coop.sahkar.deploy.lab.distance;

import com.google.common.collect.Lists;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.worker.draft.Candidate;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.draft.DraftRecorder;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.ChatTemplates;
import coop.sahkar.worker.prompt.ChatTurn;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.TokenSampler;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Runs the real models in this process, to record what an emulation replays. */
public final class Recorder {
    private static final int BATCH_ROWS = 128;

    /** An upper bound on a prompt of {@link TextKind} with its chat template. */
    private static final int MAX_PROMPT_TOKENS = 384;

    /** The texts that share a batch of the draft model. */
    private static final int DRAFTED_TEXTS = 8;

    private final LlamaLibrary library;
    private final Consumer<String> progress;

    /** The recorded texts, and the width of the target model's hidden states. */
    public record Recording(int width, List<RecordedText> texts) {}

    public Recorder(LlamaLibrary library, Consumer<String> progress) {
        this.library = library;
        this.progress = progress;
    }

    /**
     * Records the texts of these kinds.
     *
     * @param cache a file that keeps the target model's completions for later runs; may be null
     * @throws BenchException if that file belongs to another model or length
     */
    public Recording record(
            Path target, Path draft, List<TextKind> kinds, int maxTokens, @Nullable Path cache)
            throws IOException, StageException {
        String header =
                "Sahkar recording of %s, %d bytes, %d tokens of %s"
                        .formatted(target.getFileName(), Files.size(target), maxTokens, kinds);
        List<RecordedText> texts = new ArrayList<>();
        try (LlamaModel model = LlamaModel.load(library, target, 0);
                GgufFile file = GgufFile.open(target)) {

            if (cache != null && Files.exists(cache)) {
                texts.addAll(read(cache, header));
            } else {
                for (TextKind kind : kinds) {
                    progress.accept("generating " + kind.label());
                    texts.addAll(
                            generate(model, ChatTemplates.of(file.metadata()), kind, maxTokens));
                }
                if (cache != null) {
                    Files.write(
                            cache,
                            Stream.concat(
                                            Stream.of(header),
                                            texts.stream().map(RecordedText::format))
                                    .toList());
                }
            }
            progress.accept("running the draft model");
            texts.removeIf(text -> text.completionLength() <= 1);
            return new Recording(
                    model.width(), withCandidates(texts, model.vocabulary(), draft, maxTokens));
        }
    }

    private static List<RecordedText> read(Path cache, String header) throws IOException {
        List<String> lines = Files.readAllLines(cache);
        String error =
                cache
                        + " is not a recording of this model with these texts and this many tokens; delete it, or name another file.";
        if (lines.isEmpty() || !lines.getFirst().equals(header)) {
            throw new BenchException(error);
        }
        try {
            return lines.stream()
                    .skip(1)
                    .filter(line -> !line.isBlank())
                    .map(RecordedText::parse)
                    .toList();
        } catch (IllegalArgumentException e) {
            throw new BenchException(error, e);
        }
    }

    private static LlamaStage open(LlamaModel model, int texts, int sequencesPerText, int maxTokens)
            throws StageException {
        int threads = Runtime.getRuntime().availableProcessors();
        return model.openUnsplit(
                new StageOptions(
                        threads,
                        texts * (MAX_PROMPT_TOKENS + maxTokens),
                        texts * sequencesPerText,
                        BATCH_ROWS,
                        StageOptions.KvType.F16));
    }

    private static int[] prompt(String question, Vocabulary vocabulary, ChatTemplate template) {
        ChatTemplate.Rendering rendering =
                template.render(
                        List.of(new ChatTurn("user", question)),
                        true,
                        LocalDateTime.of(2026, 1, 1, 0, 0));
        return vocabulary.tokenize(
                rendering instanceof ChatTemplate.Rendered chat ? chat.text() : question,
                false,
                true);
    }

    /** Generates all completions of one kind side by side, one sequence each. */
    private static List<RecordedText> generate(
            LlamaModel model, ChatTemplate template, TextKind kind, int maxTokens)
            throws StageException {
        List<RecordedText> texts = new ArrayList<>();
        for (String question : kind.prompts()) {
            int[] tokens = prompt(question, model.vocabulary(), template);
            DistanceRow.TEMPERATURES.forEach(temperature ->
                    texts.add(
                            new RecordedText(
                                    kind,
                                    temperature,
                                    texts.size() + 1,
                                    tokens.length,
                                    tokens,
                                    List.of())));
        }
        try (LlamaStage stage = open(model, texts.size(), 1, maxTokens);
                Arena arena = Arena.ofConfined()) {
            BatchInput rows = new BatchInput(arena, BATCH_ROWS, model.width());
            for (int i = 0; i < texts.size(); i++) {
                if (i % DistanceRow.TEMPERATURES.size() == 0) {
                    computeAllButLast(stage, rows, i, texts.get(i));
                } else {
                    stage.branch(i - 1, i, 0, texts.get(i).promptLength() - 1);
                }
            }
            List<Integer> running =
                    new ArrayList<>(IntStream.range(0, texts.size()).boxed().toList());
            for (int step = 0; step < maxTokens && !running.isEmpty(); step++) {
                running = decode(stage, rows, model.vocabulary(), texts, running);
            }
        }
        return texts;
    }

    /** Appends one token to each running text, and returns those that continue. */
    private static List<Integer> decode(
            LlamaStage stage,
            BatchInput rows,
            Vocabulary vocabulary,
            List<RecordedText> texts,
            List<Integer> running)
            throws StageException {
        rows.clear();
        for (int sequence : running) {
            int[] tokens = texts.get(sequence).tokens();
            rows.add(tokens[tokens.length - 1], tokens.length - 1, sequence, true);
        }
        stage.compute(rows);
        List<Integer> continuing = new ArrayList<>();
        for (int row = 0; row < running.size(); row++) {
            RecordedText text = texts.get(running.get(row));
            int length = text.tokens().length;
            int[] longer = Arrays.copyOf(text.tokens(), length + 1);
            try (TokenSampler sampler = stage.newSampler(text.sampling())) {
                longer[length] = sampler.sample(stage.logits(row), length, longer);
            }
            if (!vocabulary.isEndOfGeneration(longer[length])) {
                texts.set(
                        running.get(row),
                        new RecordedText(
                                text.kind(),
                                text.temperature(),
                                text.seed(),
                                text.promptLength(),
                                longer,
                                List.of()));
                continuing.add(running.get(row));
            }
        }
        return continuing;
    }

    private List<RecordedText> withCandidates(
            List<RecordedText> texts, Vocabulary target, Path draft, int maxTokens)
            throws IOException, StageException {
        List<RecordedText> drafted = new ArrayList<>();
        try (LlamaModel model = LlamaModel.load(library, draft, 0);
                GgufFile file = GgufFile.open(draft);
                LlamaStage stage =
                        open(model, DRAFTED_TEXTS, DraftRecorder.SEQUENCES_PER_TEXT, maxTokens);
                Arena arena = Arena.ofConfined()) {
            var pairing =
                    new DraftModel.Pairing(
                            target, ChatTemplates.of(file.metadata()), stage.shape().kvCells());
            DraftRecorder recorder = new DraftRecorder(stage, model.vocabulary(), pairing, arena);
            for (List<RecordedText> group : Lists.partition(texts, DRAFTED_TEXTS)) {
                Iterator<List<List<Candidate>>> candidates =
                        recorder.record(group.stream().map(Recorder::forDrafts).toList())
                                .iterator();
                for (RecordedText text : group) {
                    drafted.add(
                            new RecordedText(
                                    text.kind(),
                                    text.temperature(),
                                    text.seed(),
                                    text.promptLength(),
                                    text.tokens(),
                                    candidates.next()));
                }
            }
        }
        return drafted;
    }

    private static DraftRecorder.Text forDrafts(RecordedText text) {
        return new DraftRecorder.Text(
                text.tokens(),
                text.promptLength(),
                (vocabulary, template) -> prompt(text.question(), vocabulary, template),
                text.sampling());
    }

    private static void computeAllButLast(
            LlamaStage stage, BatchInput rows, int sequence, RecordedText text)
            throws StageException {
        int end = text.tokens().length - 1;
        for (int first = 0; first < end; first += BATCH_ROWS) {
            rows.clear();
            for (int position = first; position < Math.min(end, first + BATCH_ROWS); position++) {
                rows.add(text.tokens()[position], position, sequence, false);
            }
            stage.compute(rows);
        }
    }
}
