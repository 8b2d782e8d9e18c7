package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.Digests;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.PieceTarget;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A file that is being downloaded. Pieces are written directly to their final offsets, so the
 * weights are stored only once. Data from an earlier run is hashed again before it is reused. A
 * provisional piece is accepted as it arrives, and verified only when {@link PieceSalvage} copies
 * it.
 */
final class PartialFile implements AutoCloseable {
    private static final long JOURNAL_STEP_BYTES = 8L << 20;

    private final StoredPaths paths;
    private final ShardLayout layout;
    private final long totalBytes;
    private final FileChannel channel;
    private final DownloadJournal journal;
    private final FetchProgress progress;
    private final WriteBudget writes;
    private final AtomicLong downloadedBytes = new AtomicLong();
    private final List<PieceWriter> writers = new ArrayList<>();

    /** The part of a piece that an earlier run downloaded. */
    private record ResumeState(long bytesReceived, MessageDigest digest, boolean complete) {
        static ResumeState inspect(
                FileChannel channel,
                ShardLayout.PlacedPiece placed,
                long recordedBytes,
                Cancellation cancellation)
                throws IOException {
            MessageDigest digest = Sha256.newDigest();
            Piece piece = placed.piece();
            if (recordedBytes <= 0 || recordedBytes > piece.bytes()) {
                return new ResumeState(0, digest, false);
            }
            if (piece.isProvisional()) {
                long kept = Math.clamp(channel.size() - placed.position(), 0, recordedBytes);
                return new ResumeState(kept, digest, kept == piece.bytes());
            }
            long read =
                    Digests.update(digest, channel, placed.position(), recordedBytes, cancellation);
            if (read < recordedBytes) {
                return new ResumeState(0, Sha256.newDigest(), false);
            }
            if (read < piece.bytes()) {
                return new ResumeState(read, digest, false);
            }
            boolean valid = Sha256.hex(digest).equals(piece.sha256());
            return new ResumeState(valid ? read : 0, digest, valid);
        }
    }

    private PartialFile(
            StoredPaths paths,
            ShardLayout layout,
            FileChannel channel,
            DownloadJournal journal,
            WriteBudget writes,
            FetchProgress progress) {
        this.writes = writes;
        this.paths = paths;
        this.layout = layout;
        this.totalBytes = layout.pieceBytes();
        this.channel = channel;
        this.journal = journal;
        this.progress = progress;
    }

    /** Opens or creates the file and verifies any existing data. */
    static PartialFile open(
            StoredPaths paths,
            ShardLayout layout,
            FileOpener opener,
            WriteBudget writes,
            FetchProgress progress,
            Cancellation cancellation)
            throws IOException {
        writes.beforeLayerWrite(0); // or each retry would hash the file again
        SortedMap<Integer, Long> recorded = DownloadJournal.read(paths.journal());
        FileChannel channel = opener.open(paths.partial());
        try {
            List<ResumeState> states = new ArrayList<>();
            SortedMap<Integer, Long> verified = new TreeMap<>();
            long verifiedBytes = 0;
            long totalBytes = layout.pieceBytes();
            for (int i = 0; i < layout.pieces().size(); i++) {
                long recordedBytes = recorded.getOrDefault(i, 0L);
                ResumeState state =
                        ResumeState.inspect(
                                channel, layout.pieces().get(i), recordedBytes, cancellation);
                states.add(state);
                verified.put(i, state.bytesReceived());
                verifiedBytes += state.bytesReceived();
                progress.onProgress(verifiedBytes, totalBytes);
            }
            DownloadJournal journal = DownloadJournal.create(paths.journal(), verified);
            PartialFile file = new PartialFile(paths, layout, channel, journal, writes, progress);
            file.resume(states);
            return file;
        } catch (IOException | RuntimeException e) {
            channel.close();
            throw e;
        }
    }

    private void resume(List<ResumeState> states) throws IOException {
        for (int i = 0; i < states.size(); i++) {
            writers.add(new PieceWriter(i, layout.pieces().get(i), states.get(i)));
            downloadedBytes.addAndGet(states.get(i).bytesReceived());
        }
        for (ShardLayout.Literal literal : layout.literals()) {
            write(literal.bytes().duplicate(), literal.position());
        }
        progress.onProgress(downloadedBytes.get(), totalBytes);
    }

    /** Returns the incomplete pieces. */
    List<PieceTarget> missing() {
        List<PieceTarget> missing = new ArrayList<>();
        for (PieceWriter writer : writers) {
            if (!writer.complete) {
                missing.add(writer);
            }
        }
        return missing;
    }

    /** Makes the verified pieces survive a power loss. */
    void sync() throws IOException {
        channel.force(false);
        try (FileChannel journalFile =
                FileChannel.open(paths.journal(), StandardOpenOption.WRITE)) {
            journalFile.force(false);
        }
    }

    /** Syncs the complete file to disk and renames it to its final name. */
    void finish() throws IOException {
        if (channel.size() < layout.fileBytes()) {
            write(ByteBuffer.allocate(1), layout.fileBytes() - 1);
        } else {
            channel.truncate(layout.fileBytes());
        }
        close();
        DurableFiles.rename(paths.partial(), paths.file());
        Files.deleteIfExists(paths.journal());
    }

    /** Journals the progress of every piece and closes the file. No writer may be active. */
    @Override
    public void close() throws IOException {
        try (channel;
                journal) {
            if (channel.isOpen()) {
                for (PieceWriter writer : writers) {
                    writer.updateJournal();
                }
            }
        }
    }

    private void write(ByteBuffer bytes, long position) throws IOException {
        long offset = position;
        while (bytes.hasRemaining()) {
            offset += channel.write(bytes, offset);
        }
    }

    private void addProgress(long bytes) {
        progress.onProgress(downloadedBytes.addAndGet(bytes), totalBytes);
    }

    private final class PieceWriter implements PieceTarget {
        private final int index;
        private final ShardLayout.PlacedPiece placed;
        private final MessageDigest digest;
        private long bytesReceived;
        private long journaledBytes;
        private boolean complete;

        PieceWriter(int index, ShardLayout.PlacedPiece placed, ResumeState state) {
            this.index = index;
            this.placed = placed;
            this.digest = state.digest();
            this.bytesReceived = state.bytesReceived();
            this.journaledBytes = state.bytesReceived();
            this.complete = state.complete();
        }

        @Override
        public Piece piece() {
            return placed.piece();
        }

        @Override
        public long bytesReceived() {
            return bytesReceived;
        }

        @Override
        public void append(ByteBuffer bytes) throws IOException {
            int count = bytes.remaining();
            writes.beforeLayerWrite(count);
            write(bytes.duplicate(), placed.position() + bytesReceived);
            digest.update(bytes);
            bytesReceived += count;
            addProgress(count);
            if (bytesReceived - journaledBytes >= JOURNAL_STEP_BYTES) {
                updateJournal();
            }
        }

        @Override
        public boolean verify() throws IOException {
            complete = piece().isProvisional() || Sha256.hex(digest).equals(piece().sha256());
            if (!complete) {
                addProgress(-bytesReceived);
                bytesReceived = 0;
            }
            updateJournal();
            return complete;
        }

        void updateJournal() throws IOException {
            if (bytesReceived != journaledBytes) {
                journal.append(index, bytesReceived);
                journaledBytes = bytesReceived;
            }
        }
    }
}
