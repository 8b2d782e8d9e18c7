package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.PoolState;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Pins the state and the public record that each released backup, snapshot and log yields. A
 * coordinator that replays old entries must reach the same state as the one that first applied
 * them, so a changed rule needs a feature level.
 */
class ReleasedChecksumsTest {
    private static final Path FIXTURES = Path.of("../deploy/src/test/resources/released");
    private static final String LOG_HEADER = "RaftLog1";

    @TempDir private Path scratch = Path.of("");

    @Test
    void everyFixtureYieldsItsPinnedStateAndRecord() throws IOException {
        List<String> actual = new ArrayList<>();
        try (Stream<Path> files = Files.walk(FIXTURES)) {
            for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
                String name = file.getFileName().toString();
                if (name.endsWith("backup")) {
                    actual.add(describe(file, PoolBackup.read(Files.readAllBytes(file))));
                } else if (name.matches("snapshot\\.\\d+_\\d+")) {
                    actual.add(describe(file, readSnapshot(file)));
                } else if (name.equals("log_inprogress_0")) {
                    actual.add(describe(file, replay(file)));
                }
            }
        }

        List<String> pinned =
                Files.readAllLines(FIXTURES.resolve("checksums.txt")).stream()
                        .filter(line -> !line.startsWith("#"))
                        .toList();
        assertThat(actual).containsExactlyInAnyOrderElementsOf(pinned);
    }

    private static String describe(Path file, PoolState state) throws IOException {
        return "%s %s %s %s"
                .formatted(
                        FIXTURES.relativize(file).getName(0),
                        file.getFileName(),
                        SnapshotCodec.checksum(state),
                        HexFormat.of().formatHex(state.governance().record().rootHash()));
    }

    private static PoolState readSnapshot(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return SnapshotCodec.read(in);
        }
    }

    /** Applies every entry of a log that has only this segment. */
    private PoolState replay(Path segment) throws IOException {
        PoolState state = PoolState.EMPTY;
        long lastIndex = LogSegmentScan.of(segment).lastIndex();
        try (InputStream in = Files.newInputStream(segment);
                PoolStateMachine machine =
                        new PoolStateMachine(
                                state, new SegmentStore(scratch), new RaftFolder(scratch))) {
            in.skipNBytes(LOG_HEADER.length());
            for (long index = 0; index <= lastIndex; index++) {
                LogEntryProto entry = LogEntryProto.parseDelimitedFrom(in);
                in.skipNBytes(Integer.BYTES); // The scan has verified this checksum.
                if (entry.hasStateMachineLogEntry()) {
                    state = machine.apply(state, entry).state();
                }
            }
        }
        return state;
    }
}
