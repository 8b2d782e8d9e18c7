package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerRequest;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.function.LongSupplier;

/**
 * The gRPC service for reading the ledger. A {@code latest} read is linearizable and waits for a
 * quorum; any other is served from local state.
 */
public final class LedgerService extends LedgerGrpc.LedgerImplBase {
    /** The caller's rights, which the gateway's interceptor sets. */
    public static final Context.Key<Viewer> VIEWER =
            Context.keyWithDefault("sahkar-viewer", Viewer.VISITOR);

    private final ReplicatedLog log;
    private final LongSupplier unixMillis;

    public LedgerService(ReplicatedLog log, LongSupplier unixMillis) {
        this.log = log;
        this.unixMillis = unixMillis;
    }

    @Override
    public void read(LedgerRequest request, StreamObserver<LedgerPart> out) {
        if (!request.getAccount().isEmpty() && !AccountName.isValid(request.getAccount())) {
            out.onError(
                    Status.INVALID_ARGUMENT
                            .withDescription("invalid ledger account name")
                            .asRuntimeException());
            return;
        }
        PoolState state;
        try {
            state = request.getLatest() ? log.latest() : log.state();
        } catch (LogUnavailableException e) {
            out.onError(Status.UNAVAILABLE.withDescription(e.getMessage()).asRuntimeException());
            return;
        }
        new LedgerPages(state, request, VIEWER.get(), unixMillis.getAsLong()).forEach(out::onNext);
        out.onCompleted();
    }
}
