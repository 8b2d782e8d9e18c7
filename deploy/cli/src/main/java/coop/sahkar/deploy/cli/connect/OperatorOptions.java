package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.ClientInterceptor;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.function.Function;
import java.util.function.Supplier;
import picocli.CommandLine.Mixin;

/** Options that select a pool and an API key, and calls to its accounts service. */
public final class OperatorOptions {
    /** The paragraph on authentication in the help of every command with these options. */
    public static final String AUTH_HELP =
            "On the coordinator's machine, its user needs no key: the coordinator stores an operator key in its data folder. Other users and other machines need an operator key in SAHKAR_API_KEY.";

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    private final Supplier<String> reason;
    private final boolean personal;

    public OperatorOptions() {
        this(() -> "");
    }

    /** Creates options whose calls carry a reason for the public record. */
    public OperatorOptions(Supplier<String> reason) {
        this(reason, false);
    }

    private OperatorOptions(Supplier<String> reason, boolean personal) {
        this.reason = reason;
        this.personal = personal;
    }

    /**
     * Creates options that prefer the saved account to a local coordinator's key, which has no
     * vote.
     */
    public static OperatorOptions ofMember() {
        return new OperatorOptions(() -> "", true);
    }

    public PoolOptions pool() {
        return pool;
    }

    /** Creates an inference client for the same pool and key. */
    public InferenceClient client() {
        return pool.client(new MemberAccess(pool, key.value()).key());
    }

    /** Fetches the pool status from the first available coordinator. */
    public PoolStatus status() {
        return PoolCalls.status(
                pool.addresses(),
                pool.operatorTransport(),
                new MemberAccess(pool, key.value()).key());
    }

    /** Creates a client for the HTTP API of the same pool, with the same key. */
    public PoolHttp http() {
        return pool.http(address -> keyFor(CoordinatorAddress.parse(address)));
    }

    public Transport transport() {
        return pool.operatorTransport();
    }

    /** Returns the API key for a coordinator; empty if there is none. */
    public Function<CoordinatorAddress, String> keys() {
        return this::keyFor;
    }

    /** Makes the call on the first available coordinator. */
    public <T> T call(Function<AccountsBlockingStub, T> rpc) {

        StatusRuntimeException unavailable = null;
        Transport transport = pool.operatorTransport();
        for (CoordinatorAddress address : pool.addresses()) {
            ManagedChannel channel = transport.to(address.toString(), PeerRule.COORDINATOR).build();
            try {
                return rpc.apply(
                        OperatorStubs.accounts(channel, keyFor(address))
                                .withInterceptors(withReason()));
            } catch (StatusRuntimeException e) {
                if (!ConnectionDiagnosis.isUnavailable(e)) {
                    throw e;
                }
                unavailable = e;
            } finally {
                channel.shutdownNow();
            }
        }
        throw ConnectionDiagnosis.failure(pool.addresses(), transport, unavailable);
    }

    private ClientInterceptor withReason() {
        Metadata headers = new Metadata();
        headers.put(
                Metadata.Key.of(Wire.REASON_HEADER, Metadata.ASCII_STRING_MARSHALLER),
                URLEncoder.encode(checkedReason(), StandardCharsets.UTF_8));
        return MetadataUtils.newAttachHeadersInterceptor(headers);
    }

    /** A longer reason could exceed the server's header limit, which gives no useful error. */
    private String checkedReason() {
        if (reason.get().length() > Limits.MAX_REASON_CHARS) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--reason: shorten it to %d characters.".formatted(Limits.MAX_REASON_CHARS));
        }
        return reason.get();
    }

    /**
     * The explicit key, or else the local coordinator's operator key, which is never sent to
     * another machine, or else the key that {@code sahkar join} saved.
     */
    private String keyFor(CoordinatorAddress address) {
        if (!key.value().isEmpty()
                || !isLocalHost(address.host())
                || (personal && !pool.keyOrSaved("").isEmpty())) {
            return pool.keyOrSaved(key.value());
        }
        Path data = pool.data();
        Path base = data == null ? XdgFolders.data(System.getenv()) : data;
        return HostKey.read(base.resolve("coordinator")).orElseGet(() -> pool.keyOrSaved(""));
    }

    static boolean isLocalHost(String host) {
        try {
            InetAddress address = InetAddress.getByName(host);
            return address.isLoopbackAddress()
                    || NetworkInterface.getByInetAddress(address) != null;
        } catch (IOException unknown) {
            return false;
        }
    }
}
