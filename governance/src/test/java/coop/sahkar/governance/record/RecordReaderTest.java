package coop.sahkar.governance.record;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares a sealed record with the same entries in memory. */
class RecordReaderTest {
    private final Map<Segment, SegmentFile> files = new HashMap<>();
    private final SegmentSource source = segment -> Optional.ofNullable(files.get(segment));
    private MerkleLog whole = MerkleLog.EMPTY;
    private MerkleLog sealed = MerkleLog.EMPTY;

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4, 5})
    void everyEntryAndProofSurvivesSealing(int seed) {
        Random random = new Random(seed);
        for (int round = 0; round < 8; round++) {
            append(1 + random.nextInt(24));
            seal(random.nextInt(sealed.sealedSize(), sealed.size()) + 1);
            MerkleLog reopened = MerkleLog.of(sealed.sealed(), sealed.sealedFrontier());
            for (int i = sealed.sealedSize(); i < sealed.size(); i++) {
                reopened = reopened.append(sealed.entry(i));
            }
            assertThat(reopened).isEqualTo(sealed);
            sealed = round % 2 == 0 ? reopened : sealed;

            assertThat(sealed.rootHash()).isEqualTo(whole.rootHash());
            assertThat(sealed.bytes()).isEqualTo(whole.bytes());
            assertThat(sealed.leafHash(0)).isEqualTo(whole.leafHash(0));
            RecordReader reader = new RecordReader(sealed, source);
            for (int i = 0; i < whole.size(); i++) {
                assertThat(reader.entry(i)).isEqualTo(whole.entry(i));
                assertThat(reader.consistencyProof(i).toArray()).isEqualTo(expectedProof(i));
                assertThat(reader.prove(i).isIn(sealed)).isTrue();
            }
        }
    }

    /** Every release must write the same file, since the replicated state holds its checksum. */
    @Test
    void theFileFormatIsPinned() {
        append(7);
        seal(3);
        seal(7);

        assertThat(sealed.segments().getLast().checksum())
                .isEqualTo("e4464118002332938433770ddab82c8dace91e00db88c8f32003fd42fb0916b5");
    }

    @Test
    void aForgedEntryHasNoProof() {
        append(21);
        seal(20);
        ProvenEntry real = new RecordReader(sealed, source).prove(5);
        List<String> path = real.path();

        assertThat(
                        List.of(
                                new ProvenEntry(5, whole.entry(6), 21, path),
                                new ProvenEntry(4, real.text(), 21, path),
                                new ProvenEntry(5, real.text(), 20, path),
                                new ProvenEntry(5, real.text(), 19, path),
                                new ProvenEntry(5, real.text(), 22, path),
                                new ProvenEntry(5, real.text(), 21, path.subList(0, 4)),
                                new ProvenEntry(5, real.text(), 21, List.of("not hex"))))
                .noneMatch(forged -> forged.isIn(sealed));
    }

    @Test
    void aProofReadsWholeSegmentsOnlyAfterADamagedHash() {
        append(40);
        List.of(10, 20, 30).forEach(this::seal);
        for (boolean damaged : List.of(false, true)) {
            List<Segment> read = new ArrayList<>();
            SegmentSource disk =
                    new SegmentSource() {
                        @Override
                        public Optional<SegmentFile> read(Segment segment) {
                            read.add(segment);
                            return source.read(segment);
                        }

                        @Override
                        public Optional<byte[]> readHash(Segment segment, int offset) {
                            return source.readHash(segment, damaged ? offset + 1 : offset);
                        }
                    };

            assertThat(new RecordReader(sealed, disk).consistencyProof(5).toArray())
                    .isEqualTo(expectedProof(5));
            assertThat(read.isEmpty()).isEqualTo(!damaged);
        }
    }

    @Test
    void aPageEndsBeforeAMissingSegment() {
        append(30);
        List.of(10, 20).forEach(this::seal);
        files.remove(sealed.segments().getLast());
        RecordReader reader = new RecordReader(sealed, source);

        assertThat(RecordPage.from(reader, 0, 30, RecordPage.Kinds.ALL).end()).isEqualTo(10);
        assertThat(RecordPage.before(reader, 30, 30, RecordPage.Kinds.ALL).start()).isEqualTo(20);
        assertThatThrownBy(() -> RecordPage.from(reader, 10, 30, RecordPage.Kinds.ALL))
                .hasMessageStartingWith("entries 10 to 19 of the public record are missing");
    }

    private Object[] expectedProof(int fromSize) {
        return new RecordReader(whole, SegmentSource.NONE).consistencyProof(fromSize).toArray();
    }

    private void append(int count) {
        for (int i = 0; i < count; i++) {
            String entry = "\u0938" + whole.size();
            whole = whole.append(entry);
            sealed = sealed.append(entry);
        }
    }

    private void seal(int end) {
        SegmentFile file = SegmentFile.of(sealed, end);
        files.put(file.segment(), file);
        sealed = sealed.seal(end, new TreeMap<>());
    }
}
