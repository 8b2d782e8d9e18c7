package coop.sahkar.worker.agent.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A history is a string of up to three letters, one per entry. Each check is a restarted worker.
 */
class RecordWitnessTest {
    private final KeyPair key;
    @TempDir private Path data = Path.of("");

    RecordWitnessTest() throws GeneralSecurityException {
        key = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
    }

    @ParameterizedTest
    @CsvSource({
        "ax, was rewritten",
        "axc, was rewritten",
        "a, shrunk from 2 to 1",
        "xbc, was replaced",
        "'', has disappeared"
    })
    void aConflictRaisesAnAlarmThatLastsUntilItIsAccepted(String history, String message)
            throws IOException {
        see("ca", "ab");
        see("ca", history);
        see("ca", history);
        assertThat(files().alarm()).get().asString().contains(message);

        Path evidence = files().archiveAlarm().orElseThrow();
        see("ca", history);
        assertThat(files().alarm()).isEmpty();
        assertThat(evidence)
                .content()
                .contains(
                        checkpoint("ab").toLine(),
                        history.isEmpty() ? "no checkpoint" : checkpoint(history).toLine());
    }

    @ParameterizedTest
    @CsvSource({
        "ca, ca, ab",
        "ca, ca, abc",
        "ca, other, x",
        "ca, other, ''",
        "'', '', x",
        "'', '', ''",
        "'', ca, abc"
    })
    void growthAndOtherPoolsRaiseNoAlarm(String firstCa, String secondCa, String history)
            throws IOException {
        see(firstCa, "");
        see(firstCa, "ab");
        see(secondCa, history);
        assertThat(files().alarm()).isEmpty();
    }

    @Test
    void readsTheCheckpointOfDataFormat5(@TempDir Path folder) throws IOException {
        PrivateFiles.write(
                folder.resolve("record-checkpoint"),
                Files.readAllBytes(
                        Path.of(
                                "../deploy/src/test/resources/released/5/data/worker/record-checkpoint")));

        assertThat(new CheckpointFiles(folder).read().orElseThrow().checkpoint().poolId())
                .startsWith("1efd57018df8889f");
    }

    @Test
    void anAlarmDoesNotFollowTheWorkerToAnotherPool() throws IOException {
        see("ca", "ab");
        see("ca", "a");
        see("other", "x");
        assertThat(files().alarm()).isEmpty();
        assertThat(data).isDirectoryContaining("glob:**/record-alarm.*");
    }

    @Test
    void aDamagedFileIsReplacedButOnlyByASignedCheckpoint() throws IOException {
        Files.writeString(data.resolve("record-checkpoint"), "damaged");
        see("", "ab");
        RecordWitness witness = new RecordWitness(files(), "");
        var forged = respond("ax", witness.request()).toBuilder().clearPublicKey().build();
        assertThatThrownBy(() -> witness.check(forged, "test")).hasMessageContaining("signature");
        assertThat(files().read().orElseThrow().checkpoint()).isEqualTo(checkpoint("ab"));
    }

    @Test
    void theMonitorChecksOnAttachingAndHourly() throws IOException {
        AtomicInteger calls = new AtomicInteger();
        var service =
                new PublicRecordGrpc.PublicRecordImplBase() {
                    @Override
                    public void getCheckpoint(
                            GetCheckpointRequest request,
                            StreamObserver<GetCheckpointResponse> out) {
                        int call = calls.incrementAndGet();
                        if (call == 1) {
                            out.onError(Status.UNAVAILABLE.asException());
                        } else {
                            out.onNext(respond(call <= 3 ? "ab" : "axc", request));
                            out.onCompleted();
                        }
                    }
                };
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(service)
                        .build()
                        .start();
        String address = "127.0.0.1:" + server.getPort();
        ManagedChannel channel = Transport.OPEN.to(address, PeerRule.COORDINATOR).build();
        try (ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
                RecordMonitor monitor =
                        new RecordMonitor(
                                data, () -> Map.of(address, channel), Transport.OPEN, time)) {
            monitor.onAttached(address);
            time.awaitScheduled(2);
            time.advance(Duration.ofMinutes(59));
            assertThat(calls).hasValue(2);
            time.advance(Duration.ofHours(1));
            assertThat(calls).hasValue(3);
            assertThat(files().alarm()).isEmpty();
            time.advance(Duration.ofMinutes(1));
            assertThat(files().alarm()).get().asString().contains("rewritten");
        } finally {
            channel.shutdownNow();
            server.shutdownNow();
        }
    }

    private CheckpointFiles files() {
        return new CheckpointFiles(data);
    }

    private void see(String caPin, String history) throws IOException {
        RecordWitness witness = new RecordWitness(files(), caPin);
        witness.check(respond(history, witness.request()), "test");
    }

    /** In a tree of up to three leaves, a consistency proof is the hashes of the new leaves. */
    private GetCheckpointResponse respond(String history, GetCheckpointRequest request) {
        var response =
                GetCheckpointResponse.newBuilder()
                        .setPublicKey(ByteString.copyFrom(key.getPublic().getEncoded()));
        leaves(history)
                .skip(request.getKnownSize())
                .map(ByteString::copyFrom)
                .forEach(response::addConsistencyProof);
        return (history.isEmpty() ? response : response.setCheckpoint(checkpoint(history).toWire()))
                .build();
    }

    private Checkpoint checkpoint(String history) {
        return Checkpoint.sign(
                HexFormat.of().formatHex(leaves(history).findFirst().orElseThrow()),
                history.length(),
                leaves(history).reduce(Merkle::nodeHash).orElseThrow(),
                "0".repeat(16),
                text -> {
                    try {
                        Signature signature = Signature.getInstance("Ed25519");
                        signature.initSign(key.getPrivate());
                        signature.update(text);
                        return signature.sign();
                    } catch (GeneralSecurityException e) {
                        throw new AssertionError(e);
                    }
                });
    }

    private static Stream<byte[]> leaves(String history) {
        return history.chars().mapToObj(letter -> Merkle.leafHash(new byte[] {(byte) letter}));
    }
}
