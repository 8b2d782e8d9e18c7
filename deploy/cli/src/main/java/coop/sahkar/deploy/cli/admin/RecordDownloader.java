package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.governance.record.RecordPage;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GetEntriesResponse;
import coop.sahkar.proto.v1.GetPolicyRequest;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.AbstractStub;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/** Reads the public record over one connection. */
record RecordDownloader(ManagedChannel channel, String key) {
    private static final int TIMEOUT_SECONDS = 120;

    /** A page may be one posting with every account of a full ledger. */
    private static final int MAX_MESSAGE_BYTES = 16 << 20;

    /** A rate-limited call is retried after 1, 2, 4 and up to 64 seconds. */
    private static final int MAX_RETRIES = 7;

    /** Runs a task against the first available coordinator. */
    static <T> T call(MemberAccess access, Function<RecordDownloader, T> task) {
        return PoolCalls.callFirst(
                access.pool().addresses(),
                access.transport(),
                channel -> task.apply(new RecordDownloader(channel, access.key())),
                (address, status) ->
                        "The coordinator at %s cannot return the record: %s"
                                .formatted(address, SpokenStatus.of(status)));
    }

    /**
     * Fetches the checkpoint.
     *
     * @param latest requests a linearizable read, so that a lagging follower never appears to have
     *     lost entries
     */
    Checkpoint checkpoint(boolean latest) {
        GetCheckpointRequest request = GetCheckpointRequest.newBuilder().setLatest(latest).build();
        GetCheckpointResponse response = retrying(() -> stub().getCheckpoint(request));
        if (!response.hasCheckpoint()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This pool has no public record; ask its operators why it is gone.");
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

    /** Fetches one page of the entries from {@code start} and below {@code end}. */
    List<String> entries(int start, int end) {
        GetEntriesRequest request =
                GetEntriesRequest.newBuilder().setStart(start).setEnd(end).build();
        List<String> page = retrying(() -> stub().getEntries(request)).getEntriesList();
        if (page.isEmpty()) {
            throw invalid("no entry %s, although it signed one".formatted(start));
        }
        if (page.size() > Math.min(end - start, RecordPage.MAX_ENTRIES)) {
            throw invalid("too many entries");
        }
        return page;
    }

    /** Fetches the live policy with a linearizable read. */
    Map<String, String> policy() {
        Map<String, String> settings = new TreeMap<>();
        retrying(() ->
                        configure(AccountsGrpc.newBlockingStub(channel))
                                .getPolicy(GetPolicyRequest.getDefaultInstance()))
                .getSettingsList()
                .forEach(setting -> settings.put(setting.getName(), setting.getValue()));
        return settings;
    }

    private static <T> T retrying(Supplier<T> call) {
        for (int retry = 0; ; retry++) {
            try {
                return call.get();
            } catch (StatusRuntimeException e) {
                if (e.getStatus().getCode() != Status.Code.RESOURCE_EXHAUSTED
                        || retry == MAX_RETRIES) {
                    throw e;
                }
                try {
                    Thread.sleep(Duration.ofSeconds(1L << retry));
                } catch (InterruptedException _) {
                    Thread.currentThread().interrupt();
                    throw e;
                }
            }
        }
    }

    private PublicRecordGrpc.PublicRecordBlockingStub stub() {
        return configure(PublicRecordGrpc.newBlockingStub(channel));
    }

    private <S extends AbstractStub<S>> S configure(S stub) {
        return stub.withInterceptors(PoolCalls.withKey(key))
                .withMaxInboundMessageSize(MAX_MESSAGE_BYTES)
                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }

    static CommandFailure invalid(String response) {
        return new CommandFailure(
                ExitCode.FAILED,
                "The coordinator sent %s; try another with --coordinator, and inform the other members."
                        .formatted(response));
    }
}
