package coop.sahkar.model.hub;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

/**
 * A fake model hub on loopback. Like the real one, it has an API that lists files with their
 * digests, and file URLs that redirect to expiring links on a storage server. A link that was
 * resolved with a {@code Range} header is valid for that range only.
 */
public final class FakeHub implements AutoCloseable {
    private static final String COMMIT = "0123456789abcdef0123456789abcdef01234567";
    private static final String TOKEN = "hf_secret";
    private static final String SIGNATURE = "?Policy=a%2Fb%3D&Signature=c+d~e%20f";

    private final HttpServer hub;
    private final HttpServer store;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final Map<String, Path> repositories = new ConcurrentHashMap<>();
    private final Map<String, String> extras = new ConcurrentHashMap<>();
    private final Map<String, AtomicInteger> links = new ConcurrentHashMap<>();
    private final Map<String, String> signedRanges = new ConcurrentHashMap<>();

    /** Paths of requests that sent the token to the storage server, which must never see it. */
    public final List<String> leaks = new ArrayList<>();

    /** Paths requested from the hub itself. */
    public final ConcurrentLinkedQueue<String> requestedPaths = new ConcurrentLinkedQueue<>();

    /** Bytes that the store sent. */
    public final AtomicLong bytesSent = new AtomicLong();

    /** Redirects that the hub issued. */
    public final AtomicInteger resolves = new AtomicInteger();

    /** Requests that the store refused. */
    public final AtomicInteger refusals = new AtomicInteger();

    /** Client addresses of the connections to either server. */
    public final Set<InetSocketAddress> connections = ConcurrentHashMap.newKeySet();

    /** Whether the store keeps connections open. Nagle's algorithm then delays small responses. */
    public volatile boolean keepAlive;

    /** How many of the next file requests get status 429. */
    public final AtomicInteger rateLimitedRequests = new AtomicInteger();

    public volatile int usesPerLink = Integer.MAX_VALUE;

    /** The number of bytes after which the store aborts a download. */
    public volatile long abortAfterBytes = Long.MAX_VALUE;

    /** Whether the store corrupts a byte of every chunk that it sends. */
    public volatile boolean corruptsData;

    public FakeHub() throws IOException {
        InetAddress here = InetAddress.getLoopbackAddress();
        hub = HttpServer.create(new InetSocketAddress(here, 0), 0);
        store = HttpServer.create(new InetSocketAddress(here, 0), 0);
        hub.setExecutor(threads);
        store.setExecutor(threads);
        hub.createContext("/", this::handleHubRequest);
        store.createContext("/", this::handleDownload);
        hub.start();
        store.start();
    }

    /** Returns the environment variables that select this hub. */
    public Map<String, String> environment() {
        return Map.of("HF_ENDPOINT", address());
    }

    /** Like {@link #environment}, plus the token for gated repositories. */
    public Map<String, String> environmentWithToken() {
        return Map.of("HF_ENDPOINT", address(), "HF_TOKEN", TOKEN);
    }

    public String address() {
        return "http://127.0.0.1:" + hub.getAddress().getPort();
    }

    /**
     * Serves a folder as a repository.
     *
     * @param extraFields additional JSON fields of the API response, such as {@code
     *     "gated":"manual"}
     */
    public void add(String repository, Path folder, String extraFields) {
        repositories.put(repository, folder);
        extras.put(repository, extraFields);
    }

    /** Makes all links issued so far invalid. */
    public void expireLinks() {
        links.clear();
    }

    private void handleHubRequest(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            requestedPaths.add(path);
            connections.add(exchange.getRemoteAddress());
            if (path.equals("/api/models")) {
                String query = exchange.getRequestURI().getQuery();
                List<String> known = new ArrayList<>();
                for (String name : repositories.keySet()) {
                    String word = name.substring(name.indexOf('/') + 1);
                    if (query.contains("search=" + word.replaceFirst("-[^-]*$", "") + "&")) {
                        known.add("{\"id\":\"%s\"}".formatted(name));
                    }
                }
                if (query.contains("base_model:quantized:user/original&")) {
                    known.add("{\"id\":\"user/original-GGUF\"}");
                }
                respond(exchange, 200, known.toString());
                return;
            }
            for (Map.Entry<String, Path> one : repositories.entrySet()) {
                String name = one.getKey();
                if (path.equals("/api/models/" + name + "/revision/main")) {
                    respond(exchange, 200, modelInfoJson(name, one.getValue()));
                    return;
                }
                String files = "/" + name + "/resolve/" + COMMIT + "/";
                if (path.startsWith(files)) {
                    redirect(
                            exchange, name, one.getValue().resolve(path.substring(files.length())));
                    return;
                }
            }
            if (path.startsWith("/api/models/renamed/")) {
                String rest = path.substring("/api/models/renamed/".length());
                exchange.getResponseHeaders().set("Location", "/api/models/user/" + rest);
                respond(exchange, 307, "");
                return;
            }
            exchange.getResponseHeaders().set("X-Error-Code", "RepoNotFound");
            respond(exchange, 401, "{\"error\":\"Invalid username or password.\"}");
        }
    }

    private String modelInfoJson(String name, Path folder) throws IOException {
        Map<String, String> files = new TreeMap<>();
        try (Stream<Path> all = Files.walk(folder)) {
            for (Path file : all.filter(Files::isRegularFile).toList()) {
                String path = folder.relativize(file).toString();
                files.put(
                        path,
                        "{\"rfilename\":\"%s\",\"size\":%d,\"lfs\":{\"sha256\":\"%s\",\"size\":%d}}"
                                .formatted(path, Files.size(file), digest(file), Files.size(file)));
            }
        }
        return "{\"id\":\"%s\",\"sha\":\"%s\",\"siblings\":[%s]%s}"
                .formatted(name, COMMIT, String.join(",", files.values()), extras.get(name));
    }

    private static String digest(Path file) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        try (DigestInputStream in = new DigestInputStream(Files.newInputStream(file), digest)) {
            in.transferTo(OutputStream.nullOutputStream());
        }
        return Sha256.hex(digest);
    }

    private void redirect(HttpExchange exchange, String name, Path file) throws IOException {
        boolean gated = extras.getOrDefault(name, "").contains("\"gated\":\"");
        String authorization = exchange.getRequestHeaders().getFirst("Authorization");
        if (gated && !("Bearer " + TOKEN).equals(authorization)) {
            exchange.getResponseHeaders().set("X-Error-Code", "GatedRepo");
            respond(exchange, 401, "");
            return;
        }
        if (rateLimitedRequests.getAndUpdate(left -> Math.max(0, left - 1)) > 0) {
            exchange.getResponseHeaders().set("Retry-After", "0");
            respond(exchange, 429, "");
            return;
        }
        String link = "/" + resolves.incrementAndGet() + "/" + file.toAbsolutePath();
        links.put(link, new AtomicInteger(usesPerLink));
        String range = exchange.getRequestHeaders().getFirst("Range");
        if (range != null) {
            signedRanges.put(link, range);
        }
        exchange.getResponseHeaders()
                .set(
                        "Location",
                        "http://127.0.0.1:" + store.getAddress().getPort() + link + SIGNATURE);
        respond(exchange, 302, "");
    }

    private void handleDownload(HttpExchange exchange) throws IOException {
        connections.add(exchange.getRemoteAddress());
        if (!keepAlive) {
            exchange.getResponseHeaders().set("Connection", "close");
        }
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            if (exchange.getRequestHeaders().containsKey("Authorization")) {
                synchronized (leaks) {
                    leaks.add(path);
                }
            }
            AtomicInteger left = links.get(path);
            String header = exchange.getRequestHeaders().getFirst("Range");
            boolean signed =
                    SIGNATURE.equals("?" + exchange.getRequestURI().getRawQuery())
                            && signedRanges.getOrDefault(path, header).equals(header);
            if (left == null || !signed || left.getAndDecrement() <= 0) {
                refusals.incrementAndGet();
                respond(exchange, 403, "expired");
                return;
            }
            String range = header.substring(6);
            long first = Long.parseLong(range.substring(0, range.indexOf('-')));
            long end = Long.parseLong(range.substring(range.indexOf('-') + 1)) + 1;
            copy(exchange, Path.of(path.substring(path.indexOf('/', 1) + 1)), first, end);
        }
    }

    private void copy(HttpExchange exchange, Path file, long first, long end) throws IOException {
        try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
            exchange.getResponseHeaders()
                    .set("Content-Range", "bytes %d-%d/%d".formatted(first, end - 1, in.length()));
            exchange.sendResponseHeaders(206, end - first);
            in.seek(first);
            byte[] part = new byte[1 << 16];
            OutputStream body = exchange.getResponseBody();
            for (long at = first; at < end && at - first < abortAfterBytes; ) {
                int count = in.read(part, 0, (int) Math.min(part.length, end - at));
                if (corruptsData) {
                    part[0]++;
                }
                body.write(part, 0, count);
                bytesSent.addAndGet(count);
                at += count;
            }
        }
    }

    private static void respond(HttpExchange exchange, int status, String text) throws IOException {
        byte[] bytes = text.getBytes(java.nio.charset.StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(status, bytes.length == 0 ? -1 : bytes.length);
        exchange.getResponseBody().write(bytes);
    }

    @Override
    public void close() {
        hub.stop(0);
        store.stop(0);
        threads.shutdownNow();
    }
}
