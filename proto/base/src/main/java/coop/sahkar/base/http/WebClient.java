package coop.sahkar.base.http;

import coop.sahkar.proto.web.EnvProxySelector;
import java.io.Closeable;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.URI;
import java.net.URLDecoder;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandler;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.Optional;
import java.util.function.Function;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/**
 * The HTTP client of everything but the Java library and the lab. It uses the environment's
 * proxies, and sends a URL's user name and password as Basic authentication. Only {@link #get}
 * follows redirects, and builds each request anew: the JDK would pass credentials on to any host.
 */
public final class WebClient implements AutoCloseable {
    /** Maximum redirects followed for one request. */
    public static final int MAX_REDIRECTS = 10;

    private final EnvProxySelector proxies;
    private final HttpClient client;

    /**
     * Creates a client without connecting.
     *
     * @param tls null to trust the JVM's roots
     */
    public WebClient(EnvProxySelector proxies, @Nullable SSLContext tls, Duration connectTimeout) {
        this.proxies = proxies;
        HttpClient.Builder builder =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1) // one connection per download
                        .proxy(proxies)
                        .connectTimeout(connectTimeout);
        this.client = (tls == null ? builder : builder.sslContext(tls)).build();
    }

    /** Returns the client that sends the requests built by {@link #newRequest}. */
    public HttpClient httpClient() {
        return client;
    }

    /** Starts a request. Credentials are headers, since an authenticator would strip tokens. */
    public HttpRequest.Builder newRequest(URI url) {
        HttpRequest.Builder request =
                proxies.newRequest(URI.create(withoutCredentials(url.toString())))
                        .header("User-Agent", "sahkar");
        String user = url.getRawUserInfo();
        if (user != null) {
            String pair =
                    URLDecoder.decode(
                            user.replace("+", "%2B") + (user.contains(":") ? "" : ":"),
                            StandardCharsets.UTF_8);
            request.header(
                    "Authorization",
                    "Basic "
                            + Base64.getEncoder()
                                    .encodeToString(pair.getBytes(StandardCharsets.UTF_8)));
        }
        return request;
    }

    /**
     * Sends a GET request, and follows its redirects.
     *
     * @param requests builds the request for each URL, starting from {@link #newRequest}
     */
    public <T> HttpResponse<T> get(
            URI url, Function<URI, HttpRequest.Builder> requests, BodyHandler<T> body)
            throws IOException, InterruptedException {
        URI current = url;
        for (int i = 0; i <= MAX_REDIRECTS; i++) {
            HttpResponse<T> response = client.send(requests.apply(current).build(), body);
            Optional<URI> next = redirectTarget(current, response.statusCode(), response.headers());
            if (next.isEmpty()) {
                return response;
            }
            if (response.body() instanceof Closeable stream) {
                stream.close();
            }
            current = next.get();
        }
        throw new ProtocolException("it redirects too many times");
    }

    /** Removes the user name and password from a URL, as every message must. */
    public static String withoutCredentials(String url) {
        return url.replaceFirst("^(\\w+://)[^/?#]*@", "$1");
    }

    /** True for a status with which a server may answer otherwise later. */
    public static boolean isTransient(int status) {
        return status >= 500 || status == 429 || status == 408;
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
