package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.TailSecrets.Encrypted;
import coop.sahkar.worker.stage.TailSecrets.TokenKey;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Opens sessions over real links, through a middle stage. */
class TailSecretsTest {
    private static final Sampling SAMPLING =
            Sampling.builder()
                    .grammar("root ::= \"confidential\"")
                    .logitBias(new TreeMap<>(Map.of(42, 1f)))
                    .build();

    /**
     * Opens a session whose ticket has the tail key of the given worker, and returns the head's
     * message.
     */
    private static Open open(Pool pool, int keyHolder) {
        ByteString key = pool.worker(keyHolder).ring.directory().tailKey().publicKey();
        SealedTicket ticket =
                Tickets.seal(
                        pool.ticket(1, 2).ticket().withTailKey(key), "k", pool.keys.getPrivate());
        pool.admitAtHead(ticket);
        Open open =
                Open.atHead(
                        ticket,
                        SAMPLING,
                        new CachedPrefix(1, 3, 0, 0),
                        GenerationProfile.NONE,
                        new int[] {7, 8, 9, 10});
        pool.worker(0).send(pool.worker(1), open.forNextStage());
        pool.worker(1).send(pool.worker(2), received(pool.worker(1)).forNextStage());
        return open;
    }

    private static Open received(Pool.Worker worker) {
        await().until(() -> !worker.inbox.messages.isEmpty());
        return (Open) worker.inbox.messages.iterator().next();
    }

    @Test
    void onlyTheTailReadsTheSamplingParametersAndTheTokenKey() throws Exception {
        try (Pool pool = new Pool(3)) {
            Open sent = open(pool, 2);
            ByteString key = ((TokenKey) Objects.requireNonNull(sent.secrets())).key();

            OpenSession wire =
                    RingMessageEncoder.toWire(
                                    new AddressedMessage(sent.forNextStage(), 2), HiddenCodec.F32)
                            .getOpen();
            assertThat(wire.hasSampling()).isFalse();
            assertThat(wire.toByteString().toString(StandardCharsets.ISO_8859_1))
                    .doesNotContain("confidential", key.toString(StandardCharsets.ISO_8859_1));
            assertThat(received(pool.worker(1)).secrets()).isInstanceOf(Encrypted.class);
            assertThat(received(pool.worker(1)).sampling()).isEqualTo(Sampling.builder().build());

            Open atTail = received(pool.worker(2));
            assertThat(atTail.sampling()).isEqualTo(SAMPLING);
            assertThat(atTail.secrets())
                    .isInstanceOfSatisfying(
                            TokenKey.class,
                            secrets -> {
                                assertThat(secrets.key()).isEqualTo(key);
                                assertThat(secrets.prefix()).containsExactly(7, 8, 9);
                            });
        }
    }

    @Test
    void aTailWithAnotherKeyAsksForANewRoute() throws Exception {
        try (Pool pool = new Pool(3)) {
            var _ = open(pool, 0);

            await().until(() ->
                    pool.worker(0).inbox.messages.stream()
                            .anyMatch(message ->
                                    message instanceof Failed failed
                                            && failed.workerId().equals("w2")
                                            && failed.problem().kind()
                                                    == Problem.Kind.WORKER_LOST));
            assertThat(pool.worker(2).inbox.messages).isEmpty();
        }
    }
}
