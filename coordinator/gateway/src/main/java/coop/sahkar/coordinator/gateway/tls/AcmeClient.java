package coop.sahkar.coordinator.gateway.tls;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.Backoff;
import coop.sahkar.base.http.WebClient;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.io.StringWriter;
import java.net.URI;
import java.net.URL;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.jspecify.annotations.Nullable;
import org.shredzone.acme4j.AccountBuilder;
import org.shredzone.acme4j.Authorization;
import org.shredzone.acme4j.Login;
import org.shredzone.acme4j.Order;
import org.shredzone.acme4j.OrderBuilder;
import org.shredzone.acme4j.PollableResource;
import org.shredzone.acme4j.Problem;
import org.shredzone.acme4j.RenewalInfo;
import org.shredzone.acme4j.Session;
import org.shredzone.acme4j.Status;
import org.shredzone.acme4j.challenge.TlsAlpn01Challenge;
import org.shredzone.acme4j.connector.HttpConnector;
import org.shredzone.acme4j.connector.NetworkSettings;
import org.shredzone.acme4j.connector.Resource;
import org.shredzone.acme4j.exception.AcmeException;
import org.shredzone.acme4j.exception.AcmeServerException;
import org.shredzone.acme4j.provider.GenericAcmeProvider;
import org.shredzone.acme4j.util.KeyPairUtils;

/** Runs ACME orders (RFC 8555) with the TLS-ALPN-01 challenge, and reads renewal information. */
final class AcmeClient {
    /** The longest wait for the CA to validate a challenge, or to issue a certificate. */
    static final Duration STEP_TIMEOUT = Duration.ofMinutes(2);

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);
    private static final Backoff POLLS = new Backoff(250, 10_000);

    /** Let's Encrypt certifies IP addresses only under this profile. */
    private static final String IP_PROFILE = "shortlived";

    /** Makes a challenge's response available wherever the CA may connect. */
    interface ChallengePublisher {
        void publish(byte[] validation) throws IOException;
    }

    private final Acme config;
    private final Time time;

    AcmeClient(Acme config, Time time) {
        this.config = config;
        this.time = time;
    }

    /** Generates a P-256 key. The JDK's own keys would be written to PEM without their curve. */
    static KeyPair newKey() {
        try {
            KeyPairGenerator generator =
                    KeyPairGenerator.getInstance("EC", new BouncyCastleProvider());
            generator.initialize(new ECGenParameterSpec("secp256r1"));
            return generator.generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("P-256 keys are unavailable", e);
        }
    }

    /**
     * Accepts the CA's terms of service, and returns a new key and its chain in PEM.
     *
     * @param replaced the certificate that it renews, which exempts the order from the CA's rate
     *     limits (RFC 9773)
     */
    String order(
            KeyPair accountKey, @Nullable X509Certificate replaced, ChallengePublisher challenges)
            throws AcmeException, IOException, InterruptedException {
        return inSession(session -> {
            OrderBuilder request =
                    login(session, accountKey)
                            .newOrder()
                            .identifier(ChallengeResponder.identifier(config.host()));
            if (InetAddresses.isInetAddress(config.host())
                    && session.getMetadata().isProfileAllowed(IP_PROFILE)) {
                request.profile(IP_PROFILE);
            }
            if (replaced != null
                    && session.resourceUrlOptional(Resource.RENEWAL_INFO).isPresent()) {
                request.replaces(replaced);
            }
            Order order = request.create();
            for (Authorization authorization : order.getAuthorizations()) {
                authorize(authorization, challenges);
            }
            return finish(order);
        });
    }

    /**
     * Returns a time in the window in which the CA wants a certificate renewed (RFC 9773); empty if
     * the CA gives no renewal information.
     */
    Optional<Instant> suggestedRenewal(KeyPair accountKey, X509Certificate certificate)
            throws AcmeException, IOException, InterruptedException {
        return inSession(session -> {
            if (session.resourceUrlOptional(Resource.RENEWAL_INFO).isEmpty()) {
                return Optional.empty();
            }
            // The request is not signed, so the account's URL is never used.
            RenewalInfo info =
                    new Login(config.directory().toURL(), accountKey, session)
                            .bindRenewalInfo(certificate);
            var _ = info.fetch();
            Instant start = info.getSuggestedWindowStart();
            long seconds =
                    Math.max(1, Duration.between(start, info.getSuggestedWindowEnd()).toSeconds());
            // The serial number is random, and gives the same time at every poll.
            return Optional.of(
                    start.plusSeconds(
                            Math.floorMod(certificate.getSerialNumber().longValue(), seconds)));
        });
    }

    /** Makes the library send its requests through our client, with the proxy's credentials. */
    static final class Provider extends GenericAcmeProvider {
        private final WebClient web;

        Provider(WebClient web) {
            this.web = web;
        }

        @Override
        public HttpClient createHttpClient(NetworkSettings settings) {
            return web.httpClient();
        }

        @Override
        protected HttpConnector createHttpConnector(NetworkSettings settings, HttpClient client) {
            return new HttpConnector(settings, client) {
                @Override
                public HttpRequest.Builder createRequestBuilder(URL url) {
                    return web.newRequest(URI.create(url.toString()))
                            .timeout(settings.getTimeout());
                }
            };
        }
    }

    private interface Exchange<T> {
        T run(Session session) throws AcmeException, IOException, InterruptedException;
    }

    private <T> T inSession(Exchange<T> exchange)
            throws AcmeException, IOException, InterruptedException {
        Path roots = config.roots();
        PublicTrust trust = roots == null ? PublicTrust.system() : PublicTrust.including(roots);
        Duration timeout = REQUEST_TIMEOUT.multipliedBy(time.timeoutFactor());
        try (WebClient web =
                new WebClient(
                        EnvProxySelector.forPools(System.getenv()), trust.sslContext(), timeout)) {
            Session session = new Session(config.directory(), new Provider(web));
            session.networkSettings().setTimeout(timeout);
            return exchange.run(session);
        }
    }

    private Login login(Session session, KeyPair accountKey) throws AcmeException {
        AccountBuilder account =
                new AccountBuilder().useKeyPair(accountKey).agreeToTermsOfService();
        String email = config.email();
        return (email == null ? account : account.addEmail(email)).createLogin(session);
    }

    private void authorize(Authorization authorization, ChallengePublisher challenges)
            throws AcmeException, IOException, InterruptedException {
        var _ = authorization.fetch();
        if (authorization.getStatus() == Status.VALID) {
            return; // the CA remembers a recent validation
        }
        TlsAlpn01Challenge challenge = challenge(authorization);
        challenges.publish(challenge.getAcmeValidation());
        challenge.trigger();
        if (poll(authorization) != Status.VALID) {
            throw failure(challenge(authorization).getError());
        }
    }

    private static TlsAlpn01Challenge challenge(Authorization authorization) throws AcmeException {
        return authorization
                .findChallenge(TlsAlpn01Challenge.class)
                .orElseThrow(() -> new AcmeException("the CA offers no TLS-ALPN-01 challenge"));
    }

    private String finish(Order order) throws AcmeException, IOException, InterruptedException {
        KeyPair key = newKey();
        if (poll(order) == Status.READY) {
            order.execute(key);
        }
        if (poll(order) != Status.VALID) {
            throw failure(order.getError());
        }
        StringWriter pem = new StringWriter();
        order.getCertificate().download();
        order.getCertificate().writeCertificate(pem);
        KeyPairUtils.writeKeyPair(key, pem);
        return pem.toString();
    }

    /**
     * Waits until the CA has processed a resource. The library's own wait uses the system clock.
     */
    private Status poll(PollableResource resource) throws AcmeException, InterruptedException {
        long deadline = time.monotonicMillis() + time.stretch(STEP_TIMEOUT.toMillis());
        for (int polls = 1; ; polls++) {
            Optional<Instant> retryAfter = resource.fetch();
            Status status = resource.getStatus();
            if (status != Status.PENDING && status != Status.PROCESSING) {
                return status;
            }
            if (time.monotonicMillis() > deadline) {
                throw new AcmeException("the CA did not process the order in time");
            }
            long requested = retryAfter.map(at -> at.toEpochMilli() - time.unixMillis()).orElse(0L);
            time.sleep(
                    Math.clamp(requested, POLLS.millis(polls), POLLS.maxMillis()),
                    TimeUnit.MILLISECONDS);
        }
    }

    private static AcmeException failure(Optional<Problem> problem) {
        return problem.<AcmeException>map(AcmeServerException::new)
                .orElseGet(() -> new AcmeException("the CA rejected the order without a reason"));
    }
}
