package coop.sahkar.deploy.lab.command;

import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar bench}. */
@Command(
        name = "bench",
        description = {
            "Benchmark a route of workers against a single process.",
            "",
            "Runs worker processes on this machine, and the same llama.cpp with the whole model in one process. The two alternate, five completions each per round. Reports the medians, the median ratio of the pairs, and the interquartile range of the ratios.",
            "",
            "Without --model, the models have random weights: their output is meaningless, but their speed is representative.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar bench",
            "  sahkar bench --machines --stages 2 --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --machines --emulated-gpu --stages 4 --delay 15 --uplink 20",
            "  sahkar bench --shape 160M --shape 1.1B --json bench.json",
            "  sahkar bench --model other.gguf",
            "  sahkar bench --stages 2 --threads 2 --sessions 8",
            "  sahkar bench --llama /opt/llama.cpp/build/bin",
            "  sahkar bench --delay 25",
            "  sahkar bench --distance --delay 60 --model large.gguf --draft-model small.gguf",
            "  sahkar bench --distance --delay 60 --uplink 25 --stages 2 --emulated-gpu",
            "  sahkar bench --crowd --donors 1000",
            "  sahkar bench --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --shared-load --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --embeddings --model encoder.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --mmproj mmproj.gguf --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --cold-start --model other.gguf --llama-server /opt/llama.cpp/bin/llama-server",
            "  sahkar bench --depth 8000 --model other.gguf",
            "  sahkar bench --expert-layouts --model moe.gguf --llama /opt/llama.cpp/bin",
            "",
            "Keep the machine otherwise idle, with one core per worker thread."
        })
@CommonOptions("--model --stages --prompt --tokens --sessions --json")
final class BenchCommand extends Subcommand {
    @Option(
            names = "--json",
            paramLabel = "FILE",
            description =
                    "Also write the results to this file as JSON; - prints JSON instead of the table.")
    private @Nullable String json;

    @Mixin private BenchOptions options = new BenchOptions();
    @Mixin private DistanceMode distance = new DistanceMode();
    @Mixin private MachinesMode machines = new MachinesMode(distance);
    @Mixin private CrowdMode crowd = new CrowdMode();
    @Mixin private EmbeddingMode embeddings = new EmbeddingMode();
    @Mixin private ImageMode images = new ImageMode();
    @Mixin private ColdStartMode coldStart = new ColdStartMode();
    @Mixin private DepthMode depth = new DepthMode();
    @Mixin private ExpertMode experts = new ExpertMode();
    @Mixin private SharedLoadMode sharedLoad = new SharedLoadMode();

    /** All benchmarks. The first one that is selected runs, and the last one always is. */
    private List<BenchMode> modes() {
        return List.of(
                machines,
                crowd,
                embeddings,
                images,
                coldStart,
                depth,
                experts,
                distance,
                sharedLoad,
                new ServerComparisonMode(options.peers()),
                new ChainMode());
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        validate();
        BenchMode mode = modes().stream().filter(BenchMode::selected).findFirst().orElseThrow();
        return mode.run(options, new BenchOutput(this, json));
    }

    /** Checks every mode, since one mode's option may be an error in another. */
    private void validate() {
        options.peers().validate();
        depth.validate();
        distance.validate(options, machines.selected());
        machines.validate(options.stages());
        options.validate();
    }
}
