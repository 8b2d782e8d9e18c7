package coop.sahkar.verifier;

import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.record.Checkpoint;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A copy of a pool's record that its coordinator can alter and sign. Patterns use ' for a quote.
 */
final class TestRecord {
    static final List<String> ORIGIN = List.of("pool.example:7311");
    static final int PAGE_ENTRIES = 7;

    final List<String> entries;
    private final PoolHistory pool;

    TestRecord(PoolHistory pool) {
        this.pool = pool;
        entries =
                new ArrayList<>(
                        IntStream.range(0, pool.record().size())
                                .mapToObj(pool.record()::entry)
                                .toList());
    }

    static PoolState released(int format) throws IOException {
        return PoolBackup.read(
                Files.readAllBytes(Path.of("src/test/resources/released/" + format, "backup")));
    }

    int find(String type, String pattern) {
        Pattern wanted = Pattern.compile(pattern.replace('\'', '"'));
        return IntStream.range(0, entries.size())
                .filter(i ->
                        LogEntry.parse(i, entries.get(i)).type().equals(type)
                                && wanted.matcher(entries.get(i)).find())
                .findFirst()
                .orElseThrow();
    }

    int alter(String type, String pattern, String replacement) {
        int index = find(type, pattern);
        entries.set(
                index,
                entries.get(index)
                        .replaceAll(pattern.replace('\'', '"'), replacement.replace('\'', '"')));
        return index;
    }

    MerkleLog log() {
        MerkleLog log = MerkleLog.EMPTY;
        for (String entry : entries) {
            log = log.append(entry);
        }
        return log;
    }

    Checkpoint checkpoint() {
        return pool.checkpoint(log());
    }

    List<String> page(int start, int end) {
        return List.copyOf(entries.subList(start, Math.min(end, start + PAGE_ENTRIES)));
    }

    IncrementalVerifier.Result verify(Path folder) throws IOException {
        return verify(folder, ORIGIN, checkpoint(), this::page);
    }

    static IncrementalVerifier.Result verify(
            Path folder,
            List<String> origins,
            Checkpoint checkpoint,
            IncrementalVerifier.Source source)
            throws IOException {
        try (IncrementalVerifier verifier = new IncrementalVerifier(folder, checkpoint, source)) {
            return verifier.verify(origins, false, _ -> {});
        }
    }
}
