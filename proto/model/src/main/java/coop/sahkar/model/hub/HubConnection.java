package coop.sahkar.model.hub;

import coop.sahkar.base.http.WebClient;
import coop.sahkar.proto.web.EnvProxySelector;
import java.net.URI;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.Map;

/** An HTTP client for model files, which sends the hub's token to the hub and to no other host. */
public record HubConnection(HubEndpoint hub, WebClient web) implements AutoCloseable {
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
        return new HubConnection(
                HubEndpoint.of(environment), new WebClient(proxies, null, connectTimeout));
    }

    public HttpRequest.Builder newRequest(URI address) {
        HttpRequest.Builder request = web.newRequest(address).header("Accept-Encoding", "identity");
        hub.tokenFor(address)
                .ifPresent(token -> request.setHeader("Authorization", "Bearer " + token));
        return request;
    }

    @Override
    public void close() {
        web.close();
    }
}
