package coop.sahkar.coordinator.gateway.download;

import java.io.IOException;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Selects the files of a distribution that a donor needs, by their paths in the installation. */
final class DonorFiles {
    /**
     * The jars that only a coordinator or the lab loads. A new dependency is served unless it is
     * listed here, so an omission costs download size and breaks nothing.
     */
    private static final Pattern SERVER_JARS =
            Pattern.compile(
                    "lib/(armeria|ratis|netty|byte-buddy|brotli4j|native|service|context-propagation"
                            + "|reactive-streams|jackson-datatype|jackson-(core|databind)-2"
                            + "|protobuf-jackson|protobuf-java-util|grpc-services|opentelemetry"
                            + "|acme4j|jose4j|commons|dompurify|highlightjs|katex|marked|preact"
                            + "|sahkar-lab)[-.].*");

    private static final Pattern PROGRAM =
            Pattern.compile("LICENSE|NOTICE|bin/[^/]+|lib/[^/]+\\.jar");

    /** The subfolder of a platform's llama.cpp that holds its GPU backends. */
    private static final String GPU_BACKENDS = "/cards/";

    private DonorFiles() {}

    /** The launcher, the jars and the licences. */
    static SortedMap<String, Path> program(Path distribution) throws IOException {
        return list(
                distribution,
                "",
                2,
                name -> PROGRAM.matcher(name).matches() && !SERVER_JARS.matcher(name).matches());
    }

    /** A platform's llama.cpp: either its GPU backends, or everything else. */
    static SortedMap<String, Path> llama(Path distribution, String platform, boolean gpu)
            throws IOException {
        String folder = "lib/llama/" + platform + "/";
        return list(
                distribution.resolve(folder),
                folder,
                Integer.MAX_VALUE,
                name -> name.contains(GPU_BACKENDS) == gpu);
    }

    /** A Java runtime, at the path where the launcher looks for one. */
    static SortedMap<String, Path> runtime(Path image) throws IOException {
        return list(image, "runtime/", Integer.MAX_VALUE, _ -> true);
    }

    private static SortedMap<String, Path> list(
            Path folder, String prefix, int depth, Predicate<String> included) throws IOException {
        SortedMap<String, Path> files = new TreeMap<>();
        if (Files.isDirectory(folder)) {
            try (Stream<Path> paths = Files.walk(folder, depth, FileVisitOption.FOLLOW_LINKS)) {
                paths.filter(Files::isRegularFile)
                        .forEach(file -> files.put(prefix + folder.relativize(file), file));
            }
        }
        files.keySet().removeIf(included.negate());
        return files;
    }
}
