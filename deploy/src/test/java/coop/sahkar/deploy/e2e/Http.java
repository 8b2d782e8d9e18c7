package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.TestDefaults;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** Raw HTTP to a gateway. */
final class Http {
    private static final Duration TIMEOUT = TestDefaults.HANG;
    private static final int TIMEOUT_MILLIS = (int) TIMEOUT.toMillis();

    /** Forces HTTP/1.1: the JDK's default upgrade to plaintext HTTP/2 is not under test. */
    private final HttpClient client =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private final String address;
    private final List<String> headers;

    /**
     * Creates a client.
     *
     * @param headers alternating names and values, sent with POST requests
     */
    Http(String address, String... headers) {
        this.headers = List.of(headers);
        this.address = address;
    }

    HttpResponse<String> post(String path, String body) throws IOException, InterruptedException {
        return client.send(request(path, body), HttpResponse.BodyHandlers.ofString());
    }

    /** Requests a chat completion of one token with an API key. */
    HttpResponse<String> chat(String model, String key) throws IOException, InterruptedException {
        String body =
                "{\"model\":\"%s\",\"max_tokens\":1,\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]}"
                        .formatted(model);
        HttpRequest request =
                HttpRequest.newBuilder(request("/v1/chat/completions", body), (_, _) -> true)
                        .header("authorization", "Bearer " + key)
                        .build();
        return client.send(request, HttpResponse.BodyHandlers.ofString());
    }

    HttpResponse<String> get(String path) throws IOException, InterruptedException {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + address + path))
                        .timeout(TIMEOUT)
                        .build();
        return client.send(request, HttpResponse.BodyHandlers.ofString());
    }

    HttpResponse<String> delete(String path) throws IOException, InterruptedException {
        HttpRequest request =
                HttpRequest.newBuilder(request(path, ""), (_, _) -> true).DELETE().build();
        return client.send(request, HttpResponse.BodyHandlers.ofString());
    }

    private HttpRequest request(String path, String body) {
        HttpRequest.Builder request =
                HttpRequest.newBuilder(URI.create("http://" + address + path));
        for (int i = 0; i < headers.size(); i += 2) {
            request.header(headers.get(i), headers.get(i + 1));
        }
        return request.timeout(TIMEOUT)
                .header("content-type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
    }

    /**
     * Requests a stream and passes on each line as it arrives. Returns when the response has ended
     * cleanly.
     *
     * @throws IOException if the stream was truncated
     */
    void stream(String path, String body, Consumer<String> line)
            throws IOException, InterruptedException {
        HttpResponse<InputStream> response =
                client.send(request(path, body), HttpResponse.BodyHandlers.ofInputStream());
        try (var lines =
                new BufferedReader(
                        new InputStreamReader(response.body(), StandardCharsets.UTF_8))) {
            String next = lines.readLine();
            while (next != null) {
                line.accept(next);
                next = lines.readLine();
            }
        }
    }

    /** Requests a stream, and resets the connection as soon as the first byte arrives. */
    void disconnectMidStream(String path, String body) throws IOException {
        try (Socket socket = connect(address)) {
            byte[] content = body.getBytes(StandardCharsets.UTF_8);
            String head =
                    "POST %s HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
                            .formatted(path, content.length);
            socket.getOutputStream().write(head.getBytes(StandardCharsets.US_ASCII));
            socket.getOutputStream().write(content);
            if (socket.getInputStream().read() != 'H') {
                throw new IOException("no HTTP response");
            }
            socket.setSoLinger(true, 0); // close with RST instead of FIN
        }
    }

    /**
     * Sends invalid bytes, and waits until the server closes the connection or a short timeout
     * passes.
     */
    static void sendGarbage(String address, byte[] bytes) throws IOException {
        try (Socket socket = connect(address)) {
            socket.setSoTimeout(500);
            socket.getOutputStream().write(bytes);
            socket.getInputStream().readNBytes(64 * 1024);
        } catch (IOException closed) {
            // A closed connection and a timeout are both acceptable.
        }
    }

    private static Socket connect(String address) throws IOException {
        int colon = address.lastIndexOf(':');
        Socket socket = new Socket();
        socket.setSoTimeout(TIMEOUT_MILLIS);
        socket.connect(
                new InetSocketAddress(
                        address.substring(0, colon),
                        Integer.parseInt(address.substring(colon + 1))),
                TIMEOUT_MILLIS);
        return socket;
    }
}
