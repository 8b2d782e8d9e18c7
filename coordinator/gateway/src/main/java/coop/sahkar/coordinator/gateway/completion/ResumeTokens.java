package coop.sahkar.coordinator.gateway.completion;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.ResumePoints;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.Resume;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.StreamMark;
import coop.sahkar.proto.v1.StreamPlace;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Base64;
import java.util.HexFormat;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes the resume tokens in event ids, which let another coordinator resume a
 * stream.
 *
 * <p>A token authorizes access to the session with a ticket signed by any coordinator of the pool.
 * In place of the account, that ticket holds a hash of the caller and the request, so an id works
 * only for the same caller and the same request. Thread-safe.
 */
public final class ResumeTokens {
    private static final String HASH_DOMAIN = "sahkar-stream-mark";
    private static final int PROOF_BYTES = 16;
    private static final Base64.Encoder ENCODER = Base64.getUrlEncoder().withoutPadding();

    private final GatewayPool pool;
    private final LongSupplier unixMillis;

    /**
     * Creates a codec.
     *
     * @param unixMillis the clock that timestamps event ids
     */
    public ResumeTokens(GatewayPool pool, LongSupplier unixMillis) {
        this.pool = pool;
        this.unixMillis = unixMillis;
    }

    /**
     * A request as received.
     *
     * @param account the caller's account
     * @param chat true for the chat endpoint, false for plain completions
     * @param body the request body; must not be modified
     */
    @SuppressWarnings("ArrayRecordComponent")
    public record RawRequest(String account, boolean chat, byte[] body) {}

    /**
     * A decoded event id.
     *
     * @param token the completion's identifiers and seed
     * @param resume how to resume its session
     * @param position the client's position in the stream
     */
    public record ResumeState(StreamMark token, Resume resume, StreamPlace position) {}

    /** Unix time, in milliseconds. */
    public long now() {
        return unixMillis.getAsLong();
    }

    /**
     * Returns the token shared by a stream's following event ids; empty if the stream cannot be
     * resumed elsewhere.
     *
     * @param identity the completion's seed and identifiers
     * @param point the session's resume point
     */
    public String encode(RawRequest request, StreamMark identity, ResumePoint point) {
        Ticket ticket = pool.verifyTicket(point.getTicket());
        if (ticket == null) {
            return "";
        }
        StreamMark.Builder token =
                identity.toBuilder()
                        .setCallerMark(ticket.account())
                        .setTurn(point.getTurn())
                        .setAskedAtMillis(point.getAskedAtMillis())
                        .setDefaults(point.getDefaults());
        SealedTicket proof = pool.signTicket(withAccount(ticket, hash(request, token.build())));
        if (proof == null) {
            return "";
        }
        String text =
                ENCODER.encodeToString(token.setProof(Tickets.toWire(proof)).build().toByteArray());
        return text.length() > GatewayLimits.MAX_RESUME_TOKEN_CHARS ? "" : text;
    }

    /** Encodes the per-event part of an id. */
    static String encode(StreamPlace position) {
        return ENCODER.encodeToString(position.toByteArray());
    }

    /**
     * Decodes the id of the last event that a client received.
     *
     * @param token the part shared by the stream's ids
     * @param position the per-event part
     * @return null if the id is malformed, has expired, or belongs to another caller or request
     */
    @Nullable ResumeState decode(RawRequest request, String token, String position) {
        try {
            StreamMark parsedToken = StreamMark.parseFrom(Base64.getUrlDecoder().decode(token));
            StreamPlace parsedPosition =
                    StreamPlace.parseFrom(Base64.getUrlDecoder().decode(position));
            Ticket proof = pool.verifyTicket(parsedToken.getProof());
            if (proof == null || !proof.account().equals(hash(request, parsedToken))) {
                return null;
            }
            Resume resume = toResume(parsedToken, parsedPosition, proof);
            return resume == null ? null : new ResumeState(parsedToken, resume, parsedPosition);
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            return null;
        }
    }

    private @Nullable Resume toResume(StreamMark token, StreamPlace position, Ticket proof) {
        long eventMillis = token.getAskedAtMillis() + position.getAgeTenths() * 100L;
        long ageMillis = unixMillis.getAsLong() - eventMillis;
        SealedTicket ticket = pool.signTicket(withAccount(proof, token.getCallerMark()));
        if (ageMillis > GatewayLimits.RESUME_TOKEN_TTL_MILLIS || ticket == null) {
            return null;
        }
        ResumePoint point =
                ResumePoints.of(
                        ticket, token.getTurn(), token.getAskedAtMillis(), token.getDefaults());
        // Each attempt needs its own epoch. Attempts are not tracked, so derive the number from
        // elapsed time.
        long attempt = Math.clamp(1 + ageMillis / 100, 1, GatewayLimits.MAX_RESUME_ATTEMPTS);
        // A token has at least one byte, so the byte count bounds the token count.
        long receivedTokens = Math.clamp(position.getTokens(), 0, position.getBytes());
        return Resume.newBuilder()
                .setPoint(point)
                .setAttempt((int) attempt)
                .setHeardTokens((int) receivedTokens)
                .build();
    }

    private static Ticket withAccount(Ticket ticket, String account) {
        return new Ticket(
                ticket.session(),
                ticket.epoch(),
                ticket.modelId(),
                ticket.blockCount(),
                ticket.stages(),
                account,
                ticket.maxPositions(),
                ticket.expiresAtMillis(),
                ticket.generation(),
                ticket.required(),
                ByteString.EMPTY,
                ticket.servedBy(),
                ticket.kv());
    }

    /** Hashes the caller, the request and every field of the token except its proof. */
    private static String hash(RawRequest request, StreamMark token) {
        MessageDigest digest = Sha256.newDigest();
        update(digest, HASH_DOMAIN);
        update(digest, request.account());
        update(digest, token.getCallerMark());
        if (!token.getDefaults().isEmpty()) { // older coordinators accept only tokens without any
            update(digest, token.getDefaults());
        }
        digest.update(
                ByteBuffer.allocate(2 * Integer.BYTES + 4 * Long.BYTES)
                        .putInt(request.chat() ? 1 : 0)
                        .putInt(token.getTurn())
                        .putLong(token.getAskedAtMillis())
                        .putLong(token.getSeed())
                        .putLong(token.getAnswer())
                        .putLong(token.getCreatedSeconds())
                        .flip());
        return HexFormat.of().formatHex(digest.digest(request.body()), 0, PROOF_BYTES);
    }

    private static void update(MessageDigest digest, String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        digest.update(ByteBuffer.allocate(Integer.BYTES).putInt(bytes.length).flip());
        digest.update(bytes);
    }
}
