package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.draft.RouteEstimate;
import coop.sahkar.worker.engine.batch.BatchSizer;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.HopCost;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.RouteCost;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage.CostSurvey;
import coop.sahkar.worker.stage.StageTimes;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;

/** Sends cost surveys round a head's routes, and adds a stage's own costs to those that pass. */
final class CostSurveyor {
    private final Stage stage;
    private final Links links;
    private final SessionTable table;
    private final FlowControl flow;
    private final BatchSizer sizer;

    /** With more sessions than this, none gets drafts. */
    private final int maxDraftingSessions;

    CostSurveyor(
            Stage stage,
            Links links,
            SessionTable table,
            FlowControl flow,
            BatchSizer sizer,
            int maxDraftingSessions) {
        this.stage = stage;
        this.links = links;
        this.table = table;
        this.flow = flow;
        this.sizer = sizer;
        this.maxDraftingSessions = maxDraftingSessions;
    }

    /** Starts the next survey of a generation's route, if it is due. */
    void startIfDue(StageSession session, HeadGeneration generation, long nowNanos) {
        RouteStage next = session.downstream();
        if (generation.isDone() || (next == null && !stage.recurrent())) {
            return;
        }
        RouteEstimate route = generation.pipeline().route();
        OptionalInt round = route.nextSurvey(table.size(), nowNanos);
        if (round.isEmpty()) {
            return;
        }
        boolean drafts =
                table.size() <= maxDraftingSessions
                        && generation.allowsDrafts()
                        && !session.wantsEmbedding();
        CostSurvey empty =
                new CostSurvey(
                        session.id(),
                        session.epoch(),
                        round.getAsInt(),
                        drafts ? RouteCost.ZERO : RouteCost.NO_DRAFTS,
                        List.of(),
                        0);
        if (next == null) {
            route.onSurvey(withOwnCost(session, empty, 0), nowNanos);
        } else {
            links.send(next, withOwnCost(session, empty, 0));
        }
    }

    /** Adds this stage's cost to a survey and passes it on; the head receives the result. */
    void onSurvey(StageSession session, CostSurvey survey, long arrivedNanos, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            links.send(receiver(session), withOwnCost(session, survey, nowNanos - arrivedNanos));
        } else {
            generation.pipeline().route().onSurvey(survey, arrivedNanos);
            sizer.onSurvey(session.ticket().stages(), survey.hops());
        }
    }

    private static RouteStage receiver(StageSession session) {
        return Objects.requireNonNullElse(session.downstream(), session.ticket().head());
    }

    private CostSurvey withOwnCost(StageSession session, CostSurvey survey, long waitedNanos) {
        RouteStage next = session.downstream();
        double linkRowNanos = next == null ? 0 : links.nanosPerByte(next) * flow.rowBytes(next);
        StageTimes times = sizer.times();
        boolean hasOtherChats = false;
        for (StageSession other : table.all()) {
            hasOtherChats |=
                    other.isPastPrompt() && !other.ticket().head().equals(session.ticket().head());
        }
        List<HopCost> hops = new ArrayList<>(survey.hops());
        hops.add(
                new HopCost(
                        times,
                        linkRowNanos,
                        (double) links.delayNanos(receiver(session)),
                        flow.chunkRows(receiver(session)),
                        hasOtherChats,
                        stage.contention().coresId()));
        RouteCost own =
                RouteCost.ofStage(
                        sizer.knowsNarrowBatches() ? table.draftBranches() : 0,
                        times.nanos(1, session.held()),
                        times.narrow().rowNanosAt(session.held()),
                        linkRowNanos);
        long waitedMicros = survey.waitedMicros() + TimeUnit.NANOSECONDS.toMicros(waitedNanos);
        return new CostSurvey(
                session.id(),
                session.epoch(),
                survey.round(),
                survey.cost().plus(own),
                hops,
                Math.clamp(waitedMicros, 0, Integer.MAX_VALUE));
    }
}
