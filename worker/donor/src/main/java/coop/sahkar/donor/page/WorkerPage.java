package coop.sahkar.donor.page;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.base.net.PortProbe;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Durations;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.Supervisor;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.time.ZoneId;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the worker's page on loopback. Its path is a secret, which other web sites and other users
 * of the machine cannot read. Requests that name another host or origin are refused as well, so
 * that a leaked address is not enough for a web site.
 */
public final class WorkerPage implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerPage.class);
    private static final String FILE = "page";
    private static final Pattern SAVED_URL =
            Pattern.compile("http://127\\.0\\.0\\.1:(\\d{1,5})(/[0-9a-f]{32}/)");
    private static final int SECRET_BYTES = 16;
    private static final int MAX_FORM_BYTES = 16 * 1024;
    private static final int MAX_PORT = 65_535;
    private static final int BACKLOG = 16;
    private static final int THREADS = 4;
    private static final Map<String, String> HEADERS =
            Map.of(
                    "Content-Type", "text/html; charset=utf-8",
                    "Content-Security-Policy",
                            "default-src 'none'; style-src 'unsafe-inline'; frame-src 'self'; frame-ancestors 'self'; form-action 'self'; base-uri 'none'",
                    "Referrer-Policy", "same-origin",
                    "X-Content-Type-Options", "nosniff",
                    "Cache-Control", "no-store");

    private final HttpServer server;
    private final ExecutorService threads =
            Executors.newFixedThreadPool(THREADS, Thread.ofVirtual().factory());
    private final String root;
    private final Path folder;
    private final Supplier<Supervisor.Status> status;
    private final Problems problems;
    private final InstantSource clock;

    private WorkerPage(
            HttpServer server,
            String root,
            Path folder,
            Supplier<Supervisor.Status> status,
            Problems problems,
            InstantSource clock) {
        this.server = server;
        this.root = root;
        this.folder = folder;
        this.status = status;
        this.problems = problems;
        this.clock = clock;
    }

    /**
     * Starts the page at its previous address, so that a bookmark keeps working, or else on a free
     * port.
     *
     * @param folder the worker's data folder
     */
    public static WorkerPage start(
            Path folder, Supplier<Supervisor.Status> status, Problems problems, InstantSource clock)
            throws IOException {
        Matcher saved = SAVED_URL.matcher(savedUrl(folder).orElse(""));
        byte[] secret = new byte[SECRET_BYTES];
        new SecureRandom().nextBytes(secret);
        int port = saved.matches() ? Math.min(MAX_PORT, Integer.parseInt(saved.group(1))) : 0;
        HttpServer server = bind(port);
        // A program that took the port may have received the old secret from a browser.
        String root =
                server.getAddress().getPort() == port
                        ? saved.group(2)
                        : "/" + HexFormat.of().formatHex(secret) + "/";
        WorkerPage page = new WorkerPage(server, root, folder, status, problems, clock);
        server.setExecutor(page.threads);
        server.createContext("/", page::handle);
        server.start();
        try {
            PrivateFiles.write(folder.resolve(FILE), page.url().getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.info("The address of the worker's page cannot be saved: {}", e.toString());
        }
        return page;
    }

    private static HttpServer bind(int port) throws IOException {
        InetAddress loopback = InetAddress.ofLiteral("127.0.0.1");
        try {
            PortProbe.check(new InetSocketAddress(loopback, port));
            return HttpServer.create(new InetSocketAddress(loopback, port), BACKLOG);
        } catch (IOException inUse) {
            return HttpServer.create(new InetSocketAddress(loopback, 0), BACKLOG);
        }
    }

    /** The address that the page of this folder's worker has, or last had. */
    public static Optional<String> savedUrl(Path folder) {
        try {
            return Optional.of(Files.readString(folder.resolve(FILE)).strip())
                    .filter(SAVED_URL.asMatchPredicate());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    public String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort() + root;
    }

    private void handle(HttpExchange exchange) {
        try (exchange) {
            if (!isFromOwnPage(exchange)) {
                send(
                        exchange,
                        403,
                        PageHtml.message("Open the address that 'sahkar limits' prints."));
                return;
            }
            String route =
                    exchange.getRequestMethod()
                            + " "
                            + exchange.getRequestURI().getRawPath().substring(root.length());
            switch (route) {
                case "GET " ->
                        send(
                                exchange,
                                200,
                                PageHtml.page(
                                        controls()::text,
                                        controls()::text,
                                        Map.of(),
                                        controls(),
                                        status.get()));
                case "GET status" ->
                        send(
                                exchange,
                                200,
                                PageHtml.status(status.get(), problems, ZoneId.systemDefault()));
                case "POST pause", "POST resume", "POST limits" -> update(exchange, route);
                default -> send(exchange, 404, PageHtml.message("There is no such page."));
            }
        } catch (IOException e) {
            LOG.debug("a request for the worker's page failed", e);
        }
    }

    private boolean isFromOwnPage(HttpExchange exchange) {
        String host = String.valueOf(exchange.getRequestHeaders().getFirst("Host"));
        String origin = exchange.getRequestHeaders().getFirst("Origin");
        String path = String.valueOf(exchange.getRequestURI().getRawPath());
        byte[] prefix =
                path.substring(0, Math.min(path.length(), root.length()))
                        .getBytes(StandardCharsets.UTF_8);
        // Any port, so that the page can be reached through an SSH tunnel.
        return host.matches("(127\\.0\\.0\\.1|localhost):\\d{1,5}")
                && (origin == null || origin.equals("http://" + host))
                && MessageDigest.isEqual(prefix, root.getBytes(StandardCharsets.UTF_8));
    }

    /** The saved controls, which the worker may not have read yet. */
    private Controls controls() {
        try {
            return Controls.read(folder).orElse(status.get().controls()).validate();
        } catch (IOException | IllegalArgumentException e) {
            return status.get().controls();
        }
    }

    private void update(HttpExchange exchange, String route) throws IOException {
        Map<Limit, String> errors = new EnumMap<>(Limit.class);
        Map<String, String> form;
        try {
            form = readForm(exchange);
            change(route, form, errors);
        } catch (IllegalArgumentException e) {
            send(exchange, 400, PageHtml.message("Nothing was changed: " + e.getMessage()));
            return;
        } catch (IOException e) {
            send(
                    exchange,
                    500,
                    PageHtml.message("The change cannot be saved in %s: %s".formatted(folder, e)));
            return;
        }
        if (errors.isEmpty()) {
            exchange.getResponseHeaders().set("Location", root);
            send(exchange, 303, PageHtml.message("Saved."));
        } else {
            send(
                    exchange,
                    400,
                    PageHtml.page(
                            limit -> form.getOrDefault(limit.key(), ""),
                            limit -> form.getOrDefault(PageHtml.shownField(limit), ""),
                            errors,
                            controls(),
                            status.get()));
        }
    }

    /** Saves a change, unless a limit is invalid. */
    private synchronized void change(
            String route, Map<String, String> form, Map<Limit, String> errors) throws IOException {
        Controls controls = controls();
        String duration = form.getOrDefault("duration", "");
        switch (route) {
            case "POST pause" ->
                    controls =
                            controls.withPauseUntil(
                                    duration.isEmpty()
                                            ? Controls.FOREVER
                                            : clock.instant()
                                                    .plus(Durations.parse(duration, false)));
            case "POST resume" -> controls = controls.withoutPause();
            default -> {
                for (Limit limit : Limit.values()) {
                    try {
                        // An older tab must not undo what was saved since it was opened.
                        String typed = form.get(limit.key());
                        if (typed != null && !typed.equals(form.get(PageHtml.shownField(limit)))) {
                            controls = controls.with(limit, typed);
                        }
                    } catch (IllegalArgumentException e) {
                        errors.put(limit, String.valueOf(e.getMessage()));
                    }
                }
            }
        }
        if (errors.isEmpty()) {
            controls.write(folder);
        }
    }

    private static Map<String, String> readForm(HttpExchange exchange) throws IOException {
        byte[] body = exchange.getRequestBody().readNBytes(MAX_FORM_BYTES + 1);
        if (body.length > MAX_FORM_BYTES) {
            throw new IllegalArgumentException("the form is too large");
        }
        Map<String, String> form = new HashMap<>();
        for (String field : new String(body, StandardCharsets.UTF_8).split("&", -1)) {
            String[] pair = field.split("=", 2);
            form.put(
                    pair[0],
                    pair.length == 2 ? URLDecoder.decode(pair[1], StandardCharsets.UTF_8) : "");
        }
        return form;
    }

    private static void send(HttpExchange exchange, int code, String html) throws IOException {
        byte[] body = html.getBytes(StandardCharsets.UTF_8);
        HEADERS.forEach(exchange.getResponseHeaders()::set);
        exchange.sendResponseHeaders(code, body.length);
        exchange.getResponseBody().write(body);
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdownNow();
    }
}
