package coop.sahkar.worker.agent.config;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A worker's id, generated at its first start and stored in its data directory. Also holds the
 * exclusive lock on that directory.
 */
public final class WorkerIdentity implements AutoCloseable {
    private static final String ID_FILE = "worker-id";
    private static final String LOCK_FILE = "worker.lock";
    private static final String PID_FILE = "worker.pid";
    private static final String ALPHABET = "abcdefghijklmnopqrstuvwxyz234567";
    private static final int DIGITS = 8;
    private static final Pattern ID =
            Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0," + (Limits.MAX_WORKER_ID - 1) + "}");

    private final String workerId;
    private final FileChannel lock;

    private final Path directory;

    private WorkerIdentity(Path directory, String workerId, FileChannel lock) {
        this.directory = directory;
        this.workerId = workerId;
        this.lock = lock;
    }

    /**
     * Locks the data directory and generates an id if it has none.
     *
     * @param requestedId the id to use; null for the stored id or a new one
     * @throws WorkerException if another process uses the directory, or it is not writable
     */
    public static WorkerIdentity open(
            Path directory, @Nullable String requestedId, RandomGenerator random)
            throws WorkerException {
        try {
            DurableFiles.createDirectories(directory);
            FileChannel lock = lock(directory);
            try {
                String id = resolveId(directory, requestedId, random);
                long pid = ProcessHandle.current().pid();
                Files.writeString(directory.resolve(PID_FILE), pid + "\n");
                return new WorkerIdentity(directory, id, lock);
            } catch (IOException | WorkerException e) {
                lock.close();
                throw e;
            }
        } catch (IOException e) {
            throw new WorkerException(
                    "the data directory %s cannot be used: %s".formatted(directory, e), e);
        }
    }

    /**
     * The pid of the worker that has locked the data directory; empty if it is unlocked.
     *
     * @throws WorkerException if the directory cannot be read
     */
    public static Optional<Long> lockHolderPid(Path directory) throws WorkerException {
        Path lock = directory.resolve(LOCK_FILE);
        try {
            if (!Files.exists(lock) || isUnlocked(lock)) {
                return Optional.empty();
            }
            String pid = Files.readString(directory.resolve(PID_FILE)).strip();
            return Optional.of(Long.parseLong(pid));
        } catch (IOException | NumberFormatException e) {
            throw new WorkerException(
                    "the data directory %s does not say which process uses it: %s"
                            .formatted(directory, e),
                    e);
        }
    }

    /** The id stored in a data directory; empty if it is missing or unreadable. */
    public static Optional<String> readId(Path directory) {
        try {
            return Optional.of(Files.readString(directory.resolve(ID_FILE)).strip())
                    .filter(id -> ID.matcher(id).matches());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private static boolean isUnlocked(Path lock) throws IOException {
        try (FileChannel channel = FileChannel.open(lock, StandardOpenOption.WRITE);
                FileLock held = channel.tryLock()) {
            return held != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }

    private static FileChannel lock(Path directory) throws IOException, WorkerException {
        FileChannel channel =
                FileChannel.open(
                        directory.resolve(LOCK_FILE),
                        StandardOpenOption.CREATE,
                        StandardOpenOption.WRITE);
        FileLock held = null;
        try {
            held = channel.tryLock();
        } catch (OverlappingFileLockException e) {
            held = null;
        }
        if (held == null) {
            channel.close();
            throw new WorkerException(
                    "another worker uses the data directory %s; stop it, or give this one another with --data DIR"
                            .formatted(directory));
        }
        return channel;
    }

    private static String resolveId(
            Path directory, @Nullable String requestedId, RandomGenerator random)
            throws IOException, WorkerException {
        Path file = directory.resolve(ID_FILE);
        if (requestedId == null && Files.exists(file)) {
            return validateId(Files.readString(file).strip(), "The content of " + file);
        }
        String id =
                requestedId == null
                        ? generateId(random)
                        : validateId(requestedId, "\"%s\"".formatted(requestedId));
        AtomicFiles.writeString(file, id + "\n");
        return id;
    }

    private static String validateId(String id, String source) throws WorkerException {
        if (!ID.matcher(id).matches()) {
            throw new WorkerException(
                    "%s is not a valid worker name: use 1 to %d English letters, digits, dots, hyphens and underscores"
                            .formatted(source, Limits.MAX_WORKER_ID));
        }
        return id;
    }

    private static String generateId(RandomGenerator random) {
        StringBuilder id = new StringBuilder("w-");
        for (int i = 0; i < DIGITS; i++) {
            id.append(ALPHABET.charAt(random.nextInt(ALPHABET.length())));
        }
        return id.toString();
    }

    public String workerId() {
        return workerId;
    }

    /** False if the files of the id or the lock have been deleted since. */
    public boolean isIntact() {
        return Stream.of(ID_FILE, LOCK_FILE, PID_FILE)
                .map(directory::resolve)
                .allMatch(Files::exists);
    }

    /** Releases the directory lock. */
    @Override
    public void close() throws IOException {
        lock.close();
    }
}
