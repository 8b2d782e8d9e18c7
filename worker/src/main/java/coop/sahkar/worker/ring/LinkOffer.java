package coop.sahkar.worker.ring;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkReply;
import coop.sahkar.proto.v1.LinkWelcome;
import java.util.List;
import java.util.Optional;

/**
 * The sending end's part of a link's handshake.
 *
 * @param codecs the first is preferred; F32 is always offered, and Q8 is used on a slow link
 */
record LinkOffer(String workerId, PeerAddress peer, List<HiddenCodec> codecs) {
    /** The {@code LinkWelcome.level} of every release since 0.4.0. */
    static final int LEVEL = 1;

    private static final int MAX_SHOWN_ID = 64;

    private boolean offersF16() {
        return codecs.getFirst() != HiddenCodec.F32;
    }

    LinkHello.Builder hello() {
        // Only F32 holds every frame; F16 is offered with F32 as its fallback.
        return LinkHello.newBuilder()
                .setProtocol(ProtocolVersions.ours())
                .setWorkerId(workerId)
                .addCodecs(Wire.toWire(HiddenCodec.F32))
                .setF16WithF32Fallback(offersF16());
    }

    /** Returns why the link cannot be used; empty if it can. */
    Optional<String> check(LinkWelcome welcome) {
        Optional<Problem> versionProblem =
                ProtocolVersions.check(welcome.getProtocol(), peer.toString());
        HiddenCodec chosen = Wire.fromWire(welcome.getCodec()).orElse(null);
        String id = welcome.getWorkerId();
        if (versionProblem.isPresent()) {
            return versionProblem.map(Problem::message);
        }
        if (welcome.getLevel() < LEVEL) {
            return Optional.of("it runs a release before 0.4.0; run 'sahkar upgrade' there");
        }
        if (!id.equals(peer.workerId())) {
            return Optional.of(
                    "a different worker is at that address: "
                            + id.substring(0, Math.min(id.length(), MAX_SHOWN_ID)));
        }
        return chosen == HiddenCodec.F32 || (chosen == HiddenCodec.F16 && offersF16())
                ? Optional.empty()
                : Optional.of("it chose a codec that was not offered");
    }

    /** Malformed bytes parse as an empty reply. */
    static LinkReply parseReply(byte[] bytes) {
        try {
            return LinkReply.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
            return LinkReply.getDefaultInstance();
        }
    }
}
