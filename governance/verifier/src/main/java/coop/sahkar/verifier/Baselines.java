package coop.sahkar.verifier;

import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.Writer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What earlier verifications saw, in one file per pool: a line of origins, the signed checkpoint,
 * and every leaf hash, so that a changed entry can be named.
 *
 * <p>An origin is a CA pin or an address. It identifies a pool whose whole record, and so its id,
 * was replaced. A conflicting history is saved beside the baseline until the user accepts it.
 */
public final class Baselines {
    private static final String CURRENT = ".seen";
    private static final String CONFLICT = ".conflict";
    private static final int HEADER_LINES = 2;
    private static final int MAX_ORIGINS = 64;

    /** A hash in hex, and a line feed. */
    private static final int LEAF_LINE_BYTES = 2 * Merkle.HASH_BYTES + 1;

    /** The record as one verification saw it. Its leaf hashes stay in the file. */
    record Baseline(List<String> origins, Checkpoint checkpoint, Path file) {
        /** Reports every difference other than appended entries; returns true if there is none. */
        boolean checkPrefixOf(LeafFile leaves, IntFunction<String> entries, Findings findings)
                throws IOException {
            if (!checkpoint.poolId().equals(leaves.get(0))) {
                findings.report(
                        0,
                        "the pool's id has changed: its record was replaced, or this is another pool");
                return false;
            }
            if (leaves.size() < checkpoint.size()) {
                findings.report(
                        null,
                        "the record has shrunk from %s to %s entries"
                                .formatted(checkpoint.size(), leaves.size()));
            }
            int changed = 0;
            int first = 0;
            try (BufferedReader in = Files.newBufferedReader(file, StandardCharsets.ISO_8859_1)) {
                Iterator<String> seen = in.lines().skip(HEADER_LINES).iterator();
                for (int index = 0; index < leaves.size() && seen.hasNext(); index++) {
                    if (!leaves.get(index).equals(seen.next()) && changed++ == 0) {
                        first = index;
                    }
                }
            }
            if (changed > 0) {
                findings.report(
                        first,
                        "it has changed since the last run%s, and now reads: %s"
                                .formatted(
                                        changed == 1 ? "" : " (the first of " + changed + ")",
                                        EntryText.describe(entries.apply(first))));
            }
            return changed == 0 && leaves.size() >= checkpoint.size();
        }
    }

    private final Path folder;

    public Baselines(Path folder) {
        this.folder = folder;
    }

    /** Finds the baseline of the pool at one of these origins, or else that of this pool id. */
    Optional<Baseline> find(List<String> origins, String poolId) throws IOException {
        for (Path file : list(CURRENT)) {
            Baseline baseline = read(file);
            if (!Collections.disjoint(baseline.origins(), origins)) {
                return Optional.of(baseline);
            }
        }
        Path file = folder.resolve(poolId + CURRENT);
        return Files.exists(file) ? Optional.of(read(file)) : Optional.empty();
    }

    /**
     * Saves a record as the new baseline, or as a conflict if it is inconsistent with the previous
     * one.
     */
    void save(
            List<String> origins,
            Checkpoint checkpoint,
            LeafFile leaves,
            Optional<Baseline> previous,
            boolean consistent)
            throws IOException {
        String allOrigins =
                Stream.concat(
                                origins.stream(),
                                previous.stream().flatMap(old -> old.origins().stream()))
                        .distinct()
                        .limit(MAX_ORIGINS)
                        .collect(Collectors.joining(" "));
        String poolId = previous.map(Baseline::checkpoint).orElse(checkpoint).poolId();
        Path file = folder.resolve(poolId + (consistent ? CURRENT : CONFLICT));
        Path staged = folder.resolve(checkpoint.poolId() + ".new");
        PrivateFiles.write(
                staged,
                (allOrigins + "\n" + checkpoint.toLine() + "\n").getBytes(StandardCharsets.UTF_8));
        try (FileChannel channel = FileChannel.open(staged, StandardOpenOption.APPEND);
                Writer out =
                        new BufferedWriter(Channels.newWriter(channel, StandardCharsets.UTF_8))) {
            for (int index = 0; index < leaves.size(); index++) {
                out.append(leaves.get(index)).append('\n');
            }
            out.flush();
            channel.force(true);
        } catch (IOException e) {
            Files.deleteIfExists(staged);
            throw e;
        }
        if (consistent) {
            archive(folder.resolve(poolId + CONFLICT));
        }
        DurableFiles.rename(staged, file);
    }

    /**
     * Makes each conflicting history the baseline, archives the old one, and returns the new
     * checkpoints.
     */
    public List<Checkpoint> acceptConflicts() throws IOException {
        List<Checkpoint> accepted = new ArrayList<>();
        for (Path conflict : list(CONFLICT)) {
            Checkpoint checkpoint = read(conflict).checkpoint();
            Path target = folder.resolve(checkpoint.poolId() + CURRENT);
            archive(folder.resolve(conflict.getFileName().toString().replace(CONFLICT, CURRENT)));
            archive(target);
            DurableFiles.rename(conflict, target);
            accepted.add(checkpoint);
        }
        return accepted;
    }

    private void archive(Path file) throws IOException {
        if (Files.exists(file)) {
            Files.move(
                    file,
                    folder.resolve(read(file).checkpoint().rootHash() + ".replaced"),
                    StandardCopyOption.REPLACE_EXISTING);
        }
    }

    private List<Path> list(String suffix) throws IOException {
        if (!Files.exists(folder)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(file -> file.toString().endsWith(suffix)).sorted().toList();
        }
    }

    private static Baseline read(Path file) throws IOException {
        try (BufferedReader in = Files.newBufferedReader(file, StandardCharsets.ISO_8859_1)) {
            List<String> header = in.lines().limit(HEADER_LINES).toList();
            Checkpoint checkpoint =
                    Checkpoint.parse(header.size() < HEADER_LINES ? "" : header.getLast());
            long headerBytes = (long) String.join("", header).length() + HEADER_LINES;
            if (Files.size(file) < headerBytes + (long) checkpoint.size() * LEAF_LINE_BYTES) {
                throw new IllegalArgumentException("hashes are missing");
            }
            return new Baseline(List.of(header.getFirst().split(" ", -1)), checkpoint, file);
        } catch (IllegalArgumentException e) {
            throw new IOException(file + " is damaged; delete it", e);
        }
    }
}
