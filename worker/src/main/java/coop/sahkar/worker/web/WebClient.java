package coop.sahkar.worker.web;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

/**
 * Asks web servers through this machine's proxies. Redirects are followed by hand, since the JDK's
 * client would hand the hub's token to whatever host a redirect names.
 */
public final class WebClient implements AutoCloseable {
    /** Redirects followed for one answer. */
    public static final int MAX_REDIRECTS = 10;

    private static final String PROXY_LOGIN = "jdk.http.auth.tunneling.disabledSchemes";

    static {
        // else the JDK does not tell proxies the user's name and password on the way to HTTPS
        if (System.getProperty(PROXY_LOGIN) == null) {
            System.setProperty(PROXY_LOGIN, "");
        }
    }

    private final HubEndpoint hub;
    private final EnvProxySelector proxies;
    private final HttpClient client;

    private WebClient(HubEndpoint hub, EnvProxySelector proxies, HttpClient client) {
        this.hub = hub;
        this.proxies = proxies;
        this.client = client;
    }

    /**
     * Connects to nobody yet.
     *
     * @param environment that names proxies, the hub's mirror and token
     * @throws IllegalArgumentException in a sentence, if it names what cannot be used
     */
    public static WebClient of(Map<String, String> environment, Duration connectTimeout) {
        EnvProxySelector proxies = new EnvProxySelector(environment);
        proxies.select(URI.create("http://sahkar.invalid"));
        proxies.select(URI.create("https://sahkar.invalid"));
        HttpClient client =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1) // a connection for each download
                        .followRedirects(HttpClient.Redirect.NEVER)
                        .proxy(proxies)
                        .connectTimeout(connectTimeout)
                        .build();
        return new WebClient(HubEndpoint.of(environment), proxies, client);
    }

    /** The hub. */
    public HubEndpoint hub() {
        return hub;
    }

    /** What sends {@linkplain #request requests}. */
    public HttpClient client() {
        return client;
    }

    /**
     * A request; it carries the hub's token if it goes to the hub. (An {@code Authenticator} would
     * take that away.)
     */
    public HttpRequest.Builder request(URI address) {
        HttpRequest.Builder builder =
                HttpRequest.newBuilder(address)
                        .header("User-Agent", "sahkar")
                        .header("Accept-Encoding", "identity");
        hub.tokenFor(address)
                .ifPresent(token -> builder.header("Authorization", "Bearer " + token));
        String login = proxies.loginFor(address);
        if (login != null) {
            builder.header("Proxy-Authorization", login); // which the JDK tells nobody else
        }
        return builder;
    }

    /** Where an answer sends whoever asked; empty if it sends him nowhere. */
    public static Optional<URI> redirect(URI asked, int status, HttpHeaders headers) {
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
                    .map(asked::resolve)
                    .filter(next -> next.getHost() != null && keepsSecret(asked, next));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    private static boolean keepsSecret(URI asked, URI next) {
        return "https".equalsIgnoreCase(next.getScheme())
                || ("http".equalsIgnoreCase(next.getScheme())
                        && "http".equalsIgnoreCase(asked.getScheme()));
    }

    @Override
    public void close() {
        client.shutdownNow();
    }
}
