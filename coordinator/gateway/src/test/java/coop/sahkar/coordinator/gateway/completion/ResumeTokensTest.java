package coop.sahkar.coordinator.gateway.completion;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.ResumePoints;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.StreamMark;
import coop.sahkar.proto.v1.StreamPlace;
import coop.sahkar.testing.ManualTime;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Who may resume a stream with the resume token in an event id, and for how long. */
class ResumeTokensTest {
    private static final long START_MILLIS = 1_000_000;
    private static final ResumeTokens.RawRequest REQUEST =
            new ResumeTokens.RawRequest("asha", true, new byte[] {1, 2, 3});
    private static final StreamMark IDS =
            StreamMark.newBuilder().setSeed(7).setAnswer(8).setCreatedSeconds(1_000).build();
    private static final StreamPlace POSITION =
            StreamPlace.newBuilder().setBytes(12).setTokens(4).setAgeTenths(50).build();

    private final ManualTime time = new ManualTime(Instant.ofEpochMilli(START_MILLIS + 5_000), 1);
    private final ScriptedPool pool = new ScriptedPool(time);
    private final ResumeTokens resumeTokens = new ResumeTokens(pool, time::unixMillis);

    @BeforeEach
    void createSigningKey() throws GeneralSecurityException {
        pool.signer = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
    }

    @AfterEach
    void close() {
        time.close();
    }

    @Test
    void sameCallerAndRequestResumeTheSession() {
        ResumeTokens.ResumeState found =
                resumeTokens.decode(REQUEST, token("caller"), ResumeTokens.encode(POSITION));
        assertThat(found).isNotNull();
        assertThat(found.token().getSeed()).isEqualTo(7);
        assertThat(found.position()).isEqualTo(POSITION);
        assertThat(found.resume().getHeardTokens()).isEqualTo(4);
        assertThat(found.resume().getCommittedCount()).isZero();
        assertThat(pool.verifyTicket(found.resume().getPoint().getTicket()))
                .isEqualTo(ticket("caller", 3));
    }

    /** A new capability fails here until the token keeps it, or it is listed as never required. */
    @Test
    void theResumedTicketKeepsEveryRequirement() {
        Set<Capability> required =
                EnumSet.complementOf(
                        EnumSet.of(
                                Capability.FLASH_ATTENTION,
                                Capability.PLANNED_SESSIONS,
                                Capability.ENCODERS,
                                Capability.V09_MODELS,
                                Capability.IMAGE_ENCODER,
                                Capability.DRAFT_TRANSLATION));
        Ticket plain = ticket("caller", 3);
        Ticket ticket =
                new Ticket(
                        plain.session(),
                        1,
                        plain.modelId(),
                        3,
                        plain.stages(),
                        "caller",
                        512,
                        Long.MAX_VALUE,
                        1,
                        required,
                        ByteString.EMPTY,
                        List.of("asha"),
                        new KvTerms(10, 1, 2));
        String token = resumeTokens.encode(REQUEST, IDS, point(ticket));

        var found = resumeTokens.decode(REQUEST, token, ResumeTokens.encode(POSITION));

        assertThat(found).isNotNull();
        assertThat(pool.verifyTicket(found.resume().getPoint().getTicket())).isEqualTo(ticket);
    }

    @Test
    void attemptNumberGrowsUntilTheTokenExpires() {
        String token = token("caller");
        int before = 0;
        for (long after : List.of(0L, 500L, 5_000L, GatewayLimits.RESUME_TOKEN_TTL_MILLIS)) {
            time.advance(Duration.ofMillis(START_MILLIS + 5_000 + after - time.unixMillis()));
            ResumeTokens.ResumeState found =
                    resumeTokens.decode(REQUEST, token, ResumeTokens.encode(POSITION));
            assertThat(found).as("after %d ms", after).isNotNull();
            assertThat(found.resume().getAttempt()).isGreaterThan(before);
            before = found.resume().getAttempt();
        }
        time.advance(Duration.ofMillis(100));
        assertThat(resumeTokens.decode(REQUEST, token, ResumeTokens.encode(POSITION))).isNull();
    }

    @Test
    void otherCallersAndRequestsAndForgeriesFindNothing() throws Exception {
        String token = token("caller");
        String position = ResumeTokens.encode(POSITION);
        byte[] body = {1, 2, 3};
        byte[] another = {1, 2, 4};
        for (ResumeTokens.RawRequest request :
                List.of(
                        new ResumeTokens.RawRequest("ben", true, body),
                        new ResumeTokens.RawRequest("asha", false, body),
                        new ResumeTokens.RawRequest("asha", true, another))) {
            assertThat(resumeTokens.decode(request, token, position)).isNull();
        }
        for (String damaged : List.of("", "!", token.substring(4), token + "A", position)) {
            assertThat(resumeTokens.decode(REQUEST, damaged, position)).as(damaged).isNull();
        }
        assertThat(resumeTokens.decode(REQUEST, token, "!")).isNull();
        pool.signer = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        assertThat(resumeTokens.decode(REQUEST, token, position)).isNull();
    }

    @Test
    void callerCannotUseOwnTicketToForgeAnothersToken() {
        ResumeTokens.ResumeState found =
                resumeTokens.decode(REQUEST, token("caller"), ResumeTokens.encode(POSITION));
        assertThat(found).isNotNull();
        StreamMark changed =
                found.token().toBuilder()
                        .setCallerMark("victim")
                        .setProof(found.resume().getPoint().getTicket())
                        .build();
        String forged =
                Base64.getUrlEncoder().withoutPadding().encodeToString(changed.toByteArray());
        assertThat(resumeTokens.decode(REQUEST, forged, ResumeTokens.encode(POSITION))).isNull();
    }

    @Test
    void tokenTooLargeForAHeaderIsOmitted() {
        assertThat(token("caller")).isNotEmpty();
        assertThat(resumeTokens.encode(REQUEST, IDS, point(ticket("caller", Limits.MAX_STAGES))))
                .isEmpty();
    }

    private String token(String caller) {
        return resumeTokens.encode(REQUEST, IDS, point(ticket(caller, 3)));
    }

    private ResumePoint point(Ticket ticket) {
        SealedTicket sealed = pool.signTicket(ticket);
        assertThat(sealed).isNotNull();
        return ResumePoints.of(sealed, 1, START_MILLIS, "top_k=1");
    }

    private static Ticket ticket(String caller, int stages) {
        List<RouteStage> route =
                IntStream.range(0, stages)
                        .mapToObj(i ->
                                new RouteStage(
                                        "worker-" + i,
                                        "worker-%d.example.org:7311".formatted(i),
                                        new Span(i, i + 1)))
                        .toList();
        return new Ticket(
                new SessionId(1, 2),
                1,
                ScriptedPool.MODEL,
                stages,
                route,
                caller,
                512,
                Long.MAX_VALUE,
                1);
    }
}
