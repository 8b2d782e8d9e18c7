package coop.sahkar.deploy.cli.admin;

import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GetEntriesResponse;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Reads the public record over one connection. */
record RecordDownloader(ManagedChannel channel, String key) {
    private static final int TIMEOUT_SECONDS = 120;

    /** A page may be one posting with every account of a full ledger. */
    private static final int MAX_MESSAGE_BYTES = 16 << 20;

    /** No valid entry is shorter, which bounds the number of entries. */
    private static final int MIN_ENTRY_BYTES = 32;

    /** Runs a task against the first available coordinator. */
    static <T> T call(MemberAccess access, Function<RecordDownloader, T> task) {
        return PoolCalls.callFirst(
                access.pool().addresses(),
                access.transport(),
                channel -> task.apply(new RecordDownloader(channel, access.key())),
                (address, status) ->
                        status.getCode() == Status.Code.UNIMPLEMENTED
                                ? "The coordinator at %s has no public record; ask its operator to upgrade it."
                                        .formatted(address)
                                : "The coordinator at %s cannot return the record: %s"
                                        .formatted(address, SpokenStatus.of(status)));
    }

    /**
     * Fetches the checkpoint.
     *
     * @param latest requests a linearizable read, so that a lagging follower never appears to have
     *     lost entries
     */
    Checkpoint checkpoint(boolean latest) {
        GetCheckpointResponse response =
                stub().getCheckpoint(GetCheckpointRequest.newBuilder().setLatest(latest).build());
        if (!response.hasCheckpoint()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This pool has no public record. One starts when all coordinators are upgraded; if it had one before, ask its operators why it is gone.");
        }
        try {
            return Checkpoint.fromWire(response.getCheckpoint());
        } catch (IllegalArgumentException _) {
            throw invalid("a malformed checkpoint");
        }
    }

    /** Fetches the newest entries below an index. */
    GetEntriesResponse newest(int before, int limit, boolean postings) {
        GetEntriesResponse page =
                stub().getEntries(
                                GetEntriesRequest.newBuilder()
                                        .setEnd(before)
                                        .setNewest(limit)
                                        .setSkipPostings(!postings)
                                        .build());
        if (page.getIndexesCount() != page.getEntriesCount()) {
            throw invalid("entries without indexes");
        }
        return page;
    }

    /** Downloads the first {@code size} entries. */
    MerkleLog download(int size) {
        MerkleLog record = MerkleLog.EMPTY;
        try (Progress progress = Progress.of("Downloading the record", size)) {
            while (record.size() < size) {
                List<String> page =
                        stub().getEntries(
                                        GetEntriesRequest.newBuilder()
                                                .setStart(record.size())
                                                .setEnd(size)
                                                .build())
                                .getEntriesList();
                if (page.isEmpty()) {
                    throw invalid(
                            "only %s of the %s entries that it signed"
                                    .formatted(record.size(), size));
                }
                if (record.bytes() > RecordRules.MAX_BYTES
                        || size > RecordRules.MAX_BYTES / MIN_ENTRY_BYTES
                        || page.size() > size - record.size()) {
                    throw invalid("too many entries");
                }
                for (String entry : page) {
                    record = record.append(entry);
                }
                progress.update(record.size());
            }
        }
        return record;
    }

    private PublicRecordGrpc.PublicRecordBlockingStub stub() {
        return PublicRecordGrpc.newBlockingStub(channel)
                .withInterceptors(PoolCalls.withKey(key))
                .withMaxInboundMessageSize(MAX_MESSAGE_BYTES)
                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }

    private static CommandFailure invalid(String response) {
        return new CommandFailure(
                ExitCode.FAILED,
                "The coordinator sent %s; try another with --coordinator, and inform the other members."
                        .formatted(response));
    }
}
