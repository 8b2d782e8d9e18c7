package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.base.http.WebClient;
import coop.sahkar.proto.web.EnvProxySelector;
import coop.sahkar.worker.external.api.EngineException.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.HttpTimeoutException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.MissingNode;
import tools.jackson.databind.node.ObjectNode;

/** Sends JSON requests to one engine, and maps its failures to {@link EngineException}. */
final class EngineHttp implements AutoCloseable {
    static final JsonMapper JSON = JsonMapper.shared();

    /** Loading a large model from a slow disk takes minutes. */
    static final Duration LOAD_TIMEOUT = Duration.ofMinutes(5);

    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(15);
    private static final int MAX_BODY_BYTES = 16 << 20;
    private static final int MAX_ERROR_BYTES = 16 << 10;
    private static final int MAX_QUOTED_CHARS = 200;
    private static final Pattern LOOPBACK = Pattern.compile("(?i)localhost|127[.\\d]+|\\[::1]");
    private static final Pattern CONTEXT_ERROR =
            Pattern.compile(
                    "(?i)context[ _](length|size|window)|max(imum)?[ _]model[ _]len"
                            + "|`inputs` (tokens|must have less)");

    private final EngineAddress address;
    private final WebClient web =
            new WebClient(EnvProxySelector.forPools(System.getenv()), null, CONNECT_TIMEOUT);

    EngineHttp(EngineAddress address) {
        this.address = address;
    }

    JsonNode get(String path) throws EngineException, InterruptedException {
        return call(path, null, QUERY_TIMEOUT);
    }

    JsonNode post(String path, JsonNode body) throws EngineException, InterruptedException {
        return call(path, body, QUERY_TIMEOUT);
    }

    /** Gets a path that only some products have; a missing node if this one lacks it. */
    JsonNode find(String path) throws EngineException, InterruptedException {
        try {
            return get(path);
        } catch (EngineException e) {
            if (e.kind() == Kind.UNAVAILABLE || e.kind() == Kind.BUSY) {
                throw e;
            }
            return MissingNode.getInstance();
        }
    }

    /** Sends a request that holds no user's prompt, so that an error can quote the engine. */
    JsonNode call(String path, @Nullable JsonNode body, Duration timeout)
            throws EngineException, InterruptedException {
        CompletableFuture<HttpResponse<byte[]>> pending =
                web.httpClient()
                        .sendAsync(
                                request(path, body),
                                BodyHandlers.limiting(BodyHandlers.ofByteArray(), MAX_BODY_BYTES));
        try {
            HttpResponse<byte[]> response = pending.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
            if (response.statusCode() == 200) {
                return parse(response.body(), 0, response.body().length);
            }
            EngineException error =
                    statusError(response.statusCode(), new String(response.body(), UTF_8));
            throw error.kind() == Kind.UNAUTHORIZED
                    ? error
                    : new EngineException(
                            error.kind(), error.getMessage() + quote(response.body()));
        } catch (ExecutionException e) {
            throw connectionError(e);
        } catch (TimeoutException _) {
            throw error(Kind.UNAVAILABLE, "has not responded in " + timeout.toSeconds() + " s");
        } finally {
            var _ = pending.cancel(true);
        }
    }

    /** Starts a streamed response, without a timeout. An interrupt closes the connection. */
    InputStream stream(String path, JsonNode body) throws EngineException, InterruptedException {
        CompletableFuture<HttpResponse<InputStream>> pending =
                web.httpClient().sendAsync(request(path, body), BodyHandlers.ofInputStream());
        HttpResponse<InputStream> response;
        try {
            response = pending.get();
        } catch (ExecutionException e) {
            throw connectionError(e);
        } catch (InterruptedException e) {
            var _ = pending.cancel(true);
            // Cancelling has no effect if the headers have just arrived.
            var _ = pending.thenAccept(late -> disconnect(late.body()));
            throw e;
        }
        if (response.statusCode() == 200) {
            return response.body();
        }
        try (InputStream in = response.body()) {
            throw statusError(
                    response.statusCode(), new String(in.readNBytes(MAX_ERROR_BYTES), UTF_8));
        } catch (IOException e) {
            throw readError(e);
        }
    }

    static void disconnect(InputStream body) {
        try {
            body.close();
        } catch (IOException _) {
            // The connection is already broken.
        }
    }

    private HttpRequest request(String path, @Nullable JsonNode body) {
        HttpRequest.Builder request = web.newRequest(URI.create(address.url() + path));
        if (!address.key().isEmpty()) {
            request.header("Authorization", "Bearer " + address.key());
        }
        if (body != null) {
            request.header("Content-Type", "application/json")
                    .POST(BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)));
        }
        return request.build();
    }

    JsonNode parse(byte[] bytes, int offset, int length) throws EngineException {
        try {
            if (JSON.readTree(bytes, offset, length) instanceof ObjectNode object) {
                return object;
            }
        } catch (JacksonException _) {
            // The parser's message quotes the input, which may hold the prompt.
        }
        throw malformed("something other than a JSON object");
    }

    /** Returns a path that the engine names, if that is a path on this machine. */
    Optional<Path> localFile(String path) {
        try {
            return Optional.of(Path.of(path))
                    .filter(file -> LOOPBACK.matcher(address.url().getHost()).matches())
                    .filter(Path::isAbsolute);
        } catch (InvalidPathException _) {
            return Optional.empty();
        }
    }

    /** Returns the last part of a path of any operating system. */
    static String fileName(String path) {
        return path.substring(Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1);
    }

    /** Classifies an error by its status and text. The text may hold the prompt: never quote it. */
    EngineException statusError(int status, String text) {
        String code = " (HTTP " + status + ")";
        if (status == 401 || status == 403) {
            return error(
                    Kind.UNAUTHORIZED,
                    (address.key().isEmpty() ? "needs an API key" : "rejects the API key") + code);
        }
        if (status == 429 || status == 503) {
            return error(Kind.BUSY, "is busy or loading a model" + code);
        }
        if (CONTEXT_ERROR.matcher(text).find()) {
            return contextExceeded();
        }
        if (status >= 500) {
            return error(Kind.UNAVAILABLE, "has failed" + code + "; see its log");
        }
        return status >= 400
                ? error(Kind.REJECTED, "rejects the request" + code + "; see its log")
                : malformed("a redirect or another unexpected status" + code);
    }

    private String quote(byte[] body) {
        JsonNode error;
        try {
            error = parse(body, 0, body.length).path("error");
        } catch (EngineException _) {
            return "";
        }
        String text = (error.isObject() ? error.path("message") : error).asString("");
        if (!address.key().isEmpty()) {
            text = text.replace(address.key(), "***");
        }
        text = text.substring(0, Math.min(text.length(), MAX_QUOTED_CHARS));
        return text.isEmpty() ? "" : ": \"" + text.replaceAll("\\p{Cc}", " ") + "\"";
    }

    private EngineException connectionError(ExecutionException failure) {
        Throwable cause = Objects.requireNonNullElse(failure.getCause(), failure);
        return error(
                Kind.UNAVAILABLE,
                cause instanceof ConnectException || cause instanceof HttpTimeoutException
                        ? "accepts no connection; check that it runs and listens there"
                        : "has sent no complete HTTP response ("
                                + cause.getClass().getSimpleName()
                                + ")");
    }

    /** The JDK reports an interrupted read as an IOException, and sets the thread's flag. */
    EngineException readError(IOException failure) throws InterruptedException {
        if (Thread.interrupted() || failure.getCause() instanceof InterruptedException) {
            throw new InterruptedException();
        }
        return error(Kind.UNAVAILABLE, "has closed the connection during a response");
    }

    EngineException contextExceeded() {
        return error(Kind.CONTEXT_EXCEEDED, "has too short a context for the request");
    }

    EngineException malformed(String what) {
        return error(Kind.MALFORMED, "has sent " + what);
    }

    EngineException error(Kind kind, String predicate) {
        return new EngineException(kind, "it " + predicate);
    }

    @Override
    public void close() {
        web.close();
    }
}
