package coop.sahkar.model.capacity;

import com.google.protobuf.ByteString;
import coop.sahkar.base.ModelNames;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;

/** The memory that a pool's donors lend, now and over the week. Pinned models keep theirs. */
public final class PoolCapacity {
    public static final int WEEK_HOURS = 7 * 24;

    private final List<ModelCoverage> models;
    private final List<WorkerStatus> online;
    private final long[] lentByHour = new long[WEEK_HOURS];
    private final long lentBytes;

    public PoolCapacity(PoolStatus status) {
        this.models = status.getModelsList();
        this.online =
                status.getWorkersList().stream()
                        .filter(worker -> worker.getPresent() && !worker.getQuarantined())
                        .toList();
        this.lentBytes = online.stream().mapToLong(PoolCapacity::lentBytes).sum();

        for (WorkerStatus worker : status.getWorkersList()) {
            ByteString hours = worker.getTerms().getOpenHours();
            BitSet open = BitSet.valueOf(hours.asReadOnlyByteBuffer());
            boolean lends = worker.getPresent() || worker.getPaused();
            for (int hour = 0; lends && hour < WEEK_HOURS; hour++) {
                lentByHour[hour] += hours.isEmpty() || open.get(hour) ? lentBytes(worker) : 0;
            }
        }
    }

    /** Returns the host and GPU memory that a worker contributes. */
    public static long lentBytes(WorkerStatus worker) {
        return worker.getHello().getMemoryBytes() + worker.getCardBytes();
    }

    /** The memory that online workers lend. */
    public long lentBytes() {
        return lentBytes;
    }

    /** Describes what a worker lends: its memory, or "an engine". */
    public static String describeLent(WorkerStatus worker) {
        return worker.getHello().getLendsEngine()
                ? "an engine"
                : ByteSizes.format(lentBytes(worker));
    }

    public int onlineWorkers() {
        return online.size();
    }

    /**
     * The lent memory that pinned models keep, except those of this name, which would be replaced.
     */
    public long pinnedBytes(String name) {
        long pinned =
                models.stream()
                        .filter(model ->
                                model.getPinned()
                                        && model.getState() != ModelState.MODEL_STATE_UNAVAILABLE)
                        .filter(model -> !ModelNames.of(model.getModelId()).equals(name))
                        .mapToLong(ModelCoverage::getNeededBytes)
                        .sum();
        return Math.min(pinned, lentBytes);
    }

    /** The memory that donors must lend for a model of this size to run beside the pinned ones. */
    public long requiredBytes(String name, long modelBytes) {
        return modelBytes + pinnedBytes(name);
    }

    /** Returns the hours of a week in which the donors' schedules provide this much memory. */
    public int hoursPerWeek(long bytes) {
        return (int) Arrays.stream(lentByHour).filter(lent -> lent >= bytes).count();
    }

    /**
     * Only compares totals of memory, for a short context; for when the planner cannot be asked.
     */
    public ModelFit compareMemory(Candidate model) {
        ModelFit.Builder fit =
                model.describe(Math.min(model.contextLength(), ModelSize.USEFUL_POSITIONS));
        long required = requiredBytes(model.name(), fit.getNeededBytes());
        return fit.setMissingBytes(Math.max(0, required - lentBytes))
                .setContextTokens(required > lentBytes ? 0 : fit.getWantedContext())
                .setMemorySuffices(required <= lentBytes)
                .setHoursPerWeek(hoursPerWeek(required))
                .build();
    }
}
