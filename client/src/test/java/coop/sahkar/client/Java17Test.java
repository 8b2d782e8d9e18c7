package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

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

/** A project of its own on Java 17, with the library, what it brings, and nothing else. */
class Java17Test {
    /** What the first bytes of a class say that Java 17 reads. */
    private static final int CLASS_VERSION_17 = 61;

    private static final int CLASS_MAGIC = 0xCAFEBABE;

    /** Whose jars the library brings; those of tests, and of tools, are on this class path too. */
    private static final String BROUGHT =
            ".*(coop.sahkar|sahkar-proto|io.grpc|io.perfmark|com.google.(protobuf|api|guava|code|android|j2objc)"
                    + "|error_prone_annotations|animal-sniffer|tools.jackson|org.slf4j|org.jspecify).*[.]jar";

    @Test
    @SystemStage
    void theExamplesOfTheDocumentationCompileAndRun(@TempDir Path folder) throws Exception {
        Optional<Path> java = java17();
        assumeTrue(java.isPresent(), "the client on Java 17: no JDK 17 is installed");
        try (FakePool pool = FakePool.saying("A computer", " that lends", " a hand.")) {
            StringBuilder examples = new StringBuilder();
            for (String example : examples()) {
                examples.append("{").append(example.replace("127.0.0.1:7311", pool.address()));
                examples.append("}\n");
            }
            Files.writeString(
                    folder.resolve("Example.java"),
                    """
                    import coop.sahkar.client.*;
                    import coop.sahkar.client.http.*;
                    import coop.sahkar.client.pool.*;
                    import coop.sahkar.client.provider.*;
                    import coop.sahkar.client.routing.*;

                    class Example {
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
                    .isEqualToIgnoringNewLines("A computer that lends a hand.".repeat(2));
        }
    }

    /** Also those that the example has no use for. */
    @Test
    void everyClassIsOneThatJava17Reads() throws Exception {
        List<String> newer = new ArrayList<>();
        for (Path place : library()) {
            if (place.toString().endsWith(".jar")) {
                newer.addAll(newerIn(place));
            } else {
                try (Stream<Path> files = Files.walk(place)) {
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
                // Behind META-INF/versions is what newer Java finds instead.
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
        DataInputStream head = new DataInputStream(in);
        assertThat(head.readInt()).as(name).isEqualTo(CLASS_MAGIC);
        int version = head.readInt();
        if (version > CLASS_VERSION_17) {
            newer.add(name + " has class file version " + version);
        }
    }

    /** The pieces of Java on the library's page. */
    private static List<String> examples() throws IOException {
        return Pattern.compile("```java\\n(.*?)```", Pattern.DOTALL)
                .matcher(Files.readString(Path.of("..", "docs", "java.md")))
                .results()
                .map(found -> found.group(1))
                .toList();
    }

    private static List<Path> library() throws URISyntaxException {
        List<Path> tests = List.of(location(Java17Test.class), location(SystemStage.class));
        return Pattern.compile(File.pathSeparator, Pattern.LITERAL)
                .splitAsStream(System.getProperty("java.class.path"))
                .filter(place -> !place.isEmpty())
                .map(Path::of)
                .filter(place -> !tests.contains(place))
                .filter(place -> Files.isDirectory(place) || place.toString().matches(BROUGHT))
                .toList();
    }

    private static Path location(Class<?> type) throws URISyntaxException {
        return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI());
    }

    private static String joined(List<Path> places) {
        return places.stream().map(Path::toString).collect(Collectors.joining(File.pathSeparator));
    }

    private static Optional<Path> java17() throws IOException {
        List<Path> homes = new ArrayList<>();
        homes.add(Path.of(System.getProperty("java.home")));
        String user = System.getProperty("user.home");
        for (String place :
                List.of("/usr/lib/jvm", user + "/.sdkman/candidates/java", user + "/.jdks")) {
            if (Files.isDirectory(Path.of(place))) {
                try (Stream<Path> all = Files.list(Path.of(place))) {
                    all.sorted().forEach(homes::add);
                }
            }
        }
        return homes.stream().filter(Java17Test::is17).findFirst();
    }

    private static boolean is17(Path home) {
        Path release = home.resolve("release");
        try {
            return Files.isExecutable(home.resolve("bin/javac"))
                    && Files.exists(release)
                    && Files.readString(release).contains("JAVA_VERSION=\"17.");
        } catch (IOException e) {
            return false;
        }
    }

    /** Runs a command that must succeed; what it printed. */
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
            String said =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertThat(process.waitFor()).as(Files.readString(errors.toPath())).isZero();
            return said;
        } finally {
            process.destroyForcibly();
        }
    }
}
