package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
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

/** Reads the co-operative's books. */
final class LedgerClient {
    private static final int TIMEOUT_SECONDS = 30;

    private LedgerClient() {}

    /** The books as the first coordinator that can show them has them; all of one moment. */
    static LedgerSnapshot read(
            List<CoordinatorAddress> coordinators, Transport transport, LedgerRequest request) {
        return PoolCalls.first(
                coordinators,
                transport,
                channel ->
                        read(
                                LedgerGrpc.newBlockingStub(channel)
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                        .read(request)),
                (address, said) ->
                        "The coordinator at %s cannot show its books: %s"
                                .formatted(address, said.getDescription()));
    }

    private static LedgerSnapshot read(Iterator<LedgerPart> parts) {
        LedgerPart.Builder all = LedgerPart.newBuilder();
        while (parts.hasNext()) {
            all.mergeFrom(parts.next());
        }
        return new LedgerSnapshot(all.getHead(), all.getAccountsList(), all.getPostingsList());
    }

    /**
     * The books, or what was wanted of them.
     *
     * @param accounts by name
     * @param postings oldest first
     */
    record LedgerSnapshot(
            LedgerHead head, List<LedgerAccount> accounts, List<LedgerPosting> postings) {}
}
