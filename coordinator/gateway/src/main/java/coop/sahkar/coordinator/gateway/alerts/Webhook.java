package coop.sahkar.coordinator.gateway.alerts;

import coop.sahkar.base.http.WebClient;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.node.ObjectNode;

/**
 * Posts text to Discord, Slack or ntfy, each in a form in which it mentions nobody and is not
 * formatted. The URL is a secret, so no message of this class contains its path.
 */
public record Webhook(URI url) {
    /** Below Discord's limit, with room for the code fence. */
    private static final int MAX_CHARS = 1_900;

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /**
     * Checks the URL.
     *
     * @throws IllegalArgumentException if it is not a web address
     */
    public Webhook {
        if (url.getHost() == null
                || !List.of("http", "https").contains(String.valueOf(url.getScheme()))) {
            throw new IllegalArgumentException("a webhook is a URL such as https://ntfy.sh/TOPIC");
        }
    }

    /**
     * Sends one message.
     *
     * @param environment the variables that configure proxies
     * @throws IOException if the service does not accept it
     */
    public void send(String message, Map<String, String> environment)
            throws IOException, InterruptedException {
        String text =
                message.length() > MAX_CHARS ? message.substring(0, MAX_CHARS) + "..." : message;

        ObjectNode json = Json.object();
        if (url.getPath().matches("^/api(/v\\d+)?/webhooks/.*")) {
            json.put("content", "```\n" + text.replace('`', '\'') + "\n```")
                    .putObject("allowed_mentions")
                    .putArray("parse");
        } else if (url.getPath().matches("^/services/.*")) {
            json.put("text", text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;"))
                    .put("mrkdwn", false)
                    .put("unfurl_links", false);
        }
        byte[] body = json.isEmpty() ? text.getBytes(StandardCharsets.UTF_8) : Json.bytes(json);
        try (WebClient web = new WebClient(EnvProxySelector.forPools(environment), null, TIMEOUT)) {
            HttpRequest request =
                    web.newRequest(url)
                            .timeout(TIMEOUT)
                            .header(
                                    "Content-Type",
                                    json.isEmpty()
                                            ? "text/plain; charset=utf-8"
                                            : "application/json")
                            .POST(HttpRequest.BodyPublishers.ofByteArray(body))
                            .build();
            int status =
                    web.httpClient()
                            .send(request, HttpResponse.BodyHandlers.discarding())
                            .statusCode();
            if (status / 100 != 2) {
                throw new IOException("HTTP " + status);
            }
        }
    }

    @Override
    public String toString() {
        return "the webhook at " + url.getHost();
    }
}
