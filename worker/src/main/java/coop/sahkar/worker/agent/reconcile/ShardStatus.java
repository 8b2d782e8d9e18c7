package coop.sahkar.worker.agent.reconcile;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.LoadTestResult;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.ring.CostAdapter;
import org.jspecify.annotations.Nullable;

/**
 * The status of a shard, for reports to coordinators and for display.
 *
 * @param key model and span
 * @param phase lifecycle phase
 * @param bytesDone bytes downloaded and verified
 * @param bytesTotal total bytes; 0 while unknown
 * @param failure error message; empty unless the shard failed
 * @param stats stage statistics; null unless the shard is in memory
 * @param draftModel id of the running draft model; empty if there is none
 * @param draftProblem why the assigned draft model is not running; empty otherwise
 * @param encodesImages whether this head has loaded the model's projector
 * @param projectorProblem why it has not; empty otherwise
 * @param loadTest empty unless its model has had a load test
 * @param reasoning what its chat template supports; null unless it is a head that has been fetched
 */
public record ShardStatus(
        ShardKey key,
        ShardPhase phase,
        long bytesDone,
        long bytesTotal,
        String failure,
        @Nullable StageStats stats,
        String draftModel,
        String draftProblem,
        boolean encodesImages,
        String projectorProblem,
        LoadTestResult loadTest,
        @Nullable ReasoningSupport reasoning) {

    public ShardReport toReport() {
        ShardReport.Builder report =
                ShardReport.newBuilder()
                        .setModelId(key.modelId())
                        .setSpan(Wire.toWire(key.span()))
                        .setState(state())
                        .setBytesDone(bytesDone)
                        .setBytesTotal(bytesTotal)
                        .setFailure(failure)
                        .setDraftModel(draftModel)
                        .setDraftProblem(draftProblem)
                        .setEncodesImages(encodesImages)
                        .setProjectorProblem(projectorProblem);
        if (!loadTest.equals(LoadTestResult.getDefaultInstance())) {
            report.setLoadTest(loadTest);
        }
        if (reasoning != null) {
            report.setReasoning(reasoning.wireName());
        }
        if (stats != null) {
            report.setKvCells(stats.kvCells() + loadTest.getWithheldCells())
                    .setKvReserved(stats.kvReserved() + loadTest.getWithheldCells())
                    .setSessions(stats.sessions())
                    .setFlexSessions(stats.flex().sessions())
                    .setFlexReserved(stats.flex().cells())
                    .setMaxSessions(stats.flex().maxSessions())
                    .setQueuedRows(stats.queuedRows())
                    .setDecodeMicros(stats.decodeMicros())
                    .setRowsComputed(stats.rowsComputed())
                    .setLoneDecodeMicros(stats.soloDecodeMicros())
                    .setLoneTokenMicros(stats.soloRoundTripMicros())
                    .setLoneOutsideMicros(stats.soloOverheadMicros())
                    .setInnerHopMicros(stats.hopMicrosP50())
                    .setRepairs(stats.repairs())
                    .setReopened(stats.reopened())
                    .setRowsAgain(stats.rowsRecomputed())
                    .setResting(stats.cachedSessions())
                    .setRestingCells(stats.cachedCells())
                    .setRowsReused(stats.rowsReused())
                    .setTokensPerTrip((float) stats.turns().tokensPerTrip())
                    .setTurns(stats.turns().count())
                    .setTurnCachedTokens(stats.turns().cachedTokens())
                    .setTurnPromptTokens(stats.turns().promptTokens())
                    .setTurnResponseTokens(stats.turns().responseTokens());
            if (stats.times() != null) {
                report.setBatchTimes(CostAdapter.toWire(stats.times()));
            }
        }
        return report.build();
    }

    private ShardState state() {
        return switch (phase) {
            case FETCHING -> ShardState.SHARD_STATE_FETCHING;
            case FETCHED, LOADING, LOADED -> ShardState.SHARD_STATE_LOADING;
            case SERVING -> ShardState.SHARD_STATE_SERVING;
            case DRAINING, DRAINED -> ShardState.SHARD_STATE_DRAINING;
            case FAILED -> ShardState.SHARD_STATE_FAILED;
        };
    }
}
