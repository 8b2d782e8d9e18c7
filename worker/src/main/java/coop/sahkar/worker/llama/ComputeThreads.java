package coop.sahkar.worker.llama;

import com.sun.management.OperatingSystemMXBean;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.cpu.MachineLock;
import coop.sahkar.worker.cpu.ThreadTuner;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.ThreadPoolBindings;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.management.ManagementFactory;
import java.nio.channels.FileLock;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One persistent thread pool, on which models compute their batches in turn. It exists while a
 * model {@linkplain LlamaModel#computeOn uses} it. Thread-safe.
 */
public final class ComputeThreads {
    private static final Time HARDWARE = Time.system();

    private final OperatingSystemMXBean system =
            ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
    private final ReentrantLock turn = new ReentrantLock(true);
    private final ThreadPoolBindings calls;
    private final long id = MachineLock.newId();
    private final int threads;
    private final boolean needsWholeMachine;
    private final ThreadTuner tuner;

    // Guarded by turn.
    private int models;
    private MemorySegment pool = MemorySegment.NULL;
    private @Nullable MachineLock machineLock;

    /**
     * Creates the pool's description.
     *
     * @param needsWholeMachine whether it also takes turns with the machine's other workers
     */
    public ComputeThreads(LlamaLibrary library, int threads, boolean needsWholeMachine) {
        this.calls = new ThreadPoolBindings(library.symbols());
        this.threads = threads;
        this.needsWholeMachine = needsWholeMachine;
        this.tuner = new ThreadTuner(threads, this::freeProcessors);
    }

    private double freeProcessors() {
        double others = Math.max(0, system.getCpuLoad() - system.getProcessCpuLoad());
        return system.getAvailableProcessors() * (1 - others);
    }

    void retain() {
        turn.lock();
        try {
            if (models == 0) {
                pool = calls.create(threads);
                machineLock = needsWholeMachine && threads > 1 ? MachineLock.open(HARDWARE) : null;
            }
            models++;
        } finally {
            turn.unlock();
        }
    }

    void release() {
        turn.lock();
        try {
            if (--models == 0) {
                calls.free(pool);
                if (machineLock != null) {
                    machineLock.close();
                    machineLock = null;
                }
            }
        } finally {
            turn.unlock();
        }
    }

    /** Waits for a turn, and calls {@code decode} with the pool attached to its context. */
    int compute(MemorySegment context, IntSupplier decode, Consumer<Contention> onTurn) {
        FileLock machineTurn = null;
        long startNanos = HARDWARE.nanoTime();
        turn.lock();
        try {
            machineTurn = acquireMachine();
            long nowNanos = HARDWARE.nanoTime();
            long machineId = machineLock == null ? 0 : machineLock.contendedId();
            onTurn.accept(
                    new Contention(
                            nowNanos - startNanos,
                            machineId != 0,
                            machineId == 0 ? id : machineId));
            calls.use(context, pool, tuner.threads(nowNanos));
            return threads == 1 ? decode.getAsInt() : measure(decode);
        } finally {
            MachineLock.release(machineTurn);
            turn.unlock();
        }
    }

    /** Returns an encoder that takes a turn for each tile; libmtmd computes on its own threads. */
    public ImageEncoder inTurn(ImageEncoder encoder) {
        return new ImageEncoder() {
            @Override
            public List<Part> tokenize(RgbImage image) throws StageException {
                return encoder.tokenize(image);
            }

            @Override
            public MemorySegment encode(RgbImage image, int tile, Arena arena)
                    throws StageException {
                FileLock machineTurn = null;
                turn.lock();
                try {
                    machineTurn = acquireMachine();
                    return encoder.encode(image, tile, arena);
                } finally {
                    MachineLock.release(machineTurn);
                    turn.unlock();
                }
            }
        };
    }

    private @Nullable FileLock acquireMachine() {
        return machineLock == null ? null : machineLock.acquire();
    }

    private int measure(IntSupplier decode) {
        long startCpuNanos = system.getProcessCpuTime();
        long startNanos = HARDWARE.nanoTime();
        int result = decode.getAsInt();
        long endNanos = HARDWARE.nanoTime();
        tuner.onBatch(endNanos - startNanos, system.getProcessCpuTime() - startCpuNanos, endNanos);
        return result;
    }
}
