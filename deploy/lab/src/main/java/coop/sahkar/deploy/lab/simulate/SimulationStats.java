package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.Problem;
import coop.sahkar.worker.boundarylog.SimulatedDisk;
import coop.sahkar.worker.engine.session.StageStats;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** The counters and samples collected during a simulation run. */
final class SimulationStats {
    private static final int MAX_SAMPLES = 1_000_000;

    final List<PlanTime> plans = new ArrayList<>();
    final List<Long> pauseMillis = new ArrayList<>();
    final List<Long> drainMillis = new ArrayList<>();
    final List<Long> firstAssignmentMillis = new ArrayList<>();
    final SortedMap<Problem.Kind, Integer> rejections = new TreeMap<>();
    final SortedMap<Problem.Kind, Integer> failures = new TreeMap<>();
    final SortedMap<String, Integer> faults = new TreeMap<>();
    int requested;
    int finished;
    int finishedAfterRepair;
    long tokens;
    long tokensRequested;
    double tokenCapacity;
    int fetches;
    long fetchedBytes;
    int workersRejected;
    int incompleteDrains;
    int turns;
    long rowsReused;
    long preemptions;
    long migrated;
    long rowsMigrated;
    long failedMigrations;
    int pagesWritten;
    int pagesRead;
    long maxInboundBytes;
    long maxOutboundBytes;
    int routes;
    int multiStageRoutes;

    void recordPlan(PlanTime time) {
        addSample(plans, time);
    }

    /** Records the bytes that wait at one worker. */
    void recordQueues(long inboundBytes, long outboundBytes) {
        maxInboundBytes = Math.max(maxInboundBytes, inboundBytes);
        maxOutboundBytes = Math.max(maxOutboundBytes, outboundBytes);
    }

    void recordFetch(long bytes) {
        fetches++;
        fetchedBytes += bytes;
    }

    void recordRequest(int expectedTokens) {
        requested++;
        tokensRequested += expectedTokens;
    }

    /** Adds the tokens that the available memory bandwidth could have decoded without batching. */
    void addTokenCapacity(double tokens) {
        tokenCapacity += tokens;
    }

    /** Records the time from a worker's start to its first shard. */
    void recordFirstAssignment(long millis) {
        addSample(firstAssignmentMillis, millis);
    }

    /** Records a draining worker's exit; {@code complete} means that it had no shards left. */
    void recordDrain(long millis, boolean complete) {
        addSample(drainMillis, millis);
        incompleteDrains += complete ? 0 : 1;
    }

    /** Records a follow-up turn of a chat. */
    void recordTurn() {
        turns++;
    }

    /** Adds a stage's counters when it closes or the run ends. */
    void addStageStats(StageStats stats) {
        rowsReused += stats.rowsReused();
        preemptions += stats.preemptions();
        migrated += stats.handovers();
        rowsMigrated += stats.rowsHandedOver();
        failedMigrations += stats.handoverFailures();
    }

    /** Adds a disk's counters when its worker dies or the run ends. */
    void addDiskStats(SimulatedDisk disk) {
        pagesWritten += disk.pagesWritten();
        pagesRead += disk.pagesRead();
    }

    void recordRejection(Problem.Kind kind) {
        rejections.merge(kind, 1, Integer::sum);
    }

    void recordFailure(Problem.Kind kind) {
        failures.merge(kind, 1, Integer::sum);
    }

    /**
     * Records a completed generation; {@code repaired} means that it survived the loss of a stage.
     */
    void recordFinished(boolean repaired) {
        finished++;
        finishedAfterRepair += repaired ? 1 : 0;
    }

    void recordRepairPause(long millis) {
        addSample(pauseMillis, millis);
    }

    /**
     * Records a selected route; {@code multiStage} means that one worker is several of its stages.
     */
    void recordRoute(boolean multiStage) {
        routes++;
        multiStageRoutes += multiStage ? 1 : 0;
    }

    void recordTokens(int count) {
        tokens += count;
    }

    void recordRejectedWorker() {
        workersRejected++;
    }

    void recordFault(String kind) {
        faults.merge(kind, 1, Integer::sum);
    }

    private static <T> void addSample(List<T> samples, T sample) {
        if (samples.size() < MAX_SAMPLES) {
            samples.add(sample);
        }
    }
}
