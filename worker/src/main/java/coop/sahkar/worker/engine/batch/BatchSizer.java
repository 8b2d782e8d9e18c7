package coop.sahkar.worker.engine.batch;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.HopCost;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageTimes;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;

/**
 * Sizes a stage's batches by measured costs: its own and, on a head, those that surveys bring back
 * from the other stages. They outlast a generation, so that a prompt's first chunk has the right
 * size.
 */
public final class BatchSizer {
    /** The most stages whose costs are remembered. */
    private static final int MAX_STAGES = 256;

    /**
     * How a head feeds a prompt.
     *
     * @param rows the size of the next chunk
     * @param windowRows it waits while this many rows have not reached the tail
     */
    public record Prefill(int rows, int windowRows) {}

    private final BatchCost cost;
    private final int defaultCreditRows;
    private final SequencedMap<RouteStage, HopCost> surveyed = new LinkedHashMap<>();
    private Contention contention = Contention.NONE;

    /**
     * Creates a sizer that has measured nothing.
     *
     * @param defaultCreditRows the largest chunk for a stage that has not reported its own
     */
    public BatchSizer(Stage stage, BatchPolicy policy, int defaultCreditRows) {
        this.cost =
                new BatchCost(
                        Math.min(stage.shape().maxRows(), policy.maxChunkRows()),
                        stage.uploadsWeights());
        this.defaultCreditRows = defaultCreditRows;
    }

    /** This stage's times. */
    public StageTimes times() {
        return cost.times();
    }

    /** True once a batch as small as those of drafts was measured. */
    public boolean knowsNarrowBatches() {
        return cost.knowsNarrowBatches();
    }

    void onComputed(BatchInput rows, long nanos, Contention met) {
        contention = met;
        double positions = 0;
        for (int row = 0; row < rows.count(); row++) {
            positions += rows.position[row];
        }
        cost.record(rows.count(), positions / rows.count(), nanos);
    }

    /** Records a survey's result, if it has a hop for each stage. */
    public void onSurvey(List<RouteStage> route, List<HopCost> hops) {
        for (int i = 0; hops.size() == route.size() && i < hops.size(); i++) {
            surveyed.putLast(route.get(i), hops.get(i));
            if (surveyed.size() > MAX_STAGES) {
                surveyed.pollFirstEntry();
            }
        }
    }

    /**
     * Returns the costs of the stages that this one sizes a session's batches for: only itself,
     * unless it is the head. A stage that has not reported is taken to be like this one.
     */
    private RouteTimes route(StageSession session, double depth) {
        HopCost assumed = new HopCost(times(), 0, 0, defaultCreditRows, false, 0);
        if (session.index() > 0 || session.forwardsTo() == null) {
            return new RouteTimes(List.of(assumed), depth, contention.sharesCores());
        }
        List<HopCost> hops = new ArrayList<>();
        for (RouteStage stage : session.ticket().stages()) {
            HopCost hop = surveyed.getOrDefault(stage, assumed);
            hops.add(
                    hops.isEmpty()
                            ? new HopCost(
                                    times(),
                                    hop.linkRowNanos(),
                                    hop.delayNanos(),
                                    hop.creditRows(),
                                    false,
                                    contention.coresId())
                            : hop);
        }
        return new RouteTimes(hops, depth, contention.sharesCores());
    }

    /** Returns the round trip of the fastest chat beside a prompt; 0 if there is none. */
    double chatNanos(StageSession prompt, List<StageSession> all) {
        int depth =
                route(prompt, 0).hops().stream().anyMatch(HopCost::hasOtherChats)
                        ? 0
                        : Integer.MAX_VALUE;
        for (StageSession session : all) {
            if (session != prompt && session.isPastPrompt()) {
                depth = Math.min(depth, session.held());
            }
        }
        return depth == Integer.MAX_VALUE ? 0 : route(prompt, depth).roundTripNanos(1);
    }

    /**
     * Plans the next chunk of a head's prompt. A single tile is not divided for the sake of chats.
     */
    public Prefill prefill(
            StageSession session, HeadGeneration generation, List<StageSession> all) {
        int rows =
                Math.min(
                        generation.unfedRows(), session.profile().rowsToBoundary(generation.fed()));
        int laterRows = -rows;
        for (StageSession each : all) {
            HeadGeneration other = each.generation();
            laterRows +=
                    other == null || (each != session && other.isDecoding())
                            ? 0
                            : other.unfedRows() + each.waitingRows();
        }
        RouteTimes route =
                route(session, generation.fed() + Math.min(rows, times().maxRows()) / 2.0);
        boolean brief =
                generation.lastChunkRows() == 0 && generation.unfedRows() <= StageTimes.TILE_ROWS;
        double chatNanos = chatNanos(session, all);
        int next =
                new ChunkPlanner(
                                route,
                                rows,
                                laterRows,
                                generation.lastChunkRows(),
                                brief ? 0 : chatNanos)
                        .nextRows();
        int size = Math.max(next, generation.lastChunkRows());
        return new Prefill(next, size * route.chunksInFlight(size, chatNanos > 0));
    }

    /** Returns how many of these queued rows to compute at once, if no head has planned that. */
    int batchRows(StageSession first, int rows, double chatNanos) {
        // Such batches vary with timing anyway, so they count as following a narrow one.
        return new ChunkPlanner(route(first, first.held()), rows, 0, 1, chatNanos).nextRows();
    }

    PrefillPacer.Cycle cycle(StageSession prompt, int rows, List<StageSession> all) {
        return PrefillPacer.Cycle.of(route(prompt, prompt.held()), rows, chatNanos(prompt, all));
    }

    /** Divides a head's decoding sessions, by the route of the one that is next. */
    DecodeWindow.Grouping grouping(StageSession first, List<StageSession> all) {
        int decoding = 0;
        double positions = 0;
        for (StageSession session : all) {
            HeadGeneration generation = session.generation();
            if (generation != null && generation.isDecoding()) {
                decoding++;
                positions += session.held();
            }
        }
        if (decoding <= 1) {
            return DecodeWindow.Grouping.SINGLE;
        }
        RouteTimes route = route(first, positions / decoding);
        int rows = route.decodeRows(decoding);
        return new DecodeWindow.Grouping(
                rows, Math.ceilDiv(decoding, rows), route.roundTripNanos(rows));
    }
}
