package coop.sahkar.deploy.record;

import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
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

    /** The record as one verification saw it. */
    public record Baseline(List<String> origins, Checkpoint checkpoint, List<String> leaves) {
        /** Reports every difference other than appended entries; returns true if there is none. */
        public boolean checkPrefixOf(MerkleLog record, Findings findings) {
            if (!checkpoint.poolId().equals(record.leafHash(0))) {
                findings.report(
                        0,
                        "the pool's id has changed: its record was replaced, or this is another pool");
                return false;
            }
            if (record.size() < leaves.size()) {
                findings.report(
                        null,
                        "the record has shrunk from %s to %s entries"
                                .formatted(leaves.size(), record.size()));
            }
            int[] changed =
                    IntStream.range(0, Math.min(leaves.size(), record.size()))
                            .filter(index -> !leaves.get(index).equals(record.leafHash(index)))
                            .toArray();
            if (changed.length > 0) {
                findings.report(
                        changed[0],
                        "it has changed since the last run%s, and now reads: %s"
                                .formatted(
                                        changed.length == 1
                                                ? ""
                                                : " (the first of " + changed.length + ")",
                                        EntryText.describe(record.entry(changed[0]))));
            }
            return changed.length == 0 && record.size() >= leaves.size();
        }
    }

    private final Path folder;

    public Baselines(Path folder) {
        this.folder = folder;
    }

    /** Finds the baseline of the pool at one of these origins, or else that of this pool id. */
    public Optional<Baseline> find(List<String> origins, String poolId) throws IOException {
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
    public void save(
            List<String> origins,
            Checkpoint checkpoint,
            MerkleLog record,
            Optional<Baseline> previous,
            boolean consistent)
            throws IOException {
        List<String> lines = new ArrayList<>();
        lines.add(
                Stream.concat(
                                origins.stream(),
                                previous.stream().flatMap(old -> old.origins().stream()))
                        .distinct()
                        .limit(MAX_ORIGINS)
                        .collect(Collectors.joining(" ")));
        lines.add(checkpoint.toLine());
        IntStream.range(0, record.size()).mapToObj(record::leafHash).forEach(lines::add);
        String poolId = previous.map(Baseline::checkpoint).orElse(checkpoint).poolId();
        PrivateFiles.folder(folder);
        if (consistent) {
            archive(folder.resolve(poolId + CONFLICT));
        }
        PrivateFiles.write(
                folder.resolve(poolId + (consistent ? CURRENT : CONFLICT)),
                (String.join("\n", lines) + "\n").getBytes(StandardCharsets.UTF_8));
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
            Files.move(conflict, target);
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
        try {
            List<String> lines = Files.readAllLines(file, StandardCharsets.ISO_8859_1);
            Checkpoint checkpoint =
                    Checkpoint.parse(lines.size() < HEADER_LINES ? "" : lines.get(1));
            List<String> leaves = lines.subList(HEADER_LINES, lines.size());
            if (leaves.size() != checkpoint.size()) {
                throw new IllegalArgumentException("wrong number of hashes");
            }
            return new Baseline(List.of(lines.getFirst().split(" ", -1)), checkpoint, leaves);
        } catch (IllegalArgumentException e) {
            throw new IOException(file + " is damaged; delete it", e);
        }
    }
}
