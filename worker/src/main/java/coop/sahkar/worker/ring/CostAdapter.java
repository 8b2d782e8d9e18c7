package coop.sahkar.worker.ring;

import coop.sahkar.proto.v1.BatchTimes;
import coop.sahkar.proto.v1.CostSurvey;
import coop.sahkar.worker.stage.HopCost;
import coop.sahkar.worker.stage.RouteCost;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageTimes;

/** Converts measured costs to and from protobuf. */
public final class CostAdapter {
    private static final double MAX_NANOS = 3.6e12;

    private CostAdapter() {}

    public static BatchTimes toWire(StageTimes times) {
        return BatchTimes.newBuilder()
                .setNarrow(toWire(times.narrow()))
                .setWide(toWire(times.wide()))
                .setMinWideRows(times.minWideRows())
                .setMaxRows(times.maxRows())
                .setMeasured(times.measured())
                .build();
    }

    private static BatchTimes.Terms toWire(StageTimes.Terms terms) {
        return BatchTimes.Terms.newBuilder()
                .setBatchNanos((float) terms.batchNanos())
                .setRowNanos((float) terms.rowNanos())
                .setAttentionNanos((float) terms.attentionNanos())
                .build();
    }

    static CostSurvey.Hop toWire(HopCost hop) {
        return CostSurvey.Hop.newBuilder()
                .setTimes(toWire(hop.times()))
                .setLinkRowNanos((float) hop.linkRowNanos())
                .setDelayNanos((float) hop.delayNanos())
                .setCreditRows(hop.creditRows())
                .setHasOtherChats(hop.hasOtherChats())
                .setCoresId(hop.coresId())
                .build();
    }

    static CostSurvey toWire(StageMessage.CostSurvey survey) {
        RouteCost cost = survey.cost();
        return CostSurvey.newBuilder()
                .setSessionHigh(survey.session().high())
                .setSessionLow(survey.session().low())
                .setEpoch(survey.epoch())
                .setRound(survey.round())
                .setBranches(cost.branches())
                .setBatchMicros(cost.batchMicros())
                .setRowMicros(cost.rowMicros())
                .setMaxBatchMicros(cost.maxBatchMicros())
                .setMaxComputeRowMicros(cost.maxComputeRowMicros())
                .setMaxLinkRowMicros(cost.maxLinkRowMicros())
                .addAllHops(survey.hops().stream().map(CostAdapter::toWire).toList())
                .setWaitedMicros(survey.waitedMicros())
                .build();
    }

    static StageMessage.CostSurvey fromWire(CostSurvey wire, RingSession session, String sender)
            throws LinkViolation {
        if (session.stage == 0) {
            session.requireTail(sender, "a cost survey");
        } else {
            session.requirePrevious(sender, "a cost survey");
        }
        RouteCost cost =
                new RouteCost(
                        Math.max(0, wire.getBranches()),
                        Math.max(0, wire.getBatchMicros()),
                        Math.max(0, wire.getRowMicros()),
                        Math.max(0, wire.getMaxBatchMicros()),
                        Math.max(0, wire.getMaxComputeRowMicros()),
                        Math.max(0, wire.getMaxLinkRowMicros()));
        return new StageMessage.CostSurvey(
                session.ticket.session(),
                wire.getEpoch(),
                wire.getRound(),
                cost,
                wire.getHopsList().stream()
                        .limit(session.ticket.stages().size())
                        .map(CostAdapter::fromWire)
                        .toList(),
                Math.max(0, wire.getWaitedMicros()));
    }

    static HopCost fromWire(CostSurvey.Hop hop) {
        BatchTimes times = hop.getTimes();
        return new HopCost(
                new StageTimes(
                        fromWire(times.getNarrow()),
                        fromWire(times.getWide()),
                        rows(times.getMinWideRows()),
                        rows(times.getMaxRows()),
                        times.getMeasured()),
                nanos(hop.getLinkRowNanos()),
                nanos(hop.getDelayNanos()),
                rows(hop.getCreditRows()),
                hop.getHasOtherChats(),
                hop.getCoresId());
    }

    private static StageTimes.Terms fromWire(BatchTimes.Terms terms) {
        return new StageTimes.Terms(
                nanos(terms.getBatchNanos()),
                nanos(terms.getRowNanos()),
                nanos(terms.getAttentionNanos()));
    }

    /** A peer's time counts as between 0 and an hour, even if it is not a number. */
    private static double nanos(float reported) {
        return reported > 0 ? Math.min(reported, MAX_NANOS) : 0;
    }

    private static int rows(int reported) {
        return Math.clamp(reported, 1, StageTimes.MAX_ROWS);
    }
}
