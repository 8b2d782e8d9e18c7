package coop.sahkar.deploy.lab.distance;

import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.head.GenerationEnd;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;

/**
 * The cases of {@code bench --machines} on an {@link EmulatedRing}. One machine is an imagined one
 * with room for all layers. The limit is the best that equal batches can do if hops cost only their
 * links' time; it is computed apart from the engines' own model.
 */
public final class EmulatedMachines {
    private static final int CHAT_PROMPT_TOKENS = 16;

    /** A chat outlasts every measurement. */
    private static final int CHAT_TOKENS = 12_000;

    private static final int CHAT = 0;
    private static final int PROMPT = 1;
    private static final int WARM_UP = 2;

    private final EmulatedRing.Setup setup;
    private final Scaling.Workload workload;

    public EmulatedMachines(EmulatedRing.Setup setup, Scaling.Workload workload) {
        this.setup = setup;
        this.workload = workload;
    }

    public List<Scaling> run() {
        int tokens = workload.promptTokens();
        double oneMachine =
                1000
                        * tokens
                        / (Math.ceilDiv(tokens, ModelFootprint.GPU_ROWS)
                                * oneMachineMillis(
                                        (double) tokens
                                                / Math.ceilDiv(tokens, ModelFootprint.GPU_ROWS)));
        List<Scaling> results = new ArrayList<>();
        results.add(decode("one chat", 1));
        results.add(
                result(
                        "a prompt of " + tokens,
                        tokens / complete(warmRing(), PROMPT),
                        oneMachine,
                        prefillLimit(tokens)));
        workload.concurrencies()
                .forEach(requests -> results.add(decode(requests + " requests", requests)));

        EmulatedRing shared = chatting(1);
        long before = shared.tokens();
        double seconds = complete(shared, PROMPT);
        // Up to the chat's next token, since a short prompt lasts for only a few.
        double chatSeconds = seconds + 1 / speed(shared, 1);
        results.add(
                result(
                        "a chat beside the prompt",
                        (shared.tokens() - before - 1) / chatSeconds,
                        1000 / oneMachineMillis(1),
                        decodeLimit(1)));
        results.add(
                result(
                        "the prompt beside that chat",
                        tokens / seconds,
                        oneMachine,
                        prefillLimit(tokens)));
        return results;
    }

    private static Scaling result(String name, double pool, double oneMachine, double limit) {
        return Scaling.of(name, List.of(new Scaling.Round(pool, oneMachine, 0, limit)));
    }

    /** No token repeats, so no drafts are found. */
    private static RecordedText text(int prompt, int completion) {
        return new RecordedText(
                TextKind.PROSE,
                0,
                0,
                prompt,
                IntStream.range(0, prompt + completion).toArray(),
                List.of());
    }

    /** Returns a ring that has served one short chat. */
    private EmulatedRing warmRing() {
        EmulatedRing ring =
                new EmulatedRing(
                        setup,
                        EmulatedRing.Mode.PIPELINED,
                        List.of(
                                text(CHAT_PROMPT_TOKENS, CHAT_TOKENS),
                                text(workload.promptTokens(), 1),
                                text(CHAT_PROMPT_TOKENS, workload.tokens())));
        var _ = complete(ring, WARM_UP);
        return ring;
    }

    private static double complete(EmulatedRing ring, int text) {
        List<GenerationEnd> ends = new ArrayList<>();
        ring.generate(text, ends::add);
        return ring.runUntil(() -> !ends.isEmpty());
    }

    private EmulatedRing chatting(int chats) {
        EmulatedRing ring = warmRing();
        IntStream.range(0, chats).forEach(_ -> ring.generate(CHAT, _ -> {}));
        var _ = speed(ring, chats * CHAT_PROMPT_TOKENS);
        return ring;
    }

    private static double speed(EmulatedRing ring, int tokens) {
        long before = ring.tokens();
        double seconds = ring.runUntil(() -> ring.tokens() >= before + tokens);
        return (ring.tokens() - before) / seconds;
    }

    private Scaling decode(String name, int requests) {
        return result(
                name,
                speed(chatting(requests), requests * workload.tokens()),
                1000 * requests / oneMachineMillis(requests),
                decodeLimit(requests));
    }

    private double oneMachineMillis(double rows) {
        return setup.stages() * stageMillis(rows).min().orElseThrow();
    }

    private DoubleStream stageMillis(double rows) {
        return IntStream.range(0, setup.stages())
                .mapToDouble(stage -> setup.batchMillis(stage, rows));
    }

    private double wireMillis(double rows) {
        return rows * setup.codec().bytes(setup.width()) * setup.link().nanosPerByte() / 1e6;
    }

    private double slowestMillis(double rows) {
        return Math.max(stageMillis(rows).max().orElseThrow(), wireMillis(rows));
    }

    private double roundTripMillis(double rows) {
        return stageMillis(rows).sum()
                + setup.stages() * setup.link().delayMillis()
                + (setup.stages() - 1) * wireMillis(rows);
    }

    private double decodeLimit(int requests) {
        return 1000
                * requests
                / IntStream.rangeClosed(1, requests)
                        .mapToDouble(batches ->
                                Math.max(
                                        batches * slowestMillis((double) requests / batches),
                                        roundTripMillis((double) requests / batches)))
                        .min()
                        .orElseThrow();
    }

    private double prefillLimit(int tokens) {
        return 1000
                * tokens
                / IntStream.rangeClosed(1, Math.min(tokens, ModelFootprint.GPU_ROWS))
                        .mapToDouble(rows ->
                                ((double) tokens / rows - 1) * slowestMillis(rows)
                                        + roundTripMillis(rows))
                        .min()
                        .orElseThrow();
    }
}
