package coop.sahkar.worker.cpu;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets the worker processes of one machine take turns on its cores. It only helps speed: a worker
 * that cannot get the lock computes without it. One thread at a time may use an instance.
 *
 * <p>The operating system releases a file lock when its process dies, but does not queue fairly. So
 * a worker holds a second byte of the file, the gate, while it waits for the first, which keeps the
 * last holder from taking another turn before it.
 */
public final class MachineLock implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MachineLock.class);

    /** The holder may be suspended, or in a batch that takes a minute. */
    private static final Duration MAX_WAIT = Duration.ofSeconds(2);

    private static final int TURN = 0;
    private static final int GATE = 1;

    /** The offset of the machine's random id, which the first worker writes. */
    private static final int ID = 2;

    private final FileChannel file;
    private final Duration maxWait;
    private final Time time;

    /** Waits in the caller's place, because a file lock has no timeout. */
    private final ExecutorService waiter =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().daemon().name("machine-lock").factory());

    private Future<?> waiting = CompletableFuture.completedFuture(null);

    private long contendedId;

    MachineLock(Path path, Duration maxWait, Time time) throws IOException {
        this.time = time;
        this.file = FileChannel.open(path, CREATE, READ, WRITE, NOFOLLOW_LINKS);
        this.maxWait = maxWait;
    }

    /** Returns a random id that is not 0. */
    public static long newId() {
        return new SecureRandom().nextLong() | 1;
    }

    /** Two workers that write at once agree from their next wait on. */
    private long readId() {
        ByteBuffer id = ByteBuffer.allocate(Long.BYTES);
        try {
            if (file.read(id, ID) < Long.BYTES) {
                var _ = file.write(id.clear().putLong(0, newId()), ID);
            }
            return id.getLong(0);
        } catch (IOException e) {
            LOG.debug("cannot share an id with other workers: {}", e.toString());
            return contendedId == 0 ? newId() : contendedId;
        }
    }

    /** Opens the lock of this user's workers that run on the same processors; null on failure. */
    public static @Nullable MachineLock open(Time time) {
        try {
            int key = (System.getProperty("user.name") + allowedProcessors()).hashCode();
            String name = "sahkar-cores-%08x.lock".formatted(key);
            return new MachineLock(
                    Path.of(System.getProperty("java.io.tmpdir"), name), MAX_WAIT, time);
        } catch (IOException e) {
            LOG.debug("cannot take turns with other workers: {}", e.toString());
            return null;
        }
    }

    private static String allowedProcessors() throws IOException {
        Path status = Path.of("/proc/self/status");
        if (!Files.exists(status)) {
            return "";
        }
        try (Stream<String> lines = Files.lines(status)) {
            return lines.filter(line -> line.startsWith("Cpus_allowed:")).findFirst().orElse("");
        }
    }

    /** Waits for a turn; null if none came in time, and at once while that wait goes on. */
    public @Nullable FileLock acquire() {
        if (!waiting.isDone()) {
            return null;
        }
        try (FileLock gate = file.tryLock(GATE, 1, false)) {
            FileLock turn = gate == null ? null : file.tryLock(TURN, 1, false);
            if (turn != null) {
                return turn;
            }
        } catch (IOException | OverlappingFileLockException e) {
            return null; // no locks in this file system, or another worker in this process
        }
        contendedId = readId();
        CompletableFuture<@Nullable FileLock> granted = new CompletableFuture<>();
        waiting = waiter.submit(() -> await(granted));
        Future<?> timeout =
                time.timer()
                        .schedule(
                                () -> granted.complete(null),
                                maxWait.toNanos(),
                                TimeUnit.NANOSECONDS);
        FileLock turn = granted.join();
        timeout.cancel(false);
        if (turn != null) {
            waiting = CompletableFuture.completedFuture(null);
        }
        return turn;
    }

    /**
     * Returns the id of this lock once another process has held it when this one needed it; else 0.
     */
    public long contendedId() {
        return contendedId;
    }

    private void await(CompletableFuture<@Nullable FileLock> granted) {
        FileLock turn = null;
        try (FileLock _ = file.lock(GATE, 1, false)) {
            turn = file.lock(TURN, 1, false);
        } catch (IOException | OverlappingFileLockException e) {
            LOG.debug("cannot wait for a turn: {}", e.toString());
        }
        if (!granted.complete(turn)) {
            release(turn);
        }
    }

    /** Ends a turn; does nothing for null. */
    public static void release(@Nullable FileLock turn) {
        try {
            if (turn != null) {
                turn.release();
            }
        } catch (IOException e) {
            LOG.debug("cannot end a turn: {}", e.toString());
        }
    }

    @Override
    public void close() {
        waiter.shutdownNow();
        try {
            file.close();
        } catch (IOException e) {
            LOG.debug("cannot close the lock file: {}", e.toString());
        }
    }
}
