package coop.sahkar.model.hub;

import coop.sahkar.proto.web.EnvProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

/**
 * An HTTP client that uses the environment's proxies. Callers follow redirects manually, because
 * the JDK client would send the hub token to any host that a redirect names.
 */
public final class HubConnection implements AutoCloseable {
    /** Maximum redirects followed for one request. */
    public static final int MAX_REDIRECTS = 10;

    private final HubEndpoint hub;
    private final EnvProxySelector proxies;
    private final HttpClient client;

    private HubConnection(HubEndpoint hub, EnvProxySelector proxies, HttpClient client) {
        this.hub = hub;
        this.proxies = proxies;
        this.client = client;
    }

    /**
     * Creates a client without connecting.
     *
     * @param environment the variables that configure proxies, the hub endpoint and its token
     * @throws IllegalArgumentException with a user-facing message, if a variable is invalid
     */
    public static HubConnection of(Map<String, String> environment, Duration connectTimeout) {
        EnvProxySelector proxies = new EnvProxySelector(environment);
        proxies.select(URI.create("http://sahkar.invalid"));
        proxies.select(URI.create("https://sahkar.invalid"));
        HttpClient client =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1) // one connection per download
                        .followRedirects(HttpClient.Redirect.NEVER)
                        .proxy(proxies)
                        .connectTimeout(connectTimeout)
                        .build();
        return new HubConnection(HubEndpoint.of(environment), proxies, client);
    }

    public HubEndpoint hub() {
        return hub;
    }

    /** Returns the client that sends the requests built by {@link #newRequest}. */
    public HttpClient httpClient() {
        return client;
    }

    /**
     * Starts a request, with the hub token if it goes to the hub. Proxy credentials are set as a
     * header because an {@code Authenticator} would strip the token.
     */
    public HttpRequest.Builder newRequest(URI address) {
        HttpRequest.Builder builder =
                proxies.newRequest(address)
                        .header("User-Agent", "sahkar")
                        .header("Accept-Encoding", "identity");
        hub.tokenFor(address)
                .ifPresent(token -> builder.header("Authorization", "Bearer " + token));
        return builder;
    }

    /**
     * Returns a response's redirect target; empty if there is none, or it is invalid or downgrades
     * HTTPS to HTTP.
     */
    public static Optional<URI> redirectTarget(URI requested, int status, HttpHeaders headers) {
        boolean redirects =
                switch (status) {
                    case 301, 302, 303, 307, 308 -> true;
                    default -> false;
                };
        if (!redirects) {
            return Optional.empty();
        }
        try {
            return headers.firstValue("Location")
                    .map(requested::resolve)
                    .filter(next -> next.getHost() != null && isSafeRedirect(requested, next));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    private static boolean isSafeRedirect(URI requested, URI next) {
        return "https".equalsIgnoreCase(next.getScheme())
                || ("http".equalsIgnoreCase(next.getScheme())
                        && "http".equalsIgnoreCase(requested.getScheme()));
    }

    @Override
    public void close() {
        client.shutdownNow();
    }
}
