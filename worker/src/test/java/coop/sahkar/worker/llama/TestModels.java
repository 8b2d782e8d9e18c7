package coop.sahkar.worker.llama;

import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.Sampling;
import coop.sahkar.worker.engine.StageException;
import java.lang.foreign.ValueLayout;
import java.net.URISyntaxException;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The libraries and the model that the tests run with. */
final class TestModels {
    private static final String FOLDER = "sahkar.test.llama";

    /** Where the bundled library is unpacked. */
    static final Path CACHE = Path.of("target", "native-cache");

    /** What the build has fetched of llama.cpp. */
    static final Path NATIVES = Path.of("target", "natives");

    private static @Nullable List<LlamaLibrary> libraries;

    private TestModels() {}

    static LlamaLibrary old() {
        return libraries().toList().getFirst();
    }

    /** What a worker would compute with here. */
    static LlamaLibrary usual() {
        return libraries().toList().getLast();
    }

    /** The old library, and a release with a version where a directory with one is named. */
    static synchronized Stream<LlamaLibrary> libraries() {
        if (libraries == null) {
            libraries = loadAll();
        }
        return libraries.stream();
    }

    /**
     * The loaded release of v0.5 or later: none if the build could not fetch one. {@code
     * BundledReleaseTest} checks that a fetched release is here.
     */
    static Stream<LlamaLibrary> currentLibraries() {
        return libraries().skip(1);
    }

    private static List<LlamaLibrary> loadAll() {
        try {
            List<LlamaLibrary> all = new ArrayList<>();
            all.add(LlamaLibrary.legacy(CACHE));
            @Nullable Path directory = release();
            if (directory == null) {
                System.err.println(
                        "Testing with llama.cpp b4916 only. To test v0.5 or later, install npm or"
                                + " name the directory of a release in the property "
                                + FOLDER);
            } else {
                all.add(LlamaLibrary.inDirectory(directory));
            }
            return all;
        } catch (StageException e) {
            throw new IllegalStateException(e);
        }
    }

    /** The one that is named, else the one that the build brings along, if it could. */
    private static @Nullable Path release() {
        String named = System.getProperty(FOLDER, System.getenv(FOLDER.replace('.', '_')));
        Path brought = NATIVES.resolve(BundledRelease.currentPlatform());
        if (named != null) {
            return Path.of(named);
        }
        return Files.isDirectory(brought) ? brought : null;
    }

    static Path resource(String name) {
        URL url = TestModels.class.getResource("/sahkar-tiny/" + name);
        try {
            return Path.of(Objects.requireNonNull(url).toURI());
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Sahkar Tiny, F16: 6 blocks, width 256, 1536 tokens. */
    static Path tiny() {
        Path file = resource("sahkar-tiny-F16.gguf");
        if (!Files.exists(file)) {
            throw new IllegalStateException(file + " is missing");
        }
        return file;
    }

    static StageOptions options(int kvCells, int maxSequences, int maxRows) {
        return new StageOptions(1, kvCells, maxSequences, maxRows, StageOptions.KvType.F32);
    }

    /** Appends positions of a made-up text in one batch, and answers the last one's logits. */
    static float[] feed(LlamaStage stage, BatchInput rows, int sequence, int from, int end)
            throws StageException {
        rows.clear();
        for (int at = from; at < end; at++) {
            rows.add(token(at), at, sequence, at == end - 1);
        }
        stage.compute(rows);
        return stage.logits(rows.count() - 1).toArray(ValueLayout.JAVA_FLOAT);
    }

    /** What stands at a position of that text. */
    static int token(int position) {
        return 20 + position * 7919 % 400;
    }

    static Sampling greedy() {
        return new Sampling(0, 0, 1, 0, 1, 1, 0, 0, 0, new TreeMap<>(), 0);
    }
}
