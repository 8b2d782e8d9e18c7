package coop.sahkar.deploy.lab.command;

import static coop.sahkar.deploy.lab.command.BenchOptions.require;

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

/** {@code sahkar bench --depth}. */
final class DepthMode implements BenchMode {
    private static final int MAX_DEPTH = 131_072;

    @Option(
            names = "--depth",
            paramLabel = "TOKENS",
            description =
                    "Measure the CPU after this many tokens of context instead: each batch width, with an F16 and an 8-bit KV cache, and without flash attention.")
    private @Nullable Integer depth;

    @Override
    public boolean selected() {
        return depth != null;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output) throws IOException {
        Map<String, Map<Integer, Double>> speeds = measure(options, output::step);
        output.print(speeds, table(speeds));
        return ExitCode.OK;
    }

    void validate() {
        require(
                depth == null || (depth >= 1 && depth <= MAX_DEPTH),
                "--depth takes a number from 1 to " + MAX_DEPTH + ".");
    }

    /** Returns the tokens per second by setting and by batch width. */
    private Map<String, Map<Integer, Double>> measure(BenchOptions options, Consumer<String> steps)
            throws IOException {
        Path model = options.trainedModel();
        int tokens = Objects.requireNonNull(depth);

        try (DemoFolder folder = DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir")))) {
            LlamaLibrary library = options.library(folder.path());
            Map<String, KvType> caches = new LinkedHashMap<>();
            if (library.hasFlashAttention()) {
                caches.put("F16 cache", KvType.F16);
                if (BenchOptions.sizes(model).footprint().profile().quantizableKv()) {
                    caches.put("8-bit cache", KvType.Q8_0);
                }
            }
            caches.put("F16, no flash attention", KvType.F16_NO_FLASH);
            DepthBench bench =
                    new DepthBench(library, model, options.threads(), tokens, options.rounds());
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

    private static String table(Map<String, Map<Integer, Double>> speeds) {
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
