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
 * Posts text to Discord, Slack, Mattermost, Rocket.Chat, Google Chat or ntfy, each in a form in
 * which it mentions nobody and is not formatted. The URL is a secret, so no message of this class
 * contains its path.
 */
public record Webhook(URI url) {
    /** Below Discord's limit, with room for the code fence and the link. */
    private static final int MAX_CHARS = 1_600;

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
     * @param link follows the message, where a reader can open it
     * @param environment the variables that configure proxies
     * @throws IOException if the service does not accept it
     */
    public void send(String message, String link, Map<String, String> environment)
            throws IOException, InterruptedException {
        String text =
                message.length() > MAX_CHARS ? message.substring(0, MAX_CHARS) + "..." : message;

        ObjectNode json = Json.object();
        String path = url.getPath();
        String fenced = "```\n" + text.replace('`', '\'') + "\n```\n" + link;
        if (path.matches("^/api(/v\\d+)?/webhooks/.*")) {
            json.put("content", fenced).putObject("allowed_mentions").putArray("parse");
        } else if (path.matches("^/services/.*")) {
            json.put(
                            "text",
                            (text + "\n" + link)
                                    .replace("&", "&amp;")
                                    .replace("<", "&lt;")
                                    .replace(">", "&gt;"))
                    .put("mrkdwn", false)
                    .put("unfurl_links", false);
        } else if (path.matches(".*/hooks/.+|/v1/spaces/.+/messages")) {
            // These have no switch for mentions, and some look for them in code too.
            json.put(
                    "text",
                    fenced.replace("@", "@\u200b").replaceAll("<(?=[!#]|users/|http)", "<\u200b"));
        }
        byte[] body =
                json.isEmpty()
                        ? (text + "\n" + link).getBytes(StandardCharsets.UTF_8)
                        : Json.bytes(json);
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
