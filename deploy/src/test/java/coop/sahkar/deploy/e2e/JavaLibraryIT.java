package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.Java17;
import coop.sahkar.testing.OpenSsl;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** A Maven project outside the checkout gets the library from a pool, and uses it on Java 17. */
@SystemStage
class JavaLibraryIT {
    private static final String STORE_PASSWORD = "changeit";
    private static final String FALLBACK_RESPONSE =
            """
            data: {"choices":[{"delta":{"content":"From the other provider."},"finish_reason":"stop"}]}

            data: [DONE]

            """;

    @TempDir private Path scratch = Path.of("");
    private final ResourceScope resources = new ResourceScope();

    @AfterEach
    void stop() {
        resources.close();
    }

    @Test
    void anApplicationEmbedsReranksCallsAToolReturnsARecordAndFallsBack() throws Exception {
        Path java17 = Java17.home().orElse(null);
        assumeTrue(java17 != null, "the client on Java 17: no JDK 17 is installed");
        Path encoders =
                ConfiguredPath.orSkip(
                        "sahkar.test.encoders", "the folder of make_encoders.py", "real encoders");
        Path model = ConfiguredPath.orSkip("sahkar.test.model", "a GGUF file", "a real model");
        int port = FreePort.pick();
        int localPort = FreePort.pick();
        String url = "https://pool.test:" + port;
        Path certificate = scratch.resolve("fullchain.pem");

        Node coordinator = startCoordinator(url, port, localPort, certificate);
        start("worker", "--memory", "1G", "--drain-timeout", 0);
        publish(model, "chat");
        publish(encoders.resolve("all-MiniLM-L6-v2-F16.gguf"), "embed");
        publish(encoders.resolve("ms-marco-MiniLM-L6-v2-F16.gguf"), "rerank");
        String key =
                PublicPool.find(
                        "sk-sahkar-\\S+", finish(start("keys", "create", "--account", "asha")));

        Path project = scratch.resolve("kitchen");
        Folders.copy(Path.of("src/test/library"), project);
        List<String> trust = trusting(java17, certificate);
        // The JVM that knows the pool's name knows no other, so third-party libraries come first.
        String version =
                JsonMapper.shared()
                        .readTree(new Http("127.0.0.1:" + localPort).get("/v1/installer").body())
                        .path("maven_version")
                        .asString();
        build(project, java17, List.of(), "http://127.0.0.1:" + localPort, version);
        Folders.delete(scratch.resolve("repository/coop"));
        Folders.delete(project.resolve("target"));
        build(project, java17, trust, url, version);

        Node kitchen = startApplication(project, java17, trust, url, key);
        PublicPool.awaitOutput(kitchen, "Stop the pool");
        coordinator.kill();
        kitchen.closeInput();

        assertThat(finish(kitchen))
                .contains(
                        "dimensions: 384",
                        "best: Boil an egg",
                        "record: Verdict[food=",
                        "call: Timer[food=",
                        "fallback: From the other provider.");
        System.out.println(kitchen.output());
    }

    private Node startCoordinator(String url, int port, int localPort, Path certificate)
            throws Exception {
        OpenSsl.selfSigned(certificate, scratch.resolve("key.pem"), "DNS:pool.test");
        Node coordinator =
                start(
                        "coordinator",
                        "init",
                        "--public",
                        url,
                        "--listen",
                        "127.0.0.1:" + port,
                        "--local-port",
                        localPort,
                        "--raft-listen",
                        "127.0.0.1:0",
                        "--redirect-port",
                        0,
                        "--tls-cert",
                        certificate,
                        "--tls-key",
                        scratch.resolve("key.pem"));
        PublicPool.awaitOutput(coordinator, "is ready");
        return coordinator;
    }

    private Node startApplication(
            Path project, Path java17, List<String> trust, String url, String key)
            throws IOException {
        HttpServer fallback = fallback();
        ProcessBuilder application = new ProcessBuilder(java17.resolve("bin/java").toString());
        application.command().addAll(trust);
        application
                .command()
                .addAll(
                        List.of(
                                "-cp",
                                "target/classes:target/dependency/*",
                                "Kitchen",
                                url,
                                "http://127.0.0.1:" + fallback.getAddress().getPort() + "/v1"));
        application.directory(project.toFile()).environment().put("SAHKAR_API_KEY", key);
        return resources.add(Node.start(application, "kitchen", scratch));
    }

    /** The build's own repository supplies what it has of plugins and third-party libraries. */
    private void build(Path project, Path java17, List<String> trust, String url, String version)
            throws IOException {
        ProcessBuilder maven =
                new ProcessBuilder(
                        System.getProperty("sahkar.test.maven", "mvn"),
                        "-B",
                        "-ntp",
                        "-Dmaven.repo.local=" + scratch.resolve("repository"),
                        "-Dmaven.repo.local.tail="
                                + System.getProperty(
                                        "localRepository",
                                        System.getProperty("user.home") + "/.m2/repository"),
                        "-Dpool.url=" + url,
                        "-Dpool.version=" + version,
                        "org.apache.maven.plugins:maven-compiler-plugin:3.16.0:compile",
                        "org.apache.maven.plugins:maven-dependency-plugin:3.7.0:copy-dependencies");
        maven.directory(project.toFile())
                .environment()
                .keySet()
                .removeIf(name -> name.startsWith("MAVEN_"));
        maven.environment().put("JAVA_HOME", java17.toString());
        maven.environment().put("MAVEN_OPTS", "-XX:TieredStopAtLevel=1 " + String.join(" ", trust));
        finish(resources.add(Node.start(maven, "maven", scratch)));
        assertThat(scratch.resolve("repository/coop/sahkar/sahkar-client"))
                .isDirectoryRecursivelyContaining("glob:**.jar");
    }

    /**
     * Returns JVM options that resolve the pool's name, and trust its certificate like a public
     * one.
     */
    private List<String> trusting(Path java, Path certificate) throws Exception {
        KeyStore roots =
                KeyStore.getInstance(
                        java.resolve("lib/security/cacerts").toFile(),
                        STORE_PASSWORD.toCharArray());
        Path file = scratch.resolve("cacerts");
        try (InputStream in = Files.newInputStream(certificate);
                OutputStream out = Files.newOutputStream(file)) {
            roots.setCertificateEntry(
                    "pool", CertificateFactory.getInstance("X.509").generateCertificate(in));
            roots.store(out, STORE_PASSWORD.toCharArray());
        }
        return List.of(
                "-Djdk.net.hosts.file="
                        + Files.writeString(
                                scratch.resolve("hosts"), "127.0.0.1 localhost pool.test\n"),
                "-Djavax.net.ssl.trustStore=" + file,
                "-Djavax.net.ssl.trustStorePassword=" + STORE_PASSWORD);
    }

    private HttpServer fallback() throws IOException {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext(
                "/v1/chat/completions",
                exchange -> {
                    exchange.getResponseHeaders().add("Content-Type", "text/event-stream");
                    exchange.sendResponseHeaders(200, 0);
                    exchange.getResponseBody()
                            .write(FALLBACK_RESPONSE.getBytes(StandardCharsets.UTF_8));
                    exchange.close();
                });
        server.start();
        resources.add(() -> server.stop(0));
        return server;
    }

    private void publish(Path file, String name) throws IOException {
        finish(start("publish", file, "--name", name));
    }

    private Node start(Object... arguments) throws IOException {
        List<String> line =
                Stream.concat(Stream.of(arguments), Stream.of("--data", scratch.resolve("data")))
                        .map(String::valueOf)
                        .toList();
        return resources.add(
                Node.start(new Distribution(scratch).command(line), line.getFirst(), scratch));
    }

    private static String finish(Node node) {
        assertThat(TestInternet.awaitExit(node)).as(node::output).isZero();
        return node.output();
    }
}
