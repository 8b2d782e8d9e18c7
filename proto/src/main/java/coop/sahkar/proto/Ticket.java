package coop.sahkar.proto;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Set;

/**
 * The authorization to open one session along one route. Coordinators sign it and workers verify
 * it; it holds everything that a worker needs to know about the session.
 *
 * @param session the session id
 * @param epoch the route's number, from 1; each repair increments it
 * @param modelId {@code name@digest}
 * @param blockCount the number of blocks in the model
 * @param stages the route, in order; one worker may be several stages
 * @param account an opaque account marker that only the coordinator can read; empty for none
 * @param maxPositions the maximum length, prompt and completion together
 * @param expiresAtMillis the Unix time after which stages reject the session
 * @param generation the placement that the route was selected from
 * @param required the capabilities that every worker of the route has; repairs must preserve this
 * @param tailKey the public key to which the head encrypts what only the tail needs; empty if the
 *     route has no middle stage
 * @param servedBy the names of the accounts whose workers may serve the session; empty for any.
 *     Repairs must preserve this
 * @param kv how the session competes for KV cache
 */
@Internal
public record Ticket(
        SessionId session,
        int epoch,
        String modelId,
        int blockCount,
        List<RouteStage> stages,
        String account,
        int maxPositions,
        long expiresAtMillis,
        long generation,
        Set<Capability> required,
        ByteString tailKey,
        List<String> servedBy,
        KvTerms kv) {
    /** A ticket that any workers may serve, and whose maximum length is reserved. */
    public Ticket(
            SessionId session,
            int epoch,
            String modelId,
            int blockCount,
            List<RouteStage> stages,
            String account,
            int maxPositions,
            long expiresAtMillis,
            long generation) {
        this(
                session,
                epoch,
                modelId,
                blockCount,
                stages,
                account,
                maxPositions,
                expiresAtMillis,
                generation,
                Set.of(),
                ByteString.EMPTY,
                List.of(),
                KvTerms.FIXED);
    }

    /**
     * Validates the ticket.
     *
     * @throws IllegalArgumentException if the spans do not cover the model exactly once, or a
     *     number is out of range
     */
    public Ticket {
        stages = List.copyOf(stages);
        required = Set.copyOf(required);
        servedBy = List.copyOf(servedBy);
        require(servedBy.size() <= Limits.MAX_SERVED_BY, "a ticket's served_by count");
        require(epoch >= 1, "a ticket's epoch starts at 1");
        require(blockCount >= 1 && blockCount <= Limits.MAX_BLOCKS, "a ticket's block count");
        require(maxPositions >= 1 && maxPositions <= Limits.MAX_POSITIONS, "a ticket's positions");
        require(!stages.isEmpty() && stages.size() <= Limits.MAX_STAGES, "a ticket's stage count");
        int next = 0;
        for (RouteStage stage : stages) {
            require(stage.span().first() == next, "a route's spans must follow each other");
            next = stage.span().end();
        }
        require(next == blockCount, "a route must cover all blocks");
    }

    /** True if the route has this worker with the same layers. */
    public boolean hasStage(RouteStage stage) {
        return stages.stream()
                .anyMatch(other ->
                        other.workerId().equals(stage.workerId())
                                && other.span().equals(stage.span()));
    }

    /** Returns a copy with the given tail key. */
    public Ticket withTailKey(ByteString key) {
        return with(epoch, stages, required, key, servedBy, kv);
    }

    /** Returns a copy that only the workers of these accounts may serve. */
    public Ticket withServedBy(List<String> accounts) {
        return with(epoch, stages, required, tailKey, accounts, kv);
    }

    public Ticket withKv(KvTerms terms) {
        return with(epoch, stages, required, tailKey, servedBy, terms);
    }

    public Ticket withMaxPositions(int positions) {
        return new Ticket(
                session,
                epoch,
                modelId,
                blockCount,
                stages,
                account,
                positions,
                expiresAtMillis,
                generation,
                required,
                tailKey,
                servedBy,
                kv);
    }

    public boolean images() {
        return required.contains(Capability.IMAGE_ROWS);
    }

    /** Returns the KV cells that a stage reserves while the session has this many tokens. */
    public int reservation(int tokens) {
        return kv.reservation(tokens, maxPositions);
    }

    /** Returns a copy with another route, and therefore without a tail key. */
    public Ticket withRoute(int newEpoch, List<RouteStage> route) {
        return with(newEpoch, route, required, ByteString.EMPTY, servedBy, kv);
    }

    private Ticket with(
            int newEpoch,
            List<RouteStage> route,
            Set<Capability> capabilities,
            ByteString key,
            List<String> accounts,
            KvTerms terms) {
        return new Ticket(
                session,
                newEpoch,
                modelId,
                blockCount,
                route,
                account,
                maxPositions,
                expiresAtMillis,
                generation,
                capabilities,
                key,
                accounts,
                terms);
    }

    public RouteStage head() {
        return stages.get(0);
    }

    public RouteStage tail() {
        return stages.get(stages.size() - 1);
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException("not a valid session ticket: " + message);
        }
    }
}
