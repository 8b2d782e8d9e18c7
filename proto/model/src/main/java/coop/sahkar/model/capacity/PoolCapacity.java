package coop.sahkar.model.capacity;

import com.google.protobuf.ByteString;
import coop.sahkar.base.ModelNames;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;

/** The memory that a pool's donors lend, now and over the week. Pinned models keep theirs. */
public final class PoolCapacity {
    public static final int WEEK_HOURS = 7 * 24;

    /** The one-way latency that is assumed until workers have measured theirs. */
    private static final double DEFAULT_HOP_SECONDS = 0.03;

    private final List<ModelCoverage> models;
    private final List<WorkerStatus> online;
    private final long[] lentByHour = new long[WEEK_HOURS];
    private final long lentBytes;
    private final long largestBytes;

    public PoolCapacity(PoolStatus status) {
        this.models = status.getModelsList();
        this.online = status.getWorkersList().stream().filter(WorkerStatus::getPresent).toList();
        this.lentBytes = online.stream().mapToLong(PoolCapacity::lentBytes).sum();
        this.largestBytes = online.stream().mapToLong(PoolCapacity::lentBytes).max().orElse(0);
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

    /** The memory of the online worker that lends most. */
    public long largestBytes() {
        return largestBytes;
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

    public Fit fit(String name, ModelSize size) {
        long needed = requiredBytes(name, size.neededBytes());
        long missing = Math.max(0, Math.max(needed - lentBytes, size.unitBytes() - largestBytes));
        return new Fit(
                missing,
                missing == 0 && lentBytes - largestBytes >= needed,
                missing == 0 ? tokensPerSecond(size) : 0,
                (int) Arrays.stream(lentByHour).filter(lent -> lent >= needed).count());
    }

    /** Fills the fastest workers first. A token reads each one's share, and crosses each link. */
    private double tokensPerSecond(ModelSize size) {
        double seconds = 0;
        int stages = 0;
        long left = size.neededBytes();
        for (WorkerStatus worker :
                online.stream()
                        .sorted(Comparator.comparingLong(PoolCapacity::bytesPerSecond).reversed())
                        .toList()) {
            long share = Math.min(left, lentBytes(worker));
            left -= share;
            stages += share > 0 ? 1 : 0;
            seconds +=
                    (double) share
                            / size.neededBytes()
                            * size.tokenBytes()
                            / bytesPerSecond(worker);
        }
        double hopSeconds =
                online.stream()
                        .flatMap(worker -> worker.getLatenciesList().stream())
                        .filter(link -> link.getMicros() > 0)
                        .mapToDouble(link -> link.getMicros() / 1e6)
                        .average()
                        .orElse(DEFAULT_HOP_SECONDS);
        return 1 / (seconds + (stages > 1 ? stages * hopSeconds : 0));
    }

    private static long bytesPerSecond(WorkerStatus worker) {
        return Math.max(
                1,
                Math.max(
                        worker.getCardBytesPerSecond(),
                        worker.getHello().getDecodeBytesPerSecond()));
    }
}
