package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.log.CommandCodec;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.OutcomeCodec;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.time.Time;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;

/**
 * The Ratis state machine: applies committed commands through {@link Transition} and holds the
 * resulting state. Written only by Ratis' updater thread; read by any thread.
 *
 * <p>It manages its own life cycle, because the base class's {@code pause} is empty and a follower
 * that installs a snapshot fails unless its state machine has paused.
 *
 * <p>Ratis syncs no directory and no received snapshot, so the callbacks here do.
 */
final class PoolStateMachine extends BaseStateMachine {
    private static final String PARTIAL = ".partial";

    private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Throwable> broken = new CompletableFuture<>();
    private final CompletableFuture<Void> removed = new CompletableFuture<>();
    private final CompletableFuture<RaftProbe> probe = new CompletableFuture<>();
    private final Object progress = new Object();
    private final SegmentStore segments;
    private final RaftFolder folder;
    private final AppliedIndexFile appliedIndex;
    private volatile PoolState state;
    private volatile Runnable membershipListener = () -> {};

    /**
     * Creates a state machine.
     *
     * @param initialState the state before the first log entry
     */
    PoolStateMachine(PoolState initialState, SegmentStore segments, RaftFolder folder) {
        this.folder = folder;
        this.appliedIndex = folder.appliedIndex();
        this.segments = segments;
        this.state = initialState;
        var _ = broken.thenRun(this::signalProgress);
    }

    SegmentStore segments() {
        return segments;
    }

    PoolState state() {
        return state;
    }

    /**
     * Completes with the cause when the local log can no longer be written or the server has
     * stopped.
     */
    CompletableFuture<Throwable> broken() {
        return broken;
    }

    /**
     * Completes when this node, unaware of its removal, starts an election and its peers reply that
     * it is not a member.
     */
    CompletableFuture<Void> removed() {
        return removed;
    }

    @Override
    public void notifyLogFailed(Throwable cause, LogEntryProto failedEntry) {
        broken.complete(cause);
    }

    @Override
    public void notifyServerShutdown(RoleInfoProto roleInfo, boolean allServer) {
        if (!allServer) { // Ratis closes a single group only when the node was removed.
            removed.complete(null);
        }
        broken.complete(new IOException("the Raft server has stopped"));
    }

    @Override
    public void notifyConfigurationChanged(
            long term, long index, RaftConfigurationProto newConfiguration) {
        try {
            DurableFiles.syncName(folder.configuration());
        } catch (IOException e) {
            broken.complete(e);
        }
        membershipListener.run();
    }

    /** Called before entries count as stored; they may be in a segment that was just created. */
    @Override
    public CompletableFuture<Void> flush(long logIndex) {
        try {
            DurableFiles.syncDirectory(folder.current());
            return CompletableFuture.completedFuture(null);
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Sets the listener for membership changes. It must not block. */
    void onMembershipChange(Runnable listener) {
        membershipListener = listener;
    }

    /**
     * Waits until an entry that the leader has applied is applied locally, so that later local
     * reads see it.
     */
    void awaitApplied(long index, long deadlineNanos, Time realTime) {
        synchronized (progress) {
            while (getLastAppliedTermIndex().getIndex() < index) {
                long leftNanos = deadlineNanos - realTime.nanoTime();
                if (leftNanos <= 0 || broken.isDone()) {
                    throw new LogUnavailableException(
                            "the change was committed, but this coordinator has not applied it yet: check again in a moment");
                }
                try {
                    TimeUnit.NANOSECONDS.timedWait(progress, leftNanos);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new LogUnavailableException(
                            "interrupted while writing to the replicated log", e);
                }
            }
        }
    }

    /** Ratis applies its own entries here. */
    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        super.notifyTermIndexUpdated(term, index);
        signalProgress();
    }

    private void signalProgress() {
        synchronized (progress) {
            progress.notifyAll();
        }
    }

    void onChange(Runnable listener) {
        listeners.add(listener);
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId groupId, RaftStorage raftStorage)
            throws IOException {
        super.initialize(server, groupId, raftStorage);
        getLifeCycle()
                .startAndTransition(
                        () -> {
                            deletePartialSnapshots(
                                    raftStorage.getStorageDir().getStateMachineDir());
                            DurableFiles.syncDirectory(folder.current());
                            DurableFiles.syncDirectory(folder.root());
                            appliedIndex.open();
                            storage.init(raftStorage);
                            load();
                        },
                        IOException.class);
    }

    /** Called when a snapshot has been received, before it replaces the old ones and the log. */
    @Override
    public void pause() {
        try {
            DurableFiles.syncDirectory(folder.current());
            DurableFiles.sync(folder.incoming());
            DurableFiles.syncDirectory(folder.root());
        } catch (IOException e) {
            broken.complete(e);
            throw new UncheckedIOException(e);
        }
        getLifeCycle().transition(LifeCycle.State.PAUSING);
        getLifeCycle().transition(LifeCycle.State.PAUSED);
    }

    @Override
    public void reinitialize() throws IOException {
        DurableFiles.syncDirectory(folder.root());
        getLifeCycle().startAndTransition(this::load, IOException.class);
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return storage;
    }

    /** Deletes snapshots left half written by a crash. */
    private static void deletePartialSnapshots(File folder) throws IOException {
        try (DirectoryStream<Path> files =
                Files.newDirectoryStream(folder.toPath(), "*" + PARTIAL)) {
            for (Path file : files) {
                Files.delete(file);
            }
        }
    }

    private void load() throws IOException {
        SingleFileSnapshotInfo snapshot = storage.loadLatestSnapshot();
        if (snapshot == null) {
            return;
        }
        File file = snapshot.getFile().getPath().toFile();
        try (InputStream in = Files.newInputStream(file.toPath())) {
            state = SnapshotCodec.read(in);
        }
        setLastAppliedTermIndex(snapshot.getTermIndex());
        signalProgress();
        listeners.forEach(Runnable::run);
    }

    /**
     * Writes a snapshot, which becomes valid when it is renamed to its final name. The checksum is
     * saved before the rename, so a snapshot without one is corrupt.
     */
    @Override
    public long takeSnapshot() throws IOException {
        TermIndex last = getLastAppliedTermIndex();
        File file = storage.getSnapshotFile(last.getTerm(), last.getIndex());
        File partial = new File(file.getParentFile(), file.getName() + PARTIAL);
        try (FileOutputStream out = new FileOutputStream(partial)) {
            SnapshotCodec.write(state, out);
        } catch (IOException e) {
            Files.deleteIfExists(partial.toPath()); // On a full disk, free the space for the log.
            throw e;
        }
        MD5Hash checksum = MD5FileUtil.computeMd5ForFile(partial);
        MD5FileUtil.saveMD5File(file, checksum);
        DurableFiles.syncDirectory(folder.snapshots());
        DurableFiles.rename(partial.toPath(), file.toPath());
        storage.updateLatestSnapshot(
                new SingleFileSnapshotInfo(new FileInfo(file.toPath(), checksum), last));
        return last.getIndex();
    }

    /**
     * Only validates the command: this may run concurrently, and before earlier entries are
     * applied.
     */
    @Override
    public TransactionContext startTransaction(RaftClientRequest request) throws IOException {
        TransactionContext transaction = super.startTransaction(request);
        try {
            CommandCodec.read(bytes(request.getMessage().getContent()));
        } catch (LogFormatException e) {
            transaction.setException(new StateMachineException(e.getMessage(), e));
        }
        return transaction;
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        var entry = transaction.getLogEntry();
        Outcome outcome = apply(state, entry);
        appliedIndex.advance(entry.getIndex());
        state = outcome.state();
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        signalProgress();
        listeners.forEach(Runnable::run);
        return CompletableFuture.completedFuture(message(OutcomeCodec.write(outcome.refusal())));
    }

    /** Returns the outcome of a command's entry, and stores any segment that it seals. */
    Outcome apply(PoolState before, LogEntryProto entry) {
        LoggedCommand logged = read(entry.getStateMachineLogEntry().getLogData());
        Outcome outcome =
                Transition.apply(
                        before,
                        new LoggedCommand(
                                logged.id(),
                                logged.command(),
                                entry.getIndex(),
                                logged.atMillis()));
        writeSealedSegment(before, outcome.state());
        return outcome;
    }

    /**
     * Makes a segment durable before the state, and thus any snapshot, omits its entries. A failure
     * stops this coordinator like an unwritable log, and its next start applies the entry again.
     */
    private void writeSealedSegment(PoolState before, PoolState next) {
        try {
            segments.writeSealed(before.governance().record(), next.governance().record());
        } catch (IOException e) {
            broken.complete(e);
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Parses a committed command. An unknown command stops this coordinator, because skipping it
     * would make its state diverge from the others.
     */
    private LoggedCommand read(ByteString data) {
        try {
            LoggedCommand logged = CommandCodec.read(bytes(data));
            if (logged.command() instanceof RaiseLevel raise
                    && raise.level() > FeatureLevel.SUPPORTED) {
                throw new LogFormatException(
                        "the pool was raised to feature level %d; this release knows level %d: start a newer one"
                                .formatted(raise.level(), FeatureLevel.SUPPORTED));
            }
            return logged;
        } catch (LogFormatException e) {
            broken.complete(e);
            throw e;
        }
    }

    /**
     * Serves a Ratis read. By the time it is called, the leader's commit index is applied locally.
     */
    @Override
    public CompletableFuture<Message> query(Message request) {
        return request.getContent().isEmpty()
                ? CompletableFuture.completedFuture(Message.EMPTY)
                : probe.thenCompose(local -> local.serve(request));
    }

    /** Sets what serves the reads that are not empty. */
    void setProbe(RaftProbe local) {
        probe.complete(local);
    }

    static Message message(byte[] bytes) {
        ByteString content = ByteString.copyFrom(bytes);
        return () -> content;
    }

    static ByteBuffer bytes(ByteString content) {
        return content.asReadOnlyByteBuffer();
    }
}
