package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.PieceTarget;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Fills a download with pieces of files that a local source cannot read: abandoned downloads, and
 * files that are being evicted to make room for it.
 *
 * <p>An evicted file is read from its end and truncated after each piece, while the download is a
 * sparse file. The two together therefore need only the space of the larger one, plus one piece.
 * The evicted file first becomes a partial download itself, so that after a crash both files are
 * ordinary partial downloads and the move resumes.
 */
final class PieceSalvage {
    private static final int BUFFER_BYTES = 1 << 20;

    private final PartialFile download;
    private final Cancellation cancellation;
    private final ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES);

    PieceSalvage(PartialFile download, Cancellation cancellation) {
        this.download = download;
        this.cancellation = cancellation;
    }

    /** Moves the pieces that the download lacks out of a file, and leaves that file empty. */
    void moveFrom(StoredPaths paths, PieceIndex index) throws IOException {
        if (Files.exists(paths.file())) {
            SortedMap<Integer, Long> all = new TreeMap<>();
            index.pieces().forEach(placed -> all.put(all.size(), placed.piece().bytes()));
            paths.reopen(all);
        }
        read(paths, index, true);
    }

    /** Copies the pieces that the download lacks from another partial download. */
    void copyFrom(StoredPaths paths, PieceIndex index) throws IOException {
        read(paths, index, false);
    }

    private void read(StoredPaths paths, PieceIndex index, boolean truncate) throws IOException {
        if (!Files.exists(paths.partial())) {
            return;
        }
        SortedMap<Integer, Long> recorded = DownloadJournal.read(paths.journal());
        Map<String, List<PieceTarget>> missing = new HashMap<>();
        for (PieceTarget target : download.missing()) {
            PieceIndex.wantedKeys(target.piece())
                    .forEach(key ->
                            missing.computeIfAbsent(key, _ -> new ArrayList<>()).add(target));
        }
        try (FileChannel source =
                FileChannel.open(
                        paths.partial(), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            for (int i = index.pieces().size() - 1; i >= 0; i--) {
                ShardLayout.PlacedPiece placed = index.pieces().get(i);
                String key = PieceIndex.contentKey(placed.piece());
                List<PieceTarget> targets = missing.getOrDefault(key, List.of());
                if (!targets.isEmpty() && recorded.getOrDefault(i, 0L) == placed.piece().bytes()) {
                    List<PieceTarget> failed = new ArrayList<>();
                    for (PieceTarget target : targets) {
                        if (!copy(source, placed.position(), target)) {
                            failed.add(target);
                        }
                    }
                    missing.put(key, failed);
                    download.sync();
                }
                if (truncate) {
                    source.truncate(placed.position());
                }
            }
        }
    }

    /** Returns true if the target is then complete and matches its checksum. */
    private boolean copy(FileChannel source, long position, PieceTarget target) throws IOException {
        long bytes = target.piece().bytes();
        while (target.bytesReceived() < bytes) {
            cancellation.throwIfCancelled();
            buffer.clear().limit((int) Math.min(BUFFER_BYTES, bytes - target.bytesReceived()));
            if (source.read(buffer, position + target.bytesReceived()) < 0) {
                return false;
            }
            target.append(buffer.flip());
        }
        return target.verify();
    }
}
