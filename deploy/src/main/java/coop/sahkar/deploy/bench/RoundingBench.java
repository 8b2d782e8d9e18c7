package coop.sahkar.deploy.bench;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * How far the width of a batch moves a model's choice: answers are computed token by token, as they
 * are generated, and once more all at once, as a stage does that takes a lost one's place.
 */
public final class RoundingBench {
    private static final List<String> QUESTIONS =
            List.of(
                    "What is a worker?",
                    "Why is the sky blue?",
                    "How do I bake bread?",
                    "What is a co-operative?",
                    "Who was the first to fly?");

    /** More than a question has. */
    private static final int PROMPT_TOKENS = 128;

    private final LlamaModel model;
    private final LlamaStage stage;
    private final BatchInput rows;
    private final List<Double> moved = new ArrayList<>();
    private final List<Double> turned = new ArrayList<>();

    /**
     * What was found; in logits.
     *
     * @param moved for each token, by how much the lead of the likeliest over the next changed
     * @param turned how large the lead was where another token became the likeliest
     */
    public record Result(List<Double> moved, List<Double> turned) {
        public Result {
            moved = List.copyOf(moved);
            turned = List.copyOf(turned);
        }
    }

    /** The two likeliest tokens, by how much the first leads. */
    private record TopTwo(int best, int next, double lead) {
        static TopTwo of(MemorySegment logits) {
            int best = 0;
            int next = 1;
            for (int id = 1; id < logits.byteSize() / Float.BYTES; id++) {
                if (at(logits, id) > at(logits, best)) {
                    next = best;
                    best = id;
                } else if (id != next && at(logits, id) > at(logits, next)) {
                    next = id;
                }
            }
            return new TopTwo(best, next, at(logits, best) - at(logits, next));
        }
    }

    private RoundingBench(LlamaModel model, LlamaStage stage, Arena arena) {
        this.model = model;
        this.stage = stage;
        this.rows = new BatchInput(arena, BaselineModel.CHUNK, model.width());
    }

    /**
     * Measures a model in this process.
     *
     * @param tokens of each answer at most
     */
    public static Result measure(LlamaLibrary library, Path file, int threads, int tokens)
            throws StageException {
        try (LlamaModel model = LlamaModel.load(library, file, 0);
                LlamaStage stage =
                        model.openStage(
                                new Span(0, model.blocks()),
                                model.blocks(),
                                BaselineModel.options(threads, PROMPT_TOKENS + tokens));
                Arena arena = Arena.ofConfined()) {
            RoundingBench bench = new RoundingBench(model, stage, arena);
            for (String question : QUESTIONS) {
                bench.answer("Question: %s\nAnswer:".formatted(question), tokens);
            }
            return new Result(bench.moved, bench.turned);
        }
    }

    private void answer(String prompt, int tokens) throws StageException {
        int[] text = model.vocabulary().tokenize(prompt, true, false);
        int begin = text.length;
        List<TopTwo> choices = new ArrayList<>();
        stage.truncate(0, 0);
        compute(text, 0, begin - 1, choices);
        while (choices.size() < tokens) {
            int best = choices.getLast().best();
            if (model.vocabulary().endsGeneration(best)) {
                break;
            }
            text = Arrays.copyOf(text, text.length + 1);
            text[text.length - 1] = best;
            compute(text, text.length - 1, text.length - 1, choices);
        }
        stage.truncate(0, 0);
        List<TopTwo> again = new ArrayList<>();
        compute(text, 0, begin - 1, again);
        for (int i = 0; i < choices.size(); i++) {
            compare(choices.get(i), again.get(i));
        }
    }

    private void compare(TopTwo once, TopTwo again) {
        boolean same = once.best() == again.best();
        moved.add(same ? Math.abs(once.lead() - again.lead()) : once.lead() + again.lead());
        if (!same) {
            turned.add(once.lead());
        }
    }

    /** Computes a text from a position on; there are choices from another one on. */
    private void compute(int[] text, int from, int firstChoice, List<TopTwo> choices)
            throws StageException {
        for (int begin = from; begin < text.length; begin += BaselineModel.CHUNK) {
            int end = Math.min(begin + BaselineModel.CHUNK, text.length);
            rows.clear();
            for (int at = begin; at < end; at++) {
                rows.add(text[at], at, 0, at >= firstChoice);
            }
            stage.compute(rows);
            for (int at = Math.max(begin, firstChoice); at < end; at++) {
                choices.add(TopTwo.of(stage.logits(at - begin)));
            }
        }
    }

    private static double at(MemorySegment logits, int id) {
        return logits.getAtIndex(ValueLayout.JAVA_FLOAT, id);
    }
}
