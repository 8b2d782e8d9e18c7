package coop.sahkar.coordinator.gateway.generation;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SignedTicket;

/** Builds the requests sent to a head. */
final class HeadRequests {
    private HeadRequests() {}

    /**
     * Builds the request for one route from the caller's request and the tokens committed by
     * earlier heads.
     *
     * @param requestedAtMillis the Unix time of the caller's request
     * @param cacheMillis how long the stages may cache the session for its next turn
     */
    static RunRequest run(
            SealedTicket ticket,
            GenerateRequest request,
            Checkpoint checkpoint,
            long requestedAtMillis,
            int cacheMillis) {
        return RunRequest.newBuilder()
                .setTicket(toWire(ticket))
                .setRequest(request.toBuilder().clearResume().setModel(ticket.ticket().modelId()))
                .setOrphanMillis(GatewayLimits.ORPHAN_MILLIS)
                .addAllCommitted(checkpoint.committed())
                .setDeliveredBytes(checkpoint.deliveredBytes())
                .setAskedAtMillis(requestedAtMillis)
                .setTurn(checkpoint.firstEpoch())
                .setRestMillis(cacheMillis)
                .build();
    }

    static SignedTicket toWire(SealedTicket ticket) {
        return SignedTicket.newBuilder()
                .setTicket(ByteString.copyFrom(ticket.bytes()))
                .setSignature(ByteString.copyFrom(ticket.signature()))
                .setKeyId(ticket.keyId())
                .build();
    }
}
