package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.coordinator.state.command.Command.SealRecord;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.ProvenEntry;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.proto.v1.GovernanceEntry;
import coop.sahkar.proto.v1.IndexedRecordEntry;
import coop.sahkar.proto.v1.SealEntry;
import coop.sahkar.proto.v1.SealedRecordEntry;
import coop.sahkar.proto.v1.SegmentEntry;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** Converts the public record and its commands to and from protobuf. */
final class RecordAdapter {
    private static final HexFormat HEX = HexFormat.of();

    private RecordAdapter() {}

    static SealEntry write(SealRecord seal) {
        return SealEntry.newBuilder().setStart(seal.start()).setEnd(seal.end()).build();
    }

    static SealRecord read(SealEntry entry) {
        return new SealRecord(entry.getStart(), entry.getEnd());
    }

    static IndexedRecordEntry write(ProvenEntry proven) {
        return indexed(proven.index(), proven.text())
                .setProofSize(proven.size())
                .addAllProof(proven.path())
                .build();
    }

    static ProvenEntry read(IndexedRecordEntry entry) {
        return new ProvenEntry(
                entry.getIndex(), entry.getText(), entry.getProofSize(), entry.getProofList());
    }

    static void write(MerkleLog record, GovernanceEntry.Builder entry) {
        for (int i = record.sealedSize(); i < record.size(); i++) {
            entry.addRecord(UnsafeByteOperations.unsafeWrap(record.entryBytes(i)));
        }
        if (record.segments().isEmpty()) {
            return;
        }
        SealedRecordEntry.Builder sealed =
                entry.getSealedBuilder()
                        .addAllFrontier(record.sealedFrontier())
                        .setFirstLeafHash(record.sealed().firstLeafHash());
        for (Segment segment : record.segments()) {
            sealed.addSegments(
                    SegmentEntry.newBuilder()
                            .setEnd(segment.end())
                            .setFileBytes(segment.fileBytes())
                            .setChecksum(ByteString.copyFrom(HEX.parseHex(segment.checksum()))));
        }
        record.sealed()
                .retained()
                .forEach((index, text) -> sealed.addRetained(indexed(index, text)));
    }

    /**
     * Moves the record out of a snapshot one entry at a time, since the heap may not hold two
     * copies of a record from before feature level 18.
     */
    static MerkleLog take(GovernanceEntry.Builder entry) {
        SealedRecordEntry sealed = entry.getSealed();
        List<Segment> segments = new ArrayList<>();
        for (SegmentEntry segment : sealed.getSegmentsList()) {
            segments.add(
                    new Segment(
                            segments.isEmpty() ? 0 : segments.getLast().end(),
                            segment.getEnd(),
                            segment.getFileBytes(),
                            HEX.formatHex(segment.getChecksum().toByteArray())));
        }
        SortedMap<Integer, String> retained = new TreeMap<>();
        sealed.getRetainedList().forEach(kept -> retained.put(kept.getIndex(), kept.getText()));
        MerkleLog record =
                MerkleLog.of(
                        new MerkleLog.Sealed(segments, sealed.getFirstLeafHash(), retained),
                        sealed.getFrontierList());
        for (int i = 0; i < entry.getRecordCount(); i++) {
            record = record.append(entry.getRecord(i).toByteArray());
            entry.setRecord(i, ByteString.EMPTY);
        }
        return record;
    }

    private static IndexedRecordEntry.Builder indexed(int index, String text) {
        return IndexedRecordEntry.newBuilder().setIndex(index).setText(text);
    }
}
