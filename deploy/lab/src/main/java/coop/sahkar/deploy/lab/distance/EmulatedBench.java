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

/** Replays recorded texts through an {@link EmulatedRing}, with and without drafts. */
public final class EmulatedBench {
    private final EmulatedRing.Setup setup;

    /**
     * The time to the first token of a long prompt. The component names are JSON keys.
     *
     * @param f16Millis with the rows of released workers
     */
    public record FirstToken(int promptTokens, double f16Millis, double millis) {}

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
