package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.coordinator.accounts.HostKey;
import coop.sahkar.deploy.demo.OperatorStubs;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import picocli.CommandLine.Mixin;

/** Which pool's accounts, and by what right. */
final class OperatorOptions {
    /** What every command with these options says of it in its help. */
    static final String BY_WHAT_RIGHT =
            "On the coordinator's own machine nothing is needed: it leaves an operator's key in its data folder, for its own user to read. From elsewhere, and for other users, show an operator's key: SAHKAR_API_KEY.";

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    /** A client of the same pool, with the same key. */
    InferenceClient client() {
        return pool.client(key.text());
    }

    /** The pool as the first coordinator that answers sees it. */
    PoolStatus status() {
        return PoolCalls.status(pool.addresses(), pool.operatorTransport());
    }

    /** Asks the first coordinator that answers. */
    <T> T ask(Function<AccountsBlockingStub, T> question) {
        return askUntil(question, _ -> true);
    }

    /** Asks one coordinator after the other until one knows; what the last one said otherwise. */
    <T> T askUntil(Function<AccountsBlockingStub, T> question, Function<T, Boolean> knows) {
        Optional<T> answer = Optional.empty();
        StatusRuntimeException away = null;
        Transport transport = pool.operatorTransport();
        for (CoordinatorAddress address : pool.addresses()) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                answer = Optional.of(question.apply(OperatorStubs.over(channel, keyFor(address))));
                if (knows.apply(answer.get())) {
                    break;
                }
            } catch (StatusRuntimeException e) {
                if (!ConnectionDiagnosis.by(e)) {
                    throw e;
                }
                away = e;
            } finally {
                channel.shutdownNow();
            }
        }
        if (answer.isEmpty()) {
            throw ConnectionDiagnosis.failure(pool.addresses(), transport, away);
        }
        return answer.get();
    }

    /** What was given; else what this machine's coordinator left, which goes nowhere else. */
    private String keyFor(CoordinatorAddress address) {
        if (!key.text().isEmpty() || !ours(address.host())) {
            return key.text();
        }
        Path data = pool.data();
        Path base = data == null ? XdgFolders.data(System.getenv()) : data;
        return HostKey.read(base.resolve("coordinator")).orElse("");
    }

    private static boolean ours(String host) {
        try {
            InetAddress address = InetAddress.getByName(host);
            return address.isLoopbackAddress()
                    || NetworkInterface.getByInetAddress(address) != null;
        } catch (IOException unknown) {
            return false;
        }
    }
}
