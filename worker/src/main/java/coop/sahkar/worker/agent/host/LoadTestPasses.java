package coop.sahkar.worker.agent.host;

import coop.sahkar.base.Release;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.worker.llama.LoadTest;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the latest passed load tests in a file, so that a restart does not repeat them. They lapse
 * when llama.cpp or Sahkar changes, and a lost file only costs another test. Not thread-safe.
 */
final class LoadTestPasses {
    private static final Logger LOG = LoggerFactory.getLogger(LoadTestPasses.class);

    static final int MAX_PASSES = 64;

    /** After the fingerprint, each line has the KV cells, the three sizes and the model's id. */
    private static final Pattern PASS =
            Pattern.compile("(\\d{1,9}) (\\d{1,18}) (\\d{1,18}) (\\d{1,9}) (.+)");

    private final Path file;

    /** Identifies the library that this process has loaded, whatever replaces it later. */
    private final String fingerprint;

    LoadTestPasses(Path file, Path libraryFolder) {
        this.file = file;
        this.fingerprint = Release.current().name() + " " + stamps(libraryFolder);
    }

    private static String stamps(Path folder) {
        return Stream.ofNullable(folder.toFile().listFiles(File::isFile))
                .flatMap(Stream::of)
                .sorted()
                .map(BackendVerdicts::stamp)
                .collect(Collectors.joining(" "));
    }

    /** Returns a model's sizes, if it has passed with at least this many KV cells. */
    Optional<LoadTest.Sizes> find(String modelId, int kvCells) {
        return read().filter(pass -> pass.group(5).equals(modelId))
                .filter(pass -> Integer.parseInt(pass.group(1)) >= kvCells)
                .findFirst()
                .map(pass ->
                        new LoadTest.Sizes(
                                Long.parseLong(pass.group(2)),
                                Long.parseLong(pass.group(3)),
                                Integer.parseInt(pass.group(4))));
    }

    /** Replaces a model's earlier pass. */
    void add(String modelId, int kvCells, LoadTest.Sizes sizes) {
        List<String> lines = new ArrayList<>(List.of(fingerprint));
        lines.add(
                String.join(
                        " ",
                        Integer.toString(kvCells),
                        Long.toString(sizes.kvBytesPerPosition()),
                        Long.toString(sizes.stateBytes()),
                        Integer.toString(sizes.activationsPerRow()),
                        modelId));
        read().filter(pass -> !pass.group(5).equals(modelId))
                .limit(MAX_PASSES - 1)
                .forEach(pass -> lines.add(pass.group()));
        try {
            AtomicFiles.write(file, String.join("\n", lines).getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.warn("The load test of {} cannot be saved: {}", modelId, e.toString());
        }
    }

    /** The newest pass comes first. */
    private Stream<Matcher> read() {
        try {
            List<String> lines = Files.readAllLines(file);
            if (!lines.isEmpty() && lines.getFirst().equals(fingerprint)) {
                return lines.stream().skip(1).map(PASS::matcher).filter(Matcher::matches);
            }
        } catch (IOException e) {
            LOG.debug("no passed load tests: {}", e.toString());
        }
        return Stream.empty();
    }
}
