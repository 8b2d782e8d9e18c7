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
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** Maven projects outside the checkout get the library from a pool, and use it on Java 17. */
@SystemStage
class JavaLibraryIT {
    private static final String STORE_PASSWORD = "changeit";
    private static final String AUTHORITY = "data/coordinator/tls/ca.pem";
    private static final Path PROJECTS = Path.of("src/test/library");
    private static final String FALLBACK_RESPONSE =
            """
            data: {"choices":[{"delta":{"content":"From the other provider."},"finish_reason":"stop"}]}

            data: [DONE]

            """;

    @TempDir private Path scratch = Path.of("");
    private final ResourceScope resources = new ResourceScope();
    private final int port = FreePort.pick();
    private final int localPort = FreePort.pick();
    private final String url = "https://pool.test:" + port;
    private final String localUrl = "http://127.0.0.1:" + localPort;
    private Path java17 = Path.of("");
    private List<String> trust = List.of();
    private String key = "";

    JavaLibraryIT() throws IOException {}

    @AfterEach
    void stop() {
        resources.close();
    }

    @Test
    void applicationsUseTheLibraryWhateverManagesTheirVersionsOrPacksThem() throws Exception {
        Optional<Path> jdk = Java17.home();
        assumeTrue(jdk.isPresent(), "the client on Java 17: no JDK 17 is installed");
        java17 = jdk.get();
        Node coordinator = startPool();
        String authority = scratch.resolve(AUTHORITY).toString();
        String fallback = "http://127.0.0.1:" + fallback().getAddress().getPort() + "/v1";

        assertThatGrpcWorksBesideTheClient(authority);
        List<Node> kitchens =
                List.of(
                        startKitchen(springBoot("3.5.16"), localUrl, fallback),
                        startKitchen(springBoot("4.0.10"), url, fallback, authority),
                        startKitchen(project("shaded", "shaded"), url, fallback));
        kitchens.forEach(kitchen -> PublicPool.awaitOutput(kitchen, "Stop the pool"));
        coordinator.kill();

        for (Node kitchen : kitchens) {
            kitchen.closeInput();
            assertThat(finish(kitchen))
                    .containsPattern("piece: .*\\Rpiece: ")
                    .containsPattern("call: Timer\\[food=\\w+] from \\{\\s*\"dish\"")
                    .contains(
                            "dimensions: 384",
                            "best: Boil an egg",
                            "record: Verdict[food=",
                            "fallback: From the other provider.");
            System.out.println(kitchen.output());
        }
    }

    private void assertThatGrpcWorksBesideTheClient(String authority) throws Exception {
        Path project = project("protocol", "protocol");
        // The JVM that knows the pool's name knows no other, so third-party libraries come first.
        build(project, List.of(), localUrl);
        Folders.delete(scratch.resolve("repository/coop"));
        Folders.delete(project.resolve("target"));
        build(project, trust, url);

        ProcessBuilder program =
                java(project, "-cp", "target/classes:target/dependency/*", "Application");
        program.command().addAll(List.of("127.0.0.1:" + localPort, "127.0.0.1:" + port, authority));
        program.environment().put("POOL_KEY", key);
        assertThat(finish(resources.add(Node.start(program, "protocol", scratch))))
                .contains("stub: 3 models", "client: 3 models", "tokens: 4");
    }

    /** Returns the coordinator of a pool that serves three models. */
    private Node startPool() throws Exception {
        Path encoders =
                ConfiguredPath.orSkip(
                        "sahkar.test.encoders", "the folder of make_encoders.py", "real encoders");
        Path model = ConfiguredPath.orSkip("sahkar.test.model", "a GGUF file", "a real model");
        Path certificate = scratch.resolve("fullchain.pem");
        Node coordinator = startCoordinator(certificate);
        trust = trusting(certificate);
        start("worker", "--memory", "1G", "--drain-timeout", 0);
        publish(model, "chat");
        publish(encoders.resolve("all-MiniLM-L6-v2-F16.gguf"), "embed");
        publish(encoders.resolve("ms-marco-MiniLM-L6-v2-F16.gguf"), "rerank");
        key =
                PublicPool.find(
                        "sk-sahkar-\\S+", finish(start("keys", "create", "--account", "asha")));
        return coordinator;
    }

    private Node startCoordinator(Path certificate) throws Exception {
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

    private Path project(String template, String name) throws IOException {
        Path project = scratch.resolve(name);
        Folders.copy(PROJECTS.resolve(template), project);
        return project;
    }

    private Path springBoot(String version) throws IOException {
        Path project = project("spring-boot", "spring-boot-" + version);
        Path pom = project.resolve("pom.xml");
        Files.writeString(pom, Files.readString(pom).replace("SPRING_BOOT_VERSION", version));
        return project;
    }

    private Node startKitchen(Path project, String... arguments) throws Exception {
        Files.copy(PROJECTS.resolve("Kitchen.java"), project.resolve("Kitchen.java"));
        build(project, List.of(), localUrl);
        ProcessBuilder application = java(project, "-jar", "target/kitchen.jar");
        application.command().addAll(List.of(arguments));
        application.environment().put("SAHKAR_API_KEY", key);
        return resources.add(Node.start(application, project.getFileName().toString(), scratch));
    }

    private ProcessBuilder java(Path project, String... arguments) {
        ProcessBuilder java =
                new ProcessBuilder(
                        java17.resolve("bin/java").toString(), "-XX:TieredStopAtLevel=1");
        java.command().addAll(trust);
        java.command().addAll(List.of(arguments));
        return java.directory(project.toFile());
    }

    /** The build's own repository supplies what it has of plugins and third-party libraries. */
    private void build(Path project, List<String> jvmOptions, String poolUrl) throws Exception {
        String version =
                JsonMapper.shared()
                        .readTree(new Http("127.0.0.1:" + localPort).get("/v1/installer").body())
                        .path("maven_version")
                        .asString();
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
                        "-Dpool.url=" + poolUrl,
                        "-Dpool.version=" + version);
        maven.directory(project.toFile())
                .environment()
                .keySet()
                .removeIf(name -> name.startsWith("MAVEN_"));
        maven.environment().put("JAVA_HOME", java17.toString());
        maven.environment()
                .put("MAVEN_OPTS", "-XX:TieredStopAtLevel=1 " + String.join(" ", jvmOptions));
        finish(resources.add(Node.start(maven, "maven", scratch)));
        assertThat(scratch.resolve("repository/coop/sahkar/sahkar-client"))
                .isDirectoryRecursivelyContaining("glob:**.jar");
    }

    /**
     * Returns JVM options that resolve the pool's name, and trust its certificate like a public
     * one.
     */
    private List<String> trusting(Path certificate) throws Exception {
        KeyStore roots =
                KeyStore.getInstance(
                        java17.resolve("lib/security/cacerts").toFile(),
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
