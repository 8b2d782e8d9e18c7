package coop.sahkar.deploy.cli.admin;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerPosting;
import coop.sahkar.proto.v1.LedgerRequest;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Reads the co-operative's ledger from a coordinator. */
final class LedgerClient {
    private static final int TIMEOUT_SECONDS = 30;

    private LedgerClient() {}

    /** Reads a consistent snapshot of the ledger from the first available coordinator. */
    static LedgerSnapshot read(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            String key,
            LedgerRequest request) {
        return PoolCalls.callFirst(
                coordinators,
                transport,
                channel ->
                        read(
                                LedgerGrpc.newBlockingStub(channel)
                                        .withInterceptors(PoolCalls.withKey(key))
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                        .read(request)),
                (address, status) ->
                        "The coordinator at %s cannot return the ledger: %s"
                                .formatted(address, SpokenStatus.of(status)));
    }

    private static LedgerSnapshot read(Iterator<LedgerPart> parts) {
        LedgerPart.Builder merged = LedgerPart.newBuilder();
        while (parts.hasNext()) {
            merged.mergeFrom(parts.next());
        }
        return new LedgerSnapshot(
                merged.getHead(), merged.getAccountsList(), merged.getPostingsList());
    }

    /**
     * The ledger, or the requested part of it.
     *
     * @param accounts sorted by name
     * @param postings oldest first
     */
    record LedgerSnapshot(
            LedgerHead head, List<LedgerAccount> accounts, List<LedgerPosting> postings) {}
}
