package coop.sahkar.deploy.launcher;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A local mirror of Adoptium's API, Apache's download site, Node.js's download site and an npm
 * registry with one package. It can be told to fail.
 */
final class ToolSite implements AutoCloseable {
    static final String NPM_PACKAGE = "llama-build";
    static final String NPM_VERSION = "1.0.0";

    private static final String NODE = "/dist/v";
    private static final String TARBALL = "/npm/llama-build.tgz";
    private static final String ASSETS = "/v3/assets/latest/25/hotspot";
    private static final String LINK = "/releases/OpenJDK25U.tar.gz";
    private static final String CONTENT = "/content";
    private static final String MAVEN = "/maven/maven-3/";

    private final HttpServer server;
    private final byte[] jdk;
    private final byte[] maven;

    /** The path and query of every request received. */
    final List<String> requests = new CopyOnWriteArrayList<>();

    /** The start offset of each download of the JDK archive. */
    final List<Integer> downloadOffsets = new CopyOnWriteArrayList<>();

    /** How many more JDK downloads are cut off halfway. */
    final AtomicInteger interruptionsLeft = new AtomicInteger();

    /** Whether range requests are honored. */
    volatile boolean supportsRanges = true;

    /** Whether wrong checksums are published for the JDK and Node.js. */
    volatile boolean wrongChecksums;

    volatile boolean offersJdk = true;

    /** JDK downloads pause after their first half until this latch opens. */
    volatile CountDownLatch hold = new CountDownLatch(0);

    /** The archive of Node.js for every version and system; empty if there is none. */
    volatile byte[] node = new byte[0];

    /** The tarball of {@link #NPM_PACKAGE}; empty if the registry does not have it. */
    volatile byte[] npmPackage = new byte[0];

    ToolSite(byte[] jdk, byte[] maven) throws IOException {
        this.jdk = jdk;
        this.maven = maven;
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", this::handle);
        server.start();
    }

    String address() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            requests.add(exchange.getRequestURI().toString());
            if (path.equals(ASSETS)) {
                send(exchange, 200, offersJdk ? assets() : "[]");
            } else if (path.equals(LINK)) {
                exchange.getResponseHeaders().add("Location", CONTENT + "?signature=1");
                exchange.sendResponseHeaders(302, -1);
            } else if (path.equals(CONTENT)) {
                sendJdk(exchange);
            } else if (path.startsWith(MAVEN) && path.endsWith(".sha512")) {
                send(exchange, 200, digest("SHA-512", maven) + "\n");
            } else if (path.startsWith(MAVEN)) {
                send(exchange, 200, maven);
            } else if (path.startsWith(NODE) && node.length > 0) {
                sendNode(exchange, path);
            } else if (path.equals("/npm/" + NPM_PACKAGE) && npmPackage.length > 0) {
                send(exchange, 200, packageDocument());
            } else if (path.equals(TARBALL)) {
                send(exchange, 200, npmPackage);
            } else {
                send(exchange, 404, "not here");
            }
        }
    }

    private void sendNode(HttpExchange exchange, String path) throws IOException {
        if (!path.endsWith("/SHASUMS256.txt")) {
            send(exchange, 200, node);
            return;
        }
        String version = path.substring(NODE.length(), path.lastIndexOf('/'));
        String checksum = wrongChecksums ? "f".repeat(64) : digest("SHA-256", node);
        StringBuilder list = new StringBuilder();
        for (String build : List.of("darwin-arm64", "darwin-x64", "linux-arm64", "linux-x64")) {
            String name = "node-v" + version + "-" + build;
            list.append(checksum + "  " + name + ".tar.gz\n");
            list.append("0".repeat(64) + "  " + name + ".tar.xz\n");
        }
        send(exchange, 200, list.toString());
    }

    private String packageDocument() {
        return """
        {"name": "%1$s", "dist-tags": {"latest": "%2$s"},
         "versions": {"%2$s": {"name": "%1$s", "version": "%2$s", "dist": {"tarball": "%3$s"}}}}
        """
                .formatted(NPM_PACKAGE, NPM_VERSION, address() + TARBALL);
    }

    private void sendJdk(HttpExchange exchange) throws IOException {
        String range = exchange.getRequestHeaders().getFirst("Range");
        int from = 0;
        if (range != null && supportsRanges) {
            from = Integer.parseInt(range.replaceAll("\\D", ""));
            exchange.getResponseHeaders()
                    .add(
                            "Content-Range",
                            "bytes %d-%d/%d".formatted(from, jdk.length - 1, jdk.length));
        }
        downloadOffsets.add(from);
        byte[] rest = Arrays.copyOfRange(jdk, from, jdk.length);
        exchange.sendResponseHeaders(from == 0 ? 200 : 206, rest.length);
        exchange.getResponseBody().write(rest, 0, rest.length / 2);
        exchange.getResponseBody().flush();
        try {
            hold.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (interruptionsLeft.getAndDecrement() <= 0) {
            exchange.getResponseBody().write(rest, rest.length / 2, rest.length - rest.length / 2);
        }
    }

    /**
     * Returns a response in Adoptium's format, including the irrelevant fields around those that
     * the script reads.
     */
    private String assets() {
        return """
        [
            {
                "binary": {
                    "architecture": "x64",
                    "image_type": "jdk",
                    "installer": {
                        "checksum": "%1$s",
                        "link": "%2$s/installer.pkg",
                        "name": "OpenJDK25U.pkg",
                        "size": 1
                    },
                    "os": "mac",
                    "package": {
                        "checksum": "%3$s",
                        "checksum_link": "%2$s%4$s.sha256.txt",
                        "download_count": 702170,
                        "link": "%2$s%4$s",
                        "metadata_link": "%2$s%4$s.json",
                        "name": "OpenJDK25U.tar.gz",
                        "signature_link": "%2$s%4$s.sig",
                        "size": %5$d
                    },
                    "project": "jdk"
                },
                "release_link": "%2$s/tag/jdk-25.0.9%%2B1",
                "release_name": "jdk-25.0.9+1",
                "vendor": "eclipse",
                "version": {"build": 1, "major": 25, "semver": "25.0.9+1.0.LTS"}
            }
        ]
        """
                .formatted(
                        "0".repeat(64),
                        address(),
                        wrongChecksums ? "f".repeat(64) : digest("SHA-256", jdk),
                        LINK,
                        jdk.length);
    }

    private static void send(HttpExchange exchange, int status, String text) throws IOException {
        send(exchange, status, text.getBytes(StandardCharsets.UTF_8));
    }

    private static void send(HttpExchange exchange, int status, byte[] bytes) throws IOException {
        exchange.sendResponseHeaders(status, bytes.length);
        exchange.getResponseBody().write(bytes);
    }

    private static String digest(String algorithm, byte[] bytes) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance(algorithm).digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void close() {
        hold.countDown();
        server.stop(0);
    }
}
