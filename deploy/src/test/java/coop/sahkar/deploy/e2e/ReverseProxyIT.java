package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.e2e.ReverseProxy.Kind;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.testing.SystemStage;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The recipes of docs/proxy.md in front of one pool with TLS. Its worker knows only the passthrough
 * recipe's port. Callers are curl processes, each with a loopback address of its own.
 */
@SystemStage
class ReverseProxyIT {
    private static final String NAME = "pool.example.org";
    private static final String MODEL = "sahkar-tiny-Q8_0";

    private static final GenerateRequest GENERATE =
            GenerateRequest.newBuilder().setModel(MODEL).setPrompt("Hi").setMaxTokens(2).build();

    @TempDir private static Path scratch = Path.of("");
    private static final List<Node> PROCESSES = new ArrayList<>();
    private static final Map<Kind, ReverseProxy> PROXIES = new EnumMap<>(Kind.class);
    private static int gatewayPort;
    private static Node worker;

    @BeforeAll
    static void startPool() throws Exception {
        assumeTrue(
                Stream.of("nginx", "caddy", "curl", "openssl").allMatch(ReverseProxyIT::isInstalled)
                        && Files.exists(ReverseProxy.STREAM_MODULE),
                "the reverse proxy recipes, which need nginx, libnginx-mod-stream, caddy, curl and openssl");
        gatewayPort = FreePort.pick("127.0.0.1");
        int publicPort = FreePort.pick("127.0.0.1");
        // An IP address, so that the coordinator requests no public certificate.
        String address = "127.0.0.1:" + publicPort;
        List<String> init = new ArrayList<>(List.of("coordinator", "init", "--public", address));
        init.addAll(List.of("--listen", "127.0.0.1:" + gatewayPort, "--advertise", address));
        init.addAll(List.of("--trusted-proxy", "127.0.0.1", "--raft-listen", "127.0.0.1:0"));
        awaitOutput(startNode("coordinator", init), "is ready");
        Files.copy(scratch.resolve("coordinator/coordinator/tls/ca.pem"), caFile());
        createProxyCertificate();
        for (Kind kind : Kind.values()) {
            int port = kind == Kind.NGINX_PASSTHROUGH ? publicPort : FreePort.pick("127.0.0.1");
            PROXIES.put(kind, ReverseProxy.start(kind, scratch, port, gatewayPort));
        }
        worker = startNode("w1", workerCommand("w1", "--join", token("worker", address)));
        operate("policy", "set", "anonymous=on", "tiers.anonymous.requests_per_minute=1");
        operate("publish", Distribution.bundledModel().toString());
    }

    @AfterAll
    static void stopPool() throws InterruptedException {
        for (Node process : PROCESSES) {
            process.kill();
        }
        PROXIES.values().forEach(ReverseProxy::close);
    }

    @ParameterizedTest
    @EnumSource
    void eachCallerHasItsOwnLimitWhateverHeadersItSends(Kind kind) throws Exception {
        String first = caller(kind, 1);
        assertThat(finish(chat(kind, first, false))).contains("HTTP/2 200", "chat.completion");
        Node second =
                chat(
                        kind,
                        first,
                        false,
                        "-HX-Forwarded-For: 192.0.2.1",
                        "-HX-Real-IP: 192.0.2.1",
                        "-HForwarded: for=192.0.2.1");
        assertThat(finish(second)).contains("HTTP/2 429");
        assertThat(finish(chat(kind, caller(kind, 2), false))).contains("HTTP/2 200");
        assertThat(operate("usage")).contains(first, caller(kind, 2)).doesNotContain("192.0.2.1");
    }

    @ParameterizedTest
    @EnumSource
    void grpcCallersAreCountedByTheirAddress(Kind kind) throws Exception {
        byte[] message = GENERATE.toByteArray();
        ByteBuffer frame = ByteBuffer.allocate(5 + message.length);
        frame.put((byte) 0).putInt(message.length).put(message);
        Path body = Files.write(scratch.resolve("request.bin"), frame.array());
        List<String> options =
                List.of(
                        "-HContent-Type: application/grpc",
                        "-HTE: trailers",
                        "--data-binary",
                        "@" + body,
                        "-o" + scratch.resolve("response.bin"));
        Node call = curl(kind, caller(kind, 3), "/sahkar.v1.Generation/Generate", options);
        assertThat(finish(call)).contains("grpc-status: 0");
        assertThat(operate("usage")).contains(caller(kind, 3));
    }

    /** While the worker is paused no response can end, so a buffering proxy would send nothing. */
    @Test
    void keepAlivesAndTokensAreStreamed() throws Exception {
        List<Node> streams = new ArrayList<>();
        worker.signal("STOP");
        try {
            for (Kind kind : Kind.values()) {
                streams.add(chat(kind, caller(kind, 4), true));
            }
            streams.forEach(stream -> awaitOutput(stream, "\n: "));
        } finally {
            worker.signal("CONT");
        }
        for (Node stream : streams) {
            assertThat(finish(stream)).contains("\"content\"", "data: [DONE]");
        }
    }

    @Test
    void passthroughDoesNotLetACallerChooseItsAddress() throws Exception {
        Metadata headers = new Metadata();
        headers.put(
                Metadata.Key.of("x-forwarded-for", Metadata.ASCII_STRING_MARSHALLER), "192.0.2.2");
        ManagedChannel channel =
                Transport.trusting(caFile())
                        .to(proxy(Kind.NGINX_PASSTHROUGH).address(), PeerRule.COORDINATOR)
                        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
                        .build();
        try {
            GenerationGrpc.newBlockingStub(channel).generate(GENERATE).forEachRemaining(_ -> {});
        } finally {
            channel.shutdownNow();
        }
        assertThat(operate("usage")).contains("127.0.0.2").doesNotContain("192.0.2.2");
    }

    @ParameterizedTest
    @EnumSource(names = {"NGINX", "CADDY"})
    void joinsAndCommandsReportATerminatingProxy(Kind kind) throws Exception {
        String address = proxy(kind).address();
        String data = scratch.resolve("member").toString();
        String token = token("client", address);
        assertReportsProxy(
                address, "identity", "join", "--join", token, "--id", "a", "--data", data);
        assertReportsProxy(address, "status", "-c", address, "--ca", caFile().toString());
        assertReportsProxy(address, "chat", "Hi", "-c", address, "--ca", caFile().toString());
        assertReportsProxy(address, "keys", "-c", address);
    }

    @Test
    void workersAndCommandsReportAnHttp1Proxy() throws Exception {
        try (ReverseProxy proxy = ReverseProxy.startPlaintext(scratch, gatewayPort)) {
            String address = proxy.address();
            Node misdirected = startNode("w2", workerCommand("w2", "-c", address));
            assertReportsProxy(address, "status", "-c", address);
            assertReportsProxy(address, "chat", "Hi", "-c", address);
            assertReportsProxy(address, "keys", "-c", address);
            assertReportsProxy(address, "status", "-c", address, "--ca", caFile().toString());
            awaitOutput(misdirected, "A proxy is in the way at " + address);
            misdirected.kill();
        }
    }

    private static void assertReportsProxy(String address, String... arguments) {
        InProcessCli.Run run = InProcessCli.run(Map.of("HOME", scratch.toString()), arguments);
        assertThat(run.exitCode()).isNotZero();
        assertThat(run.err())
                .as(arguments[0])
                .contains("A proxy is in the way at " + address, "own port");
    }

    private static boolean isInstalled(String program) {
        return Stream.of(System.getenv("PATH").split(File.pathSeparator, -1))
                .anyMatch(folder -> Files.isExecutable(Path.of(folder, program)));
    }

    private static ReverseProxy proxy(Kind kind) {
        return Objects.requireNonNull(PROXIES.get(kind));
    }

    private static Path caFile() {
        return scratch.resolve("sahkar-ca.pem");
    }

    private static void createProxyCertificate() throws IOException {
        String command =
                "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout privkey.pem -out fullchain.pem -subj /CN=%s -addext subjectAltName=DNS:%s"
                        .formatted(NAME, NAME);
        finish(
                start(
                        "openssl",
                        new ProcessBuilder(command.split(" ")).directory(scratch.toFile())));
    }

    private static List<String> workerCommand(String id, String option, String value) {
        return List.of(
                "worker",
                "--id",
                id,
                option,
                value,
                "--threads",
                "1",
                "--memory",
                "1G",
                "--speed",
                "10000000000");
    }

    /** Returns a file with a join token that names the given coordinator address. */
    private static String token(String role, String address) throws IOException {
        JoinToken issued = JoinToken.parse(operate("identity", "token", "--role", role).strip());
        JoinToken token =
                new JoinToken(
                        List.of(address), issued.fingerprint(), issued.secret(), issued.role());
        return Files.writeString(scratch.resolve(role + ".token"), token.text()).toString();
    }

    /** Runs a command on the coordinator's own port, as its operator. */
    private static String operate(String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("-c", "127.0.0.1:" + gatewayPort));
        all.addAll(List.of("--data", scratch.resolve("coordinator").toString()));
        InProcessCli.Run run =
                InProcessCli.run(Map.of("HOME", scratch.toString()), all.toArray(String[]::new));
        assertThat(run.exitCode()).as("%s%s", run.err(), PROCESSES.getFirst().output()).isZero();
        return run.out();
    }

    private static Node startNode(String id, List<String> arguments) throws IOException {
        List<String> all = new ArrayList<>(arguments);
        all.addAll(List.of("--exit-with-parent", "--data", scratch.resolve(id).toString()));
        return start(id, new Distribution(scratch).command(all));
    }

    private static Node start(String name, ProcessBuilder command) throws IOException {
        Node process = Node.start(command, name + "-" + PROCESSES.size(), scratch);
        PROCESSES.add(process);
        return process;
    }

    private static String caller(Kind kind, int number) {
        return "127.0.%d.%d".formatted(List.of(Kind.values()).indexOf(kind) + 1, number);
    }

    private static Node chat(Kind kind, String source, boolean stream, String... headers)
            throws IOException {
        String body =
                """
                {"model":"%s","max_tokens":4,"stream":%s,"messages":[{"role":"user","content":"Hi"}]}\
                """
                        .formatted(MODEL, stream);
        List<String> options = new ArrayList<>(List.of(headers));
        options.addAll(List.of("--json", body));
        return curl(kind, source, "/v1/chat/completions", options);
    }

    private static Node curl(Kind kind, String source, String path, List<String> options)
            throws IOException {
        String authority = NAME + ":" + proxy(kind).port();
        List<String> command = new ArrayList<>(List.of("curl", "-qsSN", "-D-", "--noproxy", "*"));
        command.addAll(List.of("--interface", source, "--resolve", authority + ":127.0.0.1"));
        command.addAll(List.of("--cacert", scratch.resolve("fullchain.pem").toString()));
        command.addAll(options);
        command.add("https://" + authority + path);
        return start("curl", new ProcessBuilder(command));
    }

    private static String finish(Node process) {
        await().until(() -> !process.alive());
        assertThat(process.exitCode()).as(process.output()).isZero();
        return process.output();
    }

    private static void awaitOutput(Node process, String text) {
        await().until(() -> !process.alive() || process.output().contains(text));
        assertThat(process.output()).contains(text);
    }
}
