package coop.sahkar.coordinator.gateway.tls;

import com.google.common.net.HostAndPort;
import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.core.CertificateSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.tls.CertificateStatus.Source;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import io.grpc.BindableService;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.util.NetUtil;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The certificates on a gateway's port. The first matching row decides what a connection gets:
 *
 * <pre>
 * ClientHello                       certificate    TLS        client certificate
 * ALPN acme-tls/1                   the challenge  1.2, 1.3   not requested
 * from a node                       the pool's     1.3        optional
 * SNI in the public certificate     the public one 1.2, 1.3   not requested
 * ALPN with http/1.1                the pool's     1.2, 1.3   not requested
 * no ALPN and no TLS 1.3            the pool's     1.2        not requested
 * any other                         the pool's     1.3        optional
 * </pre>
 *
 * Thread-safe.
 */
public final class PublicCertificates implements MeterBinder, AutoCloseable {
    /** The interval at which files and the renewal time are checked. */
    public static final long REFRESH_SECONDS = 5;

    private static final Logger LOG = LoggerFactory.getLogger(PublicCertificates.class);

    private final Time time;
    private final @Nullable NodeTls tls;
    private final @Nullable String publicHost;
    private final Supplier<String> baseUrl;
    private final ChallengeResponder responder;
    private final @Nullable CertificateProvider provider;
    private final @Nullable SslContext poolContext;
    private final PeriodicTask loop;
    private final HandshakeQueue handshakes;

    // Owned by the scheduler's thread:
    private @Nullable ServerCertificate reportedCertificate;
    private @Nullable String reportedProblem;

    /** Loads what is on disk. Nothing is ordered or reloaded before {@link #start}. */
    public PublicCertificates(GatewayPool pool, GatewayOptions options) {
        PublicAddress address = options.publicAddress();
        this.time = pool.time();
        this.tls = pool.transport().tls().orElse(null);
        this.publicHost = address == null ? null : address.host();
        this.baseUrl = () -> options.baseUrl(pool);
        this.responder = new ChallengeResponder(time);
        this.handshakes =
                new HandshakeQueue(
                        Math.ceilDiv(Runtime.getRuntime().availableProcessors(), 2), time);
        this.poolContext = tls == null ? null : poolContext(tls);
        this.loop = new PeriodicTask("public-certificate", time);
        this.provider =
                tls == null
                        ? null
                        : switch (options.certificateSource()) {
                            case CertificateSource.PoolCa _ -> null;
                            case CertificateSource.PemFiles files ->
                                    new FileCertificates(files, publicHost, time);
                            case CertificateSource.Acme acme ->
                                    new AcmeCertificates(
                                            acme,
                                            responder,
                                            new CertificatePeers(tls, pool::coordinators, time),
                                            time);
                        };
    }

    private static SslContext poolContext(NodeTls tls) {
        try {
            return ServerContexts.http(
                    SslContextBuilder.forServer(tls.keyManager())
                            .protocols(ServerContexts.PUBLIC_VERSIONS));
        } catch (SSLException e) {
            throw new IllegalStateException("this JVM does not support " + NodeTls.PROTOCOL, e);
        }
    }

    /**
     * Starts to obtain, renew or reload the certificate. Call it once the port is listening.
     *
     * @param notes receives a message for each new certificate; problems are logged as warnings
     */
    public void start(Consumer<String> notes) {
        CertificateProvider source = provider;
        if (source != null) {
            reportedCertificate = current();
            loop.start(() -> refresh(source, notes), 0, REFRESH_SECONDS, TimeUnit.SECONDS);
        }
    }

    private void refresh(CertificateProvider source, Consumer<String> notes) {
        try {
            source.refresh();
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            LOG.warn("the public certificate could not be refreshed", e);
        }
        if (!loop.isClosed()) {
            report(notes);
        }
    }

    private void report(Consumer<String> notes) {
        ServerCertificate certificate = current();
        if (certificate != null && !certificate.equals(reportedCertificate)) {
            notes.accept(
                    "Browsers now get a new certificate for %s, valid until %s."
                            .formatted(
                                    String.join(", ", certificate.hosts()),
                                    certificate
                                            .expiresAt()
                                            .atOffset(ZoneOffset.UTC)
                                            .toLocalDate()));
        }
        reportedCertificate = certificate;
        String problem = status().problem();
        if (problem != null && !problem.equals(reportedProblem)) {
            LOG.warn(
                    "{} {}",
                    problem,
                    certificate == null
                            ? "The pool keeps running on its own certificate, so browsers show a warning."
                            : "The previous certificate stays in use until %s."
                                    .formatted(certificate.expiresAt()));
        }
        reportedProblem = problem;
    }

    /** The public certificate; null if there is none or it has expired. */
    private @Nullable ServerCertificate current() {
        ServerCertificate certificate = provider == null ? null : provider.certificate();
        return certificate != null && time.now().isBefore(certificate.expiresAt())
                ? certificate
                : null;
    }

    /** Describes the certificate that browsers get now. */
    public CertificateStatus status() {
        ServerCertificate latest = provider == null ? null : provider.certificate();
        String problem = provider == null ? null : provider.problem();
        if (latest != null && time.now().isBefore(latest.expiresAt())) {
            Source source = provider instanceof AcmeCertificates ? Source.ACME : Source.FILE;
            return new CertificateStatus(source, latest.expiresAt(), problem);
        }
        if (problem == null && latest != null && provider instanceof FileCertificates) {
            problem =
                    "The certificate of --tls-cert expired at %s. Renew it; the files are reloaded automatically."
                            .formatted(latest.expiresAt());
        }
        Instant poolExpiry =
                tls == null ? null : tls.credentials().certificate().getNotAfter().toInstant();
        return new CertificateStatus(Source.POOL, poolExpiry, problem);
    }

    /** True if clients of the pool's base URL get a public certificate now. */
    public boolean coversBaseUrl() {
        ServerCertificate certificate = current();
        String authority = baseUrl.get().replaceFirst("^https?://", "");
        return certificate != null
                && certificate.covers(HostAndPort.fromString(authority).getHost());
    }

    /** Adds certificate selection and the HTTP redirect to a new connection of the TLS port. */
    public void install(ChannelPipeline pipeline) {
        CertificateSelector.install(pipeline, this::select, baseUrl, handshakes);
    }

    /** Returns null for the context of nodes. */
    private @Nullable SslContext select(ClientHello hello) {
        if (hello.protocols().contains(ChallengeResponder.PROTOCOL)) {
            return responder.context(hello.serverName());
        }
        if (hello.isFromNode()) {
            return null;
        }
        // Clients send no SNI for an IP address.
        String name =
                hello.serverName().isEmpty() && publicHost != null && isIpAddress(publicHost)
                        ? publicHost
                        : hello.serverName();
        ServerCertificate certificate = current();
        if (certificate != null && certificate.covers(name)) {
            return certificate.context();
        }
        return hello.offersHttp1() || hello.isOldHttpClient() ? poolContext : null;
    }

    private static boolean isIpAddress(String host) {
        return NetUtil.isValidIpV4Address(host) || NetUtil.isValidIpV6Address(host);
    }

    /** The gRPC services for other coordinators; none without TLS, which authenticates them. */
    public List<BindableService> services() {
        AcmeCertificates acme = provider instanceof AcmeCertificates source ? source : null;
        return tls == null
                ? List.of()
                : List.of(new CertificateService(tls.self().id(), acme, responder));
    }

    @Override
    public void bindTo(MeterRegistry registry) {
        Gauge.builder("sahkar.certificate.failing", () -> status().problem() == null ? 0 : 1)
                .description("1 if the public certificate cannot be obtained, renewed or reloaded")
                .register(registry);
        Gauge.builder(
                        "sahkar.certificate.expiry",
                        () ->
                                Objects.requireNonNullElse(status().expiresAt(), Instant.EPOCH)
                                        .getEpochSecond())
                .baseUnit("seconds")
                .description(
                        "Unix time at which the certificate for browsers expires; 0 without TLS")
                .register(registry);
    }

    @Override
    public void close() {
        loop.close();
        handshakes.close();
    }
}
