package coop.sahkar.deploy.lab.distance;

import coop.sahkar.deploy.lab.distance.EmulatedRing.Mode;
import coop.sahkar.worker.head.GenerationEnd;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/** Replays recorded texts through an {@link EmulatedRing}, with and without drafts. */
public final class EmulatedBench {
    /**
     * With three drafts, this gives the 3.1 tokens per verification that one published run reached.
     */
    private static final double PUBLISHED_MTP_ACCEPTANCE = 0.83;

    /** The width of a typical large model. */
    private static final int MTP_MODEL_WIDTH = 5_120;

    private static final int MTP_PROMPT_TOKENS = 30;
    private static final int MTP_TOKENS = 4_000;

    private final EmulatedRing.Setup setup;

    /**
     * The time to the first token of a long prompt. The component names are JSON keys.
     *
     * @param f16Millis with the rows of released workers
     */
    public record FirstToken(int promptTokens, double f16Millis, double millis) {}

    /**
     * Tokens per second with multi-token prediction at an assumed acceptance. The component names
     * are JSON keys.
     *
     * @param acceptance the probability that a draft is right, if those before it are
     */
    public record Mtp(double acceptance, double plain, double drafted) {}

    public EmulatedBench(EmulatedRing.Setup setup) {
        this.setup = setup;
    }

    /** Measures every kind of text at every temperature. */
    public List<DistanceRow> run(List<RecordedText> recording, int clients) {
        List<DistanceRow> rows = new ArrayList<>();
        for (TextKind kind : TextKind.values()) {
            for (double temperature : DistanceRow.TEMPERATURES) {
                List<RecordedText> texts =
                        recording.stream()
                                .filter(text ->
                                        text.kind() == kind && text.temperature() == temperature)
                                .toList();
                if (texts.isEmpty()) {
                    continue;
                }
                Map<String, Double> others = new LinkedHashMap<>();
                others.put(
                        "one frame",
                        slowestClient(Mode.ONE_FRAME, texts, clients).tokensPerSecond());
                if (clients > 1) {
                    others.put("alone", slowestClient(Mode.PIPELINED, texts, 1).tokensPerSecond());
                }
                rows.add(
                        slowestClient(Mode.PIPELINED, texts, clients)
                                .toRow(
                                        kind,
                                        temperature,
                                        slowestClient(Mode.PLAIN, texts, clients),
                                        others));
            }
        }
        return rows;
    }

    private DistanceRow.Totals slowestClient(Mode mode, List<RecordedText> texts, int clients) {
        EmulatedRing ring = new EmulatedRing(setup, mode, texts);
        List<DistanceRow.Totals> all = new ArrayList<>();
        for (List<GenerationEnd> ends : ring.run(clients)) {
            DistanceRow.Totals totals = new DistanceRow.Totals();
            ends.forEach(end ->
                    totals.add(
                            end.completionTokens(),
                            end.drafts(),
                            end.draftsAccepted(),
                            end.decodeMicros()));
            totals.addBytes(ring.decodeBytes() / clients);
            all.add(totals);
        }
        return Collections.min(
                all, Comparator.comparingDouble(DistanceRow.Totals::tokensPerSecond));
    }

    /** Measures multi-token prediction at the published acceptance. */
    public Mtp mtp() {
        return mtp(PUBLISHED_MTP_ACCEPTANCE);
    }

    /** Uses a text that never repeats, so that the tail is the only source of drafts. */
    Mtp mtp(double acceptance) {
        int[] tokens = IntStream.range(0, MTP_PROMPT_TOKENS + MTP_TOKENS).map(i -> 2 * i).toArray();
        List<RecordedText> text =
                List.of(
                        new RecordedText(
                                TextKind.PROSE, 0, 0, MTP_PROMPT_TOKENS, tokens, List.of()));
        var large =
                new EmulatedRing.Setup(
                        setup.stages(), MTP_MODEL_WIDTH, setup.link(), setup.costs());
        ToDoubleFunction<Mode> speed =
                mode ->
                        (MTP_TOKENS - 1)
                                * 1e6
                                / new EmulatedRing(large, mode, text)
                                        .enableMtp(acceptance)
                                        .run(1)
                                        .getFirst()
                                        .getFirst()
                                        .decodeMicros();
        return new Mtp(
                acceptance, speed.applyAsDouble(Mode.PLAIN), speed.applyAsDouble(Mode.PIPELINED));
    }

    public FirstToken firstToken(int promptTokens) {
        List<RecordedText> text =
                List.of(
                        new RecordedText(
                                TextKind.PROSE,
                                0,
                                0,
                                promptTokens,
                                new int[promptTokens + 1],
                                List.of()));
        ToDoubleFunction<Mode> millis =
                mode ->
                        new EmulatedRing(setup, mode, text)
                                        .run(1)
                                        .getFirst()
                                        .getFirst()
                                        .firstTokenMicros()
                                / 1e3;
        return new FirstToken(
                promptTokens,
                millis.applyAsDouble(Mode.PLAIN),
                millis.applyAsDouble(Mode.PIPELINED));
    }
}
