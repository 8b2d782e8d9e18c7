package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.DamagedDataException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A coordinator's data directory, locked by one process at a time. It contains {@code identity}
 * (the owner), {@code log/} (the replicated log), {@code record/} (the public record's sealed
 * segments), {@code ticket-key} (the ticket signing key), {@code waits}, {@code availability} and
 * {@code relay-usage} ({@link SavedNumbers}), {@code prefix-index} (where chats are cached), {@code
 * responses.N} (who served them) and {@code surroundings} (the last known Raft address and
 * membership).
 */
final class DataDirectory implements AutoCloseable {
    private static final String LOCK_FILE = "lock";

    /** The files that may exist before the first start. */
    private static final String OWN_FILES =
            "lock|identity.*|surroundings.*|tls|(home|public-address|options)(\\.partial)?|certificate-options.*";

    private final Path path;
    private final FileChannel lockChannel;
    private final Identity identity;

    private DataDirectory(Path path, FileChannel lockChannel, Identity identity) {
        this.path = path;
        this.lockChannel = lockChannel;
        this.identity = identity;
    }

    /**
     * Opens the directory for the coordinator {@code id}, creating it if absent.
     *
     * @param newIdentity supplies the identity if the directory has none yet
     * @throws CoordinatorException if it belongs to another coordinator, contains foreign files, or
     *     is in use or unusable
     */
    static DataDirectory open(Path path, String id, Supplier<Identity> newIdentity) {
        try {
            DurableFiles.createDirectories(path);
            rejectForeignFiles(path);
            PrivateFiles.restrict(path);
            FileChannel lockChannel =
                    FileChannel.open(
                            path.resolve(LOCK_FILE),
                            StandardOpenOption.CREATE,
                            StandardOpenOption.WRITE);
            try {
                lock(path, lockChannel);
                Identity identity = loadOrCreateIdentity(path, id, newIdentity);
                DataDirectory directory = new DataDirectory(path, lockChannel, identity);
                directory.installStagedLog(identity);
                directory.requireLog();
                return directory;
            } catch (IOException | CoordinatorException e) {
                lockChannel.close();
                throw e;
            }
        } catch (DamagedDataException e) {
            throw new CoordinatorException(String.valueOf(e.getMessage()), e);
        } catch (IOException e) {
            throw new CoordinatorException(
                    "the data directory %s cannot be used: %s".formatted(path, e), e);
        }
    }

    /** A coordinator that has been a member would otherwise start again with an empty pool. */
    private void requireLog() throws DamagedDataException {
        if (LastKnownMembership.read(path).isPresent()
                && Files.notExists(log().resolve(identity.groupId().toString()))) {
            throw new DamagedDataException(path, "its Raft log is missing");
        }
    }

    /** Returns whether a running coordinator holds the lock. */
    static boolean isInUse(Path path) {
        Path lock = path.resolve(LOCK_FILE);
        if (!Files.exists(lock)) {
            return false;
        }
        try (FileChannel lockChannel = FileChannel.open(lock, StandardOpenOption.WRITE)) {
            return tryLock(lockChannel) == null; // closing the channel releases the lock
        } catch (IOException e) {
            return false;
        }
    }

    private static void rejectForeignFiles(Path path) throws IOException {
        if (Files.exists(path.resolve("identity"))) {
            return;
        }
        try (Stream<Path> files = Files.list(path)) {
            Path foreignFile =
                    files.filter(f -> !f.getFileName().toString().matches(OWN_FILES))
                            .findFirst()
                            .orElse(null);
            if (foreignFile != null) {
                throw new CoordinatorException(
                        "%s is not a coordinator's data directory (it contains %s): specify an empty or new directory"
                                .formatted(path, foreignFile.getFileName()));
            }
        }
    }

    private static void lock(Path path, FileChannel lockChannel) throws IOException {
        FileLock lock = tryLock(lockChannel);
        if (lock == null) {
            throw new CoordinatorException(
                    "another coordinator is running with %s: stop it, or specify another data directory with --data"
                            .formatted(path));
        }
    }

    private static @Nullable FileLock tryLock(FileChannel lockChannel) throws IOException {
        try {
            return lockChannel.tryLock();
        } catch (OverlappingFileLockException e) {
            return null;
        }
    }

    private static Identity loadOrCreateIdentity(
            Path path, String id, Supplier<Identity> newIdentity) throws IOException {
        Optional<Identity> stored = Identity.read(path);
        if (stored.isEmpty()) {
            Identity created = newIdentity.get();
            created.write(path);
            return created;
        }
        if (!stored.get().id().equals(id)) {
            throw new CoordinatorException(
                    "%s belongs to the coordinator %s, not to %s: use its id or another directory"
                            .formatted(path, stored.get().id(), id));
        }
        return stored.get();
    }

    Path path() {
        return path;
    }

    Identity identity() {
        return identity;
    }

    Path log() {
        return path.resolve("log");
    }

    /** Where a recovery creates the log of a new Raft group. */
    Path stagedLog() {
        return path.resolve("log.staged");
    }

    /**
     * Switches to the staged log's group; the caller then closes this directory. Writing the
     * identity is the commit point, after which {@link #open} finishes an interrupted switch.
     */
    void commitStagedLog(Identity successor) throws IOException {
        DurableFiles.sync(stagedLog());
        DurableFiles.syncName(stagedLog());
        successor.write(path);
        installStagedLog(successor);
    }

    private void installStagedLog(Identity owner) throws IOException {
        if (!Files.exists(stagedLog().resolve(owner.groupId().toString()))) {
            return;
        }
        if (Files.exists(log())) {
            Path previous = path.resolve("log.before-recovery");
            FileTrees.delete(previous);
            DurableFiles.rename(log(), previous);
        }
        DurableFiles.rename(stagedLog(), log());
    }

    Path waits() {
        return path.resolve("waits");
    }

    Path availability() {
        return path.resolve("availability");
    }

    Path relayUsage() {
        return path.resolve("relay-usage");
    }

    Path prefixIndex() {
        return path.resolve("prefix-index");
    }

    Path responses() {
        return path.resolve("responses");
    }

    Path ticketKey() {
        return path.resolve("ticket-key");
    }

    @Override
    public void close() {
        try {
            lockChannel.close();
        } catch (IOException e) {
            throw new CoordinatorException("cannot release the lock on %s".formatted(path), e);
        }
    }
}
