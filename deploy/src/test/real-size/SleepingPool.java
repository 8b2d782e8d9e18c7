import com.sun.net.httpserver.HttpServer;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.DataUse;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;

/**
 * Measures the time until the Java library answers while a pool of real processes sleeps, is
 * silent, is rate-limited, or returns. A stopped process stands for a sleeping machine.
 */
public final class SleepingPool {
    private static final String MODEL = "sahkar-tiny-Q8_0";
    private static final Duration OUTAGE = Duration.ofMinutes(3);
    private static final Duration POLL = Duration.ofSeconds(1);
    private static final Duration MAX_WAIT = Duration.ofMinutes(5);
    private static final String FALLBACK_RESPONSE =
            """
            data: {"choices":[{"delta":{"content":"Elsewhere."},"finish_reason":"stop"}]}

            data: [DONE]

            """;

    private final Path distribution;
    private final boolean tls;
    private final Path data = Files.createTempDirectory("sleeping-pool");
    private final String address;
    private final HttpServer fallback =
            HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    private String key = "";

    private SleepingPool(Path distribution, boolean tls) throws IOException {
        this.distribution = distribution;
        this.tls = tls;
        try (ServerSocket free = new ServerSocket(0)) {
            address = "127.0.0.1:" + free.getLocalPort();
        }
        fallback.createContext(
                "/",
                exchange -> {
                    exchange.getResponseHeaders().add("Content-Type", "text/event-stream");
                    exchange.sendResponseHeaders(200, 0);
                    exchange.getResponseBody()
                            .write(FALLBACK_RESPONSE.getBytes(StandardCharsets.UTF_8));
                    exchange.close();
                });
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments.length != 2 || !List.of("tls", "plain").contains(arguments[1])) {
            System.err.println("Usage: SleepingPool.java DISTRIBUTION tls|plain");
            System.exit(2);
        }
        Runtime.getRuntime().addShutdownHook(new Thread(SleepingPool::killNodes));
        SleepingPool pool = new SleepingPool(Path.of(arguments[0]), arguments[1].equals("tls"));
        System.out.println("The pool's data and logs are in " + pool.data);
        pool.fallback.start();
        try {
            pool.measure();
        } finally {
            pool.fallback.stop(0);
        }
    }

    private void measure() throws Exception {
        Process coordinator = startCoordinator(tls);
        Process worker = startWorker();
        run("publish", distribution.resolve("models/sahkar-tiny/" + MODEL + ".gguf").toString());
        key =
                Pattern.compile("sk-sahkar-[\\w-]+")
                        .matcher(run("keys", "create", "--account", "app"))
                        .results()
                        .findFirst()
                        .orElseThrow()
                        .group();
        sleepingDonor(worker);
        silentCoordinator(coordinator);
        outage();
        run("policy", "set", "tiers.member.requests_per_minute=1");
        try (InferenceClient client = withFallback().build()) {
            client.complete(question());
            time("rate-limited", client, question());
        }
    }

    private void sleepingDonor(Process worker) throws Exception {
        try (InferenceClient client = withFallback().build();
                InferenceClient timed = withFallback().build();
                InferenceClient hasty = withFallback().fallbackAfter(POLL).build()) {
            time("awake, first request", client, question());
            signal(worker, "-STOP");
            time("the donor sleeps", client, question());
            time("  the next request", client, question());
            time(
                    "  a timeout of 10 s",
                    timed,
                    question().with(options().timeout(Duration.ofSeconds(10)).build()));
            time("  a limit of 1 s", hasty, question());
            signal(worker, "-CONT");
            timeUntilPoolServes("the donor wakes", client);
        }
    }

    private void silentCoordinator(Process coordinator) throws Exception {
        try (InferenceClient connected = withFallback().build();
                InferenceClient fresh = withFallback().build();
                InferenceClient alone = alone().build()) {
            connected.complete(question());
            signal(coordinator, "-STOP");
            time("the coordinator is silent", connected, question());
            time("  a new connection", fresh, question());
            time("  without a fallback", alone, question());
            signal(coordinator, "-CONT");
            timeUntilPoolServes("the coordinator wakes", connected);
        }
    }

    /** Both clients keep sending requests while the pool is off. */
    private void outage() throws Exception {
        try (InferenceClient client = withFallback().build();
                InferenceClient alone = alone().build()) {
            alone.complete(question());
            killNodes();
            time("the pool is off", client, question());
            long end = System.nanoTime() + OUTAGE.toNanos();
            while (System.nanoTime() < end) {
                outcome(client, question());
                outcome(alone, question());
                Thread.sleep(POLL);
            }
            startCoordinator(false);
            startWorker();
            await(() -> {
                try (InferenceClient fresh = alone().build()) {
                    return outcome(fresh, question()).equals("pool");
                }
            });
            timeUntilPoolServes("it has returned, without a fallback", alone);
            timeUntilPoolServes("  with a fallback", client);
        }
    }

    private static void time(String label, InferenceClient client, InferenceRequest request) {
        long start = System.nanoTime();
        String outcome = outcome(client, request);
        report(label, start, outcome);
    }

    private static void timeUntilPoolServes(String label, InferenceClient client) throws Exception {
        long start = System.nanoTime();
        await(() -> outcome(client, question()).equals("pool"));
        report(label, start, "pool");
    }

    private static void report(String label, long startNanos, String outcome) {
        System.out.printf(
                "%-38s %6.2f s  %s%n", label, (System.nanoTime() - startNanos) / 1e9, outcome);
    }

    /** Returns the provider that answered, or the error. */
    private static String outcome(InferenceClient client, InferenceRequest request) {
        try {
            Completion completion = client.complete(request);
            return completion.parts().getLast().provider();
        } catch (InferenceException e) {
            return e.getClass().getSimpleName() + ": " + e.getMessage();
        }
    }

    private static InferenceRequest question() {
        return InferenceRequest.ask(MODEL, "What is a worker?").with(options().build());
    }

    private static GenerationOptions.Builder options() {
        return GenerationOptions.builder().maxTokens(8);
    }

    private InferenceClient.Builder alone() {
        InferenceClient.Builder client = InferenceClient.builder().pool(address).key(key);
        return tls ? client.authority(data.resolve("coordinator/tls/ca.pem")) : client;
    }

    private InferenceClient.Builder withFallback() {
        String url = "http://127.0.0.1:" + fallback.getAddress().getPort() + "/v1";
        return alone().fallback(
                        OpenAiProvider.at(url)
                                .name("fallback")
                                .dataUse(DataUse.NO_TRAINING)
                                .build());
    }

    private Process startCoordinator(boolean init) throws Exception {
        Process process =
                init
                        ? start(
                                "coordinator",
                                "init",
                                "--listen",
                                address,
                                "--raft-listen",
                                "127.0.0.1:0")
                        : start("coordinator", "--listen", address);
        await(() -> Files.readString(data.resolve("coordinator.log")).contains("is ready"));
        return process;
    }

    private Process startWorker() throws IOException {
        return start("worker", "--memory", "256M", "--threads", "1", "--keep-awake", "no");
    }

    private String run(String... arguments) throws Exception {
        int exitCode = start(arguments).waitFor();
        String output = Files.readString(data.resolve(arguments[0] + ".log"));
        if (exitCode != 0) {
            throw new IOException(arguments[0] + " failed: " + output);
        }
        return output;
    }

    private Process start(String... arguments) throws IOException {
        List<String> command =
                new ArrayList<>(List.of(distribution.resolve("bin/sahkar").toString()));
        command.addAll(List.of(arguments));
        command.addAll(List.of("--data", data.toString()));
        return new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(data.resolve(arguments[0] + ".log").toFile())
                .start();
    }

    private static void signal(Process node, String name) throws Exception {
        List<String> command = new ArrayList<>(List.of("kill", name, String.valueOf(node.pid())));
        node.descendants().forEach(child -> command.add(String.valueOf(child.pid())));
        new ProcessBuilder(command).inheritIO().start().waitFor();
    }

    private static void killNodes() {
        ProcessHandle.current().descendants().toList().forEach(ProcessHandle::destroyForcibly);
    }

    private static void await(Callable<Boolean> condition) throws Exception {
        long end = System.nanoTime() + MAX_WAIT.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() > end) {
                throw new IOException("the pool did not get ready; see its logs");
            }
            Thread.sleep(POLL);
        }
    }
}
