package coop.sahkar.coordinator.gateway.download;

import coop.sahkar.base.LlamaArchive;
import coop.sahkar.base.Release;
import java.io.File;
import java.io.IOException;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Selects the files of a distribution that a donor needs, by their paths in the installation. */
public final class DonorFiles {
    /** The artifact ids of a donor's jars, one per line: the command line and its dependencies. */
    public static final String JAR_LIST = "lib/donor-jars.txt";

    private static final Pattern SCRIPTS_AND_LICENCES =
            Pattern.compile(
                    "LICENSE|NOTICE|bin/[^/]+|"
                            + Pattern.quote(LlamaArchive.LIST)
                            + "|"
                            + Pattern.quote(Release.FILE));

    /** The subfolder of a platform's llama.cpp that holds its GPU backends. */
    private static final String GPU_BACKENDS = "/cards/";

    private DonorFiles() {}

    /**
     * The launcher, the jars, the licences, the release's name and the list of llama.cpp's
     * archives.
     */
    public static SortedMap<String, Path> program(Path distribution) throws IOException {
        SortedMap<String, Path> files =
                list(distribution, "", 2, SCRIPTS_AND_LICENCES.asMatchPredicate());
        List<String> artifacts = Files.readAllLines(distribution.resolve(JAR_LIST));
        files.putAll(
                list(
                        distribution.resolve("lib"),
                        "lib/",
                        1,
                        name ->
                                artifacts.contains(
                                        name.replaceFirst("^lib/(.+?)-\\d.*\\.jar$", "$1"))));
        return files;
    }

    /** A platform's llama.cpp: either its GPU backends, or everything else. */
    public static SortedMap<String, Path> llama(Path distribution, String platform, boolean gpu)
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
                        .forEach(file ->
                                files.put(
                                        prefix
                                                + folder.relativize(file)
                                                        .toString()
                                                        .replace(File.separatorChar, '/'),
                                        file));
            }
        }
        files.keySet().removeIf(included.negate());
        return files;
    }
}
