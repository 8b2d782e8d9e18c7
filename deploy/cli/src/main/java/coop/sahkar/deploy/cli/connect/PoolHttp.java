package coop.sahkar.deploy.cli.connect;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.http.WebClient;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.governance.reply.AccountReplies.MachineToken;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.reply.ReplyJson;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Calls a pool's HTTP API. The next coordinator is tried only if a request certainly did not reach
 * the previous one, so nothing is created twice.
 */
public final class PoolHttp {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(60);
    private static final int MAX_RESPONSE_BYTES = 1 << 20;
    private static final int TOKEN_ATTEMPTS = 3;
    private static final int MAX_ADDRESSES_PER_NAME = 6;
    private static final JsonMapper MAPPER = ReplyJson.MAPPER;
    private static final EnvProxySelector PROXIES = EnvProxySelector.forPools(System.getenv());

    private final List<String> addresses;
    private final UnaryOperator<String> keys;
    private final @Nullable SSLContext tls;
    private final boolean pinned;
    private final BiFunction<String, IOException, String> diagnosis;

    /** The pool's error response; the cause of the {@link CommandFailure} that reports it. */
    public static final class ApiError extends Exception {
        private static final long serialVersionUID = 1;

        ApiError(String code) {
            super(code);
        }

        /** The API's error code behind a failure; empty if there is none. */
        public static String codeOf(CommandFailure failure) {
            return failure.getCause() instanceof ApiError error
                    ? String.valueOf(error.getMessage())
                    : "";
        }
    }

    private PoolHttp(
            List<String> addresses,
            UnaryOperator<String> keys,
            @Nullable SSLContext tls,
            boolean pinned,
            BiFunction<String, IOException, String> diagnosis) {

        this.addresses = addresses;
        this.keys = keys;
        this.tls = tls;
        this.pinned = pinned;
        this.diagnosis = diagnosis;
    }

    /**
     * Trusts only coordinators of the pool with this CA certificate.
     *
     * @param pin as in an invitation link; empty for plain HTTP
     * @param keys the API key for each address; empty for none
     */
    public static PoolHttp pinned(String pin, List<String> addresses, UnaryOperator<String> keys) {
        if (pin.isEmpty()) {
            return new PoolHttp(addresses, keys, null, false, PoolHttp::describe);
        }
        SSLContext context =
                contextTrusting(InvitationLink.trustManager(pin, System::currentTimeMillis));
        return new PoolHttp(
                addresses, keys, NodeAlpnContext.wrap(context), true, PoolHttp::describe);
    }

    /** Trusts the public certificate authorities and verifies the host name, as a browser does. */
    public static PoolHttp publiclyTrusted(List<String> addresses, UnaryOperator<String> keys) {
        SSLContext context = PoolOptions.publicTrust().sslContext();
        return new PoolHttp(addresses, keys, context, false, PoolHttp::describe);
    }

    static String pinOf(Path caFile) {
        try (InputStream in = Files.newInputStream(caFile)) {
            return CertificateAuthority.pinOfTrusted(
                    (X509Certificate)
                            CertificateFactory.getInstance("X.509").generateCertificate(in));
        } catch (IOException | GeneralSecurityException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s is not a readable CA certificate; specify the pool's ca.pem with --ca."
                            .formatted(caFile),
                    e);
        }
    }

    /** Returns a copy that explains a failed connection to an address in another way. */
    public PoolHttp withDiagnosis(BiFunction<String, IOException, String> other) {
        return new PoolHttp(addresses, keys, tls, pinned, other);
    }

    /** Returns a copy that sends this API key. */
    public PoolHttp withKey(String key) {
        return new PoolHttp(addresses, _ -> key, tls, pinned, diagnosis);
    }

    private static SSLContext contextTrusting(TrustManager trust) {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("TLS is unavailable in this JVM", e);
        }
    }

    /** Reads a reply, which is a record of {@code governance.reply}. */
    public <T> T get(String path, Class<T> reply) {
        return bind(send("GET", path, null), reply);
    }

    /** Reads the entries of a {@link ListReply}. */
    public <T> List<T> list(String path, Class<T> entry) {
        return entries(send("GET", path, null), entry);
    }

    /** Reads the entries of the {@link ListReply} to a query that is sent as a body. */
    public <T> List<T> list(String path, Map<String, ?> body, Class<T> entry) {
        return entries(send("POST", path, body), entry);
    }

    public <T> T post(String path, Map<String, ?> body, Class<T> reply) {
        return bind(send("POST", path, body), reply);
    }

    public void post(String path, Map<String, ?> body) {
        send("POST", path, body);
    }

    public <T> T delete(String path, Class<T> reply) {
        return bind(send("DELETE", path, null), reply);
    }

    public void delete(String path) {
        send("DELETE", path, null);
    }

    private static <T> List<T> entries(JsonNode list, Class<T> entry) {
        ListReply<T> reply =
                bind(list, MAPPER.getTypeFactory().constructParametricType(ListReply.class, entry));
        return reply.data();
    }

    private static <T> T bind(JsonNode json, Class<T> reply) {
        return reply.cast(bind(json, MAPPER.constructType(reply)));
    }

    @SuppressWarnings("TypeParameterUnusedInFormals") // a JavaType has no type parameter
    private static <T> T bind(JsonNode json, JavaType reply) {
        try {
            return MAPPER.treeToValue(json, reply);
        } catch (JacksonException _) {
            // The exception's message may quote a key.
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The server's reply is not that of a pool of 0.4.0 or later; check the address, or ask the pool's operator to upgrade it.");
        }
    }

    /**
     * Requests a join token for a node that will belong to the caller's account. The request is
     * repeated if its connection breaks, since a token that was lost on the way only expires.
     */
    public JoinToken joinToken(Role role) {
        for (int attempt = 1; ; attempt++) {
            try {
                return JoinToken.parse(
                        post(
                                        "/v1/account/machines",
                                        Map.of("role", role.word()),
                                        MachineToken.class)
                                .token());
            } catch (CommandFailure failure) {
                boolean broke =
                        failure.getCause() instanceof IOException e && !failedBeforeSending(e);
                if (!broke || attempt == TOKEN_ATTEMPTS) {
                    throw failure;
                }
            }
        }
    }

    WebClient newClient() {
        return new WebClient(PROXIES, tls, CONNECT_TIMEOUT);
    }

    private JsonNode send(String method, String path, @Nullable Map<String, ?> body) {
        StringBuilder problems = new StringBuilder();
        IOException last = null;
        try (WebClient web = newClient()) {
            for (String address : addresses) {
                try {
                    return read(
                            address,
                            sendToAnyServer(
                                    web,
                                    address,
                                    request(web, address, path)
                                            .method(
                                                    method,
                                                    body == null
                                                            ? BodyPublishers.noBody()
                                                            : BodyPublishers.ofString(
                                                                    Json.write(body)))
                                            .build()));
                } catch (IOException e) {
                    last = e;
                    problems.append(diagnosis.apply(address, e)).append(' ');
                    if (!method.equals("GET") && !failedBeforeSending(e)) {
                        break;
                    }
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandFailure(ExitCode.INTERRUPTED, "Interrupted.", e);
        }
        throw new CommandFailure(ExitCode.UNREACHABLE, problems.toString().strip(), last);
    }

    /**
     * The JDK connects only to a name's first address, but a pool's name has one for each
     * coordinator. A pinned CA verifies the others without the name.
     */
    HttpResponse<InputStream> sendToAnyServer(WebClient web, String address, HttpRequest request)
            throws IOException, InterruptedException {
        try {
            return web.httpClient().send(request, BodyHandlers.ofInputStream());
        } catch (ConnectException | HttpConnectTimeoutException unreachable) {
            boolean direct = pinned && EnvProxySelector.ofPool(address).isEmpty();
            for (URI other : direct ? otherServers(request.uri()) : List.<URI>of()) {
                try {
                    return web.httpClient()
                            .send(
                                    HttpRequest.newBuilder(request, (_, _) -> true)
                                            .uri(other)
                                            .build(),
                                    BodyHandlers.ofInputStream());
                } catch (IOException e) {
                    if (!failedBeforeSending(e)) {
                        throw e;
                    }
                }
            }
            throw unreachable;
        }
    }

    private static List<URI> otherServers(URI url) {
        try {
            return Stream.of(InetAddress.getAllByName(url.getHost()))
                    .limit(MAX_ADDRESSES_PER_NAME)
                    .skip(1)
                    .map(server ->
                            url.toString()
                                    .replaceFirst(
                                            "//" + Pattern.quote(url.getHost()),
                                            "//" + InetAddresses.toUriString(server)))
                    .map(URI::create)
                    .toList();
        } catch (UnknownHostException _) {
            return List.of();
        }
    }

    private static boolean failedBeforeSending(IOException e) {
        return e instanceof ConnectException
                || e instanceof HttpConnectTimeoutException
                || e instanceof SSLHandshakeException;
    }

    HttpRequest.Builder request(WebClient web, String address, String path) {
        try {
            HttpRequest.Builder request =
                    web.newRequest(
                                    URI.create(
                                            (tls == null ? "http://" : "https://")
                                                    + address
                                                    + path))
                            .timeout(REQUEST_TIMEOUT)
                            .header("content-type", "application/json");
            String key = keys.apply(address);
            return key.isEmpty() ? request : request.header("authorization", "Bearer " + key);
        } catch (IllegalArgumentException _) {
            // The exception's message would quote the key.
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The address %s or the API key is malformed.".formatted(address));
        }
    }

    private static JsonNode read(String address, HttpResponse<InputStream> response)
            throws IOException {
        if (response.statusCode() == HttpURLConnection.HTTP_PROXY_AUTH) {
            throw new ConnectException("the proxy demands other credentials"); // It has no body.
        }
        JsonNode json;
        try (InputStream in = response.body()) {
            json = MAPPER.readTree(in.readNBytes(MAX_RESPONSE_BYTES));
        } catch (JacksonException _) {
            json = MAPPER.missingNode();
        }
        if (response.statusCode() == 200 && json.isObject()) {
            return json;
        }
        String code = json.at("/error/code").asString("");
        String message = json.at("/error/message").asString("").replaceAll("\\p{Cc}", " ");
        if (code.equals("unknown_path")) {
            message =
                    "The pool at %s runs an older release without this feature; upgrade its coordinators."
                            .formatted(address);
        } else if (message.isEmpty()) {
            message =
                    "The server at %s responded with HTTP %d, and not as a pool does; check the address, or try again later."
                            .formatted(address, response.statusCode());
        }
        throw new CommandFailure(ExitCode.FAILED, message, new ApiError(code));
    }

    private static String describe(String address, IOException failure) {
        if (failure instanceof SSLException) {
            return "The server at %s could not be verified as this pool's, so nothing was sent to it; check the address and, for a link, that it was copied exactly."
                    .formatted(address);
        }
        Optional<URI> proxy = EnvProxySelector.ofPool(address);
        if (proxy.isPresent()) {
            return ConnectionDiagnosis.behindProxy(address, proxy.get());
        }
        if (failure instanceof HttpConnectTimeoutException
                && AddressProbe.probe(
                                CoordinatorAddress.parse(
                                        address.matches(".*:\\d+") ? address : address + ":443"))
                        == AddressProbe.STALLED) {
            return ConnectionDiagnosis.stalled(address);
        }
        return failedBeforeSending(failure)
                ? "No pool responds at %s; check the address and your network, or ask the pool's operator whether it is running."
                        .formatted(address)
                : "The connection to %s broke before the pool responded; try again."
                        .formatted(address);
    }
}
