package coop.sahkar.deploy.lab.command;

import static coop.sahkar.deploy.lab.command.DistanceBenchOptions.require;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.lab.speed.DepthBench;
import coop.sahkar.deploy.server.demo.DemoFolder;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option and runner of {@code sahkar bench --depth}. */
final class DepthBenchOptions {
    private static final int MAX_DEPTH = 131_072;

    @Option(
            names = "--depth",
            paramLabel = "TOKENS",
            description =
                    "Measure the CPU after this many tokens of context instead: each batch width, with an F16 and an 8-bit KV cache, and without flash attention.")
    private @Nullable Integer depth;

    boolean enabled() {
        return depth != null;
    }

    void validate() {
        require(
                depth == null || (depth >= 1 && depth <= MAX_DEPTH),
                "--depth takes a number from 1 to " + MAX_DEPTH + ".");
    }

    /** Returns the tokens per second by setting and by batch width. */
    Map<String, Map<Integer, Double>> measure(
            Path model, @Nullable Path llama, int threads, int rounds, Consumer<String> steps)
            throws IOException {
        int tokens = Objects.requireNonNull(depth);

        try (DemoFolder folder = DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir")))) {
            LlamaLibrary library = BenchCommand.library(llama, folder.path());
            Map<String, KvType> caches = new LinkedHashMap<>();
            if (library.hasFlashAttention()) {
                caches.put("F16 cache", KvType.F16);
                if (BenchCommand.sizes(model).footprint().profile().quantizableKv()) {
                    caches.put("8-bit cache", KvType.Q8_0);
                }
            }
            caches.put("F16, no flash attention", KvType.F16_NO_FLASH);
            DepthBench bench = new DepthBench(library, model, threads, tokens, rounds);
            Map<String, Map<Integer, Double>> speeds = new LinkedHashMap<>();
            for (Map.Entry<String, KvType> cache : caches.entrySet()) {
                steps.accept("%s: computing %d tokens".formatted(cache.getKey(), tokens));
                speeds.put(cache.getKey(), bench.run(cache.getValue()));
            }
            return speeds;
        } catch (StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    static String table(Map<String, Map<Integer, Double>> speeds) {
        Table table =
                new Table(
                        Stream.concat(
                                        Stream.of("tokens/s by rows per batch"),
                                        DepthBench.WIDTHS.stream().map(String::valueOf))
                                .toArray(String[]::new));
        speeds.forEach((setting, byWidth) ->
                table.row(
                        Stream.concat(
                                        Stream.of(setting),
                                        byWidth.values().stream()
                                                .map(speed ->
                                                        String.format(Locale.ROOT, "%.1f", speed)))
                                .toArray()));
        return table.toString();
    }
}
