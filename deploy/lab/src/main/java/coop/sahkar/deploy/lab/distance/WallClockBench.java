package coop.sahkar.deploy.lab.distance;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.SamplingMessage;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** Runs the prompts of each {@link TextKind} on a pool of real workers, with and without drafts. */
public final class WallClockBench implements AutoCloseable {
    /** Without drafts every token takes the same time, so fewer are enough. */
    private static final int MAX_PLAIN_TOKENS = 16;

    private final String modelId;
    private final ManagedChannel channel;
    private final LongSupplier linkBytes;
    private final int tokens;

    /**
     * Prepares the benchmark.
     *
     * @param linkBytes counts the bytes between the workers
     * @param tokens the length of each completion
     */
    public WallClockBench(DemoPool pool, LongSupplier linkBytes, int tokens) {
        this.modelId = pool.modelId();
        this.channel = Transport.OPEN.to(pool.address(), PeerRule.COORDINATOR).build();
        this.linkBytes = linkBytes;
        this.tokens = tokens;
    }

    /** Lets the workers compile their code and measure their batches and links. */
    public void warmUp() {
        generate(
                "Count from one to fifty.",
                0,
                Math.min(tokens, 2 * MAX_PLAIN_TOKENS),
                true,
                new DistanceRow.Totals());
    }

    /**
     * Measures these kinds of text at every temperature.
     *
     * @param prompts how many of each kind
     * @param plainIsSteady true if the network dominates, so that short plain completions suffice
     * @param rpc llama.cpp's server with remote layers, which is measured in turn; may be null
     */
    public List<DistanceRow> run(
            List<TextKind> kinds,
            int prompts,
            boolean plainIsSteady,
            @Nullable InferenceClient rpc,
            Consumer<String> progress) {
        List<DistanceRow> rows = new ArrayList<>();
        int plainTokens = plainIsSteady ? Math.min(tokens, MAX_PLAIN_TOKENS) : tokens;
        for (TextKind kind : kinds) {
            for (double temperature : DistanceRow.TEMPERATURES) {
                progress.accept("%s at temperature %s".formatted(kind.label(), temperature));
                DistanceRow.Totals plain = new DistanceRow.Totals();
                DistanceRow.Totals drafted = new DistanceRow.Totals();
                for (String prompt : kind.prompts().stream().limit(prompts).toList()) {
                    generate(prompt, temperature, plainTokens, false, plain);
                    generate(prompt, temperature, tokens, true, drafted);
                }
                Map<String, Double> others =
                        rpc == null
                                ? Map.of()
                                : Map.of("its RPC", measureRpc(rpc, temperature, plainTokens));
                rows.add(drafted.toRow(kind, temperature, plain, others));
            }
        }
        return rows;
    }

    /** The text does not matter without drafts, and a short prompt saves time. */
    private static double measureRpc(InferenceClient rpc, double temperature, int maxTokens) {
        GenerationOptions options =
                GenerationOptions.builder()
                        .temperature((float) temperature)
                        .maxTokens(maxTokens)
                        .build();
        return rpc.complete(InferenceRequest.prompt("any", "It was a cold morning").with(options))
                .tokensPerSecond();
    }

    private void generate(
            String prompt,
            double temperature,
            int maxTokens,
            boolean drafts,
            DistanceRow.Totals totals) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel(modelId)
                        .setChat(
                                Chat.newBuilder()
                                        .addMessages(
                                                ChatMessage.newBuilder()
                                                        .setRole("user")
                                                        .setContent(prompt)))
                        .setMaxTokens(maxTokens)
                        .setSampling(
                                SamplingMessage.newBuilder()
                                        .setTemperature((float) temperature)
                                        .setSeed(1))
                        .setWithoutDrafts(!drafts)
                        .build();
        long bytesAtFirstToken = -1;
        try {
            for (Iterator<GenerationEvent> events =
                            GenerationGrpc.newBlockingStub(channel).generate(request);
                    events.hasNext(); ) {
                GenerationEvent event = events.next();
                if (event.hasFailed()) {
                    throw new BenchException(
                            "A generation failed: " + event.getFailed().getProblem().getMessage());
                } else if (event.hasDelta() && bytesAtFirstToken < 0) {
                    bytesAtFirstToken = linkBytes.getAsLong();
                } else if (event.hasFinished()) {
                    Finished end = event.getFinished();
                    totals.add(
                            end.getCompletionTokens(),
                            end.getDrafts(),
                            end.getDraftsRight(),
                            end.getDecodeMicros());
                    totals.addBytes(
                            bytesAtFirstToken < 0 ? 0 : linkBytes.getAsLong() - bytesAtFirstToken);
                }
            }
        } catch (StatusRuntimeException e) {
            throw new BenchException("A generation failed: " + SpokenStatus.of(e.getStatus()), e);
        }
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
