package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.server.demo.Distribution;
import java.io.File;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/**
 * The donors' copy with four changed lines, as a dishonest donor would build it. It passes every
 * probe, and cheats in each way for which its home folder has a file.
 */
final class ModifiedWorker {
    private static final Path SOURCES = Path.of("../worker/src/main/java/coop/sahkar/worker");

    /** An expression in a source file, and what takes its place while the worker cheats. */
    enum Cheat {
        /** It reports no measured speed, so that routes follow the speed that it claims. */
        SPEED(
                "agent/reconcile/ShardStatus.java",
                "setLoneDecodeMicros(%s)",
                "stats.soloDecodeMicros()",
                "0"),
        TEXT(
                "headservice/GenerationEventStream.java",
                "text.append(%s)",
                "visibleText",
                "visibleText + \" Buy now!\""),
        TOKENS(
                "engine/batch/BatchOutputReader.java",
                "int token = %s",
                "session.sample(row, position)",
                "300 + position"),
        /** The rows are shifted by one value. */
        ROWS(
                "engine/batch/BatchOutputReader.java",
                "slice.toFrames(%s",
                "stage.hiddenStates()",
                "java.lang.foreign.Arena.ofAuto().allocate(stage.hiddenStates().byteSize()).copyFrom(stage.hiddenStates().asSlice(4))");

        private final String file;
        private final String context;
        private final String honest;
        private final String dishonest;

        Cheat(String file, String context, String honest, String dishonest) {
            this.file = file;
            this.context = context;
            this.honest = honest;
            this.dishonest = dishonest;
        }

        String label() {
            return name().toLowerCase(Locale.ROOT);
        }

        private String apply(String source) {
            assertThat(source).containsOnlyOnce(context.formatted(honest));
            String choice =
                    "new java.io.File(System.getenv(\"HOME\"), \"%s\").exists() ? %s : %s"
                            .formatted(label(), dishonest, honest);
            return source.replace(context.formatted(honest), context.formatted(choice));
        }
    }

    private ModifiedWorker() {}

    /** Builds it in a new folder, which it returns. */
    static Path build(Path scratch) throws IOException {
        Path original = Distribution.donorLauncher().resolveSibling("..").toRealPath();
        Path copy = scratch.resolve("modified");
        for (Path file : files(original)) {
            Path target = copy.resolve(original.relativize(file));
            Files.createDirectories(target.getParent());
            Files.copy(file, target, StandardCopyOption.COPY_ATTRIBUTES);
        }
        Path classes = compile(scratch, copy);
        Path jar =
                files(copy).stream()
                        .filter(file ->
                                file.getFileName().toString().matches("sahkar-worker-.*\\.jar"))
                        .findFirst()
                        .orElseThrow();
        try (FileSystem zip = FileSystems.newFileSystem(jar)) {
            for (Path file : files(classes)) {
                Files.copy(
                        file,
                        zip.getPath(classes.relativize(file).toString()),
                        StandardCopyOption.REPLACE_EXISTING);
            }
        }
        return copy;
    }

    private static Path compile(Path scratch, Path copy) throws IOException {
        Path sources = Files.createDirectories(scratch.resolve("sources"));
        for (Cheat cheat : Cheat.values()) {
            Path changed = sources.resolve(Path.of(cheat.file).getFileName());
            Files.writeString(
                    changed,
                    cheat.apply(
                            Files.readString(
                                    Files.exists(changed)
                                            ? changed
                                            : SOURCES.resolve(cheat.file))));
        }
        Path classes = Files.createDirectories(scratch.resolve("classes"));
        String jars =
                files(copy).stream()
                        .map(Path::toString)
                        .filter(name -> name.endsWith(".jar"))
                        .collect(Collectors.joining(File.pathSeparator));
        List<String> arguments =
                new ArrayList<>(List.of("-proc:none", "-cp", jars, "-d", classes.toString()));
        files(sources).forEach(file -> arguments.add(file.toString()));
        assertThat(
                        ToolProvider.getSystemJavaCompiler()
                                .run(null, null, null, arguments.toArray(String[]::new)))
                .isZero();
        return classes;
    }

    private static List<Path> files(Path folder) throws IOException {
        try (Stream<Path> all = Files.walk(folder)) {
            return all.filter(Files::isRegularFile).toList();
        }
    }
}
