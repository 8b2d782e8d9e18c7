package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.client.http.FakeService;
import coop.sahkar.testing.Java17;
import coop.sahkar.testing.SystemStage;
import java.io.DataInputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.URISyntaxException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Enumeration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that the client works in a standalone Java 17 project with only its own dependencies. */
class Java17Test {
    /** The class file version of Java 17. */
    private static final int CLASS_VERSION_17 = 61;

    private static final int CLASS_MAGIC = 0xCAFEBABE;

    /** Matches the library's dependencies; the class path also contains test and tool jars. */
    private static final String DEPENDENCY_JARS =
            ".*(coop.sahkar|sahkar-proto|io.grpc|io.perfmark|com.google.(protobuf|api|guava|code|android|j2objc)"
                    + "|error_prone_annotations|animal-sniffer|tools.jackson|org.slf4j|org.jspecify"
                    + "|com.fasterxml).*[.]jar";

    @Test
    @SystemStage
    void theExamplesOfTheDocumentationCompileAndRun(@TempDir Path folder) throws Exception {
        Optional<Path> java = Java17.home();
        assumeTrue(java.isPresent(), "the client on Java 17: no JDK 17 is installed");
        try (FakePool pool = FakePool.streaming("A computer", " that lends", " a hand.");
                FakePool asleep = FakePool.asleep();
                FakeService fallback = new FakeService(new MockProvider("openai"))) {
            StringBuilder examples = new StringBuilder();
            for (String example : examples()) {
                examples.append("{").append(example.replace("127.0.0.1:7311", pool.address()));
                examples.append("}\n");
            }
            examples.append(withRecordAndTool(asleep, fallback));
            Files.writeString(
                    folder.resolve("Example.java"),
                    """
                    import coop.sahkar.client.*;
                    import coop.sahkar.client.http.*;
                    import coop.sahkar.client.pool.*;
                    import coop.sahkar.client.provider.*;
                    import coop.sahkar.client.routing.*;

                    class Example {
                        record Dish(String dish, int minutes, java.util.Optional<String> extra) {}

                        public static void main(String[] arguments) {
                            %s
                        }
                    }
                    """
                            .formatted(examples));
            Path bin = java.get().resolve("bin");
            run(folder, bin.resolve("javac"), "-Werror", "-cp", joined(library()), "Example.java");
            String path = joined(library()) + File.pathSeparator + folder;
            assertThat(run(folder, bin.resolve("java"), "-cp", path, "Example"))
                    .isEqualToIgnoringNewLines(
                            "A computer that lends a hand.".repeat(2) + "egg timer");
        }
    }

    /** The documented fallback set-up, asked for a record and a tool call while the pool sleeps. */
    private static String withRecordAndTool(FakePool pool, FakeService fallback)
            throws IOException {
        String url = "https://api.example.org/v1";
        return examples().stream()
                .filter(example -> example.contains(url))
                .findFirst()
                .orElseThrow()
                .replace("127.0.0.1:7311", pool.address())
                .replace(url, fallback.url())
                .replaceFirst(
                        "System.out.println.*",
                        """
                        var request = InferenceRequest.ask("small", "Boil an egg.");
                        System.out.print(client.complete(request, Dish.class).dish() + " ");
                        var tools = java.util.List.of(Tool.of("timer", "Starts a timer.", Dish.class));
                        System.out.print(client.complete(request.with(tools)).toolCalls().get(0).name());
                        """);
    }

    /** Also covers classes that the examples do not load. */
    @Test
    void everyClassTargetsJava17OrOlder() throws Exception {
        List<String> newer = new ArrayList<>();
        for (Path path : library()) {
            if (path.toString().endsWith(".jar")) {
                newer.addAll(newerIn(path));
            } else {
                try (Stream<Path> files = Files.walk(path)) {
                    for (Path file : files.filter(f -> f.toString().endsWith(".class")).toList()) {
                        try (InputStream in = Files.newInputStream(file)) {
                            addIfNewer(newer, file.toString(), in);
                        }
                    }
                }
            }
        }
        assertThat(newer).isEmpty();
    }

    private static List<String> newerIn(Path jar) throws IOException {
        List<String> newer = new ArrayList<>();
        try (ZipFile zip = new ZipFile(jar.toFile())) {
            for (Enumeration<? extends ZipEntry> all = zip.entries(); all.hasMoreElements(); ) {
                ZipEntry entry = all.nextElement();
                String name = entry.getName();
                // Only newer JVMs load the classes under META-INF/versions.
                if (name.endsWith(".class") && !name.startsWith("META-INF/")) {
                    try (InputStream in = zip.getInputStream(entry)) {
                        addIfNewer(newer, jar + "!" + name, in);
                    }
                }
            }
        }
        return newer;
    }

    private static void addIfNewer(List<String> newer, String name, InputStream in)
            throws IOException {
        DataInputStream header = new DataInputStream(in);
        assertThat(header.readInt()).as(name).isEqualTo(CLASS_MAGIC);
        int version = header.readInt();
        if (version > CLASS_VERSION_17) {
            newer.add(name + " has class file version " + version);
        }
    }

    /** The Java code blocks of docs/guides/java.md that name this test. */
    private static List<String> examples() throws IOException {
        return Pattern.compile("<!-- run by Java17Test -->\\n```java\\n(.*?)```", Pattern.DOTALL)
                .matcher(Files.readString(Path.of("..", "docs", "guides", "java.md")))
                .results()
                .map(found -> found.group(1))
                .toList();
    }

    private static List<Path> library() throws URISyntaxException {
        List<Path> tests = List.of(location(Java17Test.class), location(SystemStage.class));
        return Pattern.compile(File.pathSeparator, Pattern.LITERAL)
                .splitAsStream(System.getProperty("java.class.path"))
                .filter(path -> !path.isEmpty())
                .map(Path::of)
                .filter(path -> !tests.contains(path))
                .filter(path -> Files.isDirectory(path) || path.toString().matches(DEPENDENCY_JARS))
                .toList();
    }

    private static Path location(Class<?> type) throws URISyntaxException {
        return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI());
    }

    private static String joined(List<Path> paths) {
        return paths.stream().map(Path::toString).collect(Collectors.joining(File.pathSeparator));
    }

    /** Runs a command that must succeed and returns its stdout. */
    private static String run(Path folder, Path program, String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of(program.toString()));
        command.addAll(List.of(arguments));
        File errors = folder.resolve("errors").toFile();
        Process process =
                new ProcessBuilder(command)
                        .directory(folder.toFile())
                        .redirectError(errors)
                        .start();
        try {
            String output =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertThat(process.waitFor()).as(Files.readString(errors.toPath())).isZero();
            return output;
        } finally {
            process.destroyForcibly();
        }
    }
}
