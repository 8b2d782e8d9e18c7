package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.HeapBudget;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** The engines of shards on a {@link StandInGpu}, whose clock follows its uploads. */
final class StandInRing implements Links, GenerationSink {
    /** 12 GB/s. */
    private static final int BYTES_PER_NANO = 12;

    private static final long ROW_NANOS = 100_000;

    private final Map<RouteStage, SteppedEngine> engines = new LinkedHashMap<>();
    private final LoadedStage head;
    private int finished;

    StandInRing(StandInGpu gpu, List<LoadedStage> stages, long lentBytes) {
        head = stages.getFirst();
        EngineLimits limits =
                EngineLimits.builder().queueBytes(HeapBudget.of(lentBytes).inboundBytes()).build();
        for (LoadedStage stage : stages) {
            engines.put(
                    new RouteStage("w" + engines.size(), "", stage.stage().shape().span()),
                    new SteppedEngine(
                            stage,
                            this,
                            limits,
                            LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                            BatchPolicy.DEFAULT,
                            RouteProvider.NONE,
                            () -> gpu.get(StandInGpu.Field.BYTES_FROM_HOST) / BYTES_PER_NANO));
        }
    }

    /** Generates one token after a prompt. */
    void prefill(int tokens) {
        int session = finished + 1;
        List<RouteStage> route = List.copyOf(engines.keySet());
        Ticket ticket =
                new Ticket(
                        new SessionId(0, session),
                        1,
                        "m",
                        head.stage().shape().blockCount(),
                        route,
                        "",
                        tokens + 1,
                        Long.MAX_VALUE,
                        1);
        engines.values()
                .iterator()
                .next()
                .start(
                        new GenerationStart(
                                new SealedTicket(ticket, new byte[0], new byte[0], ""),
                                Sampling.builder().build(),
                                new int[tokens],
                                new int[0],
                                0,
                                1,
                                new TextAssembler(
                                        Objects.requireNonNull(head.vocabulary()), List.of(), 0),
                                this,
                                1,
                                0,
                                new Drafter(),
                                PromptImages.none(),
                                false));
        for (int step = 0; step < tokens; step++) {
            for (SteppedEngine engine : engines.values()) {
                if (engine.processMailbox()) {
                    engine.compute(ROW_NANOS * engine.schedule());
                }
            }
        }
        assertThat(finished).isEqualTo(session);
    }

    @Override
    public void send(RouteStage to, StageMessage message) {
        assertThat(Objects.requireNonNull(engines.get(to)).offer(message)).isTrue();
    }

    @Override
    public HiddenCodec codec(RouteStage to) {
        return HiddenCodec.F16;
    }

    @Override
    public void onFinished(GenerationEnd end) {
        finished++;
    }

    @Override
    public void onFailed(Problem problem, String workerId) {
        throw new AssertionError(problem.message());
    }

    @Override
    public void onHeadLeaving() {}

    @Override
    public void onRerouted(SealedTicket route, long repairMicros) {}

    @Override
    public void onDelta(int position, int[] tokens, String text) {}

    @Override
    public void onPrefill(int positions) {}
}
