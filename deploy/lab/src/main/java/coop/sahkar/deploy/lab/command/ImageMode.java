package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.EmbeddingBench.Server;
import coop.sahkar.deploy.lab.speed.ImageBench;
import coop.sahkar.deploy.lab.speed.LlamaServer;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.model.store.publish.ModelWithProjector;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** {@code sahkar bench --mmproj}. */
final class ImageMode implements BenchMode {
    /** llama-server's context, which holds any one image. */
    private static final int KV_CELLS = 4096;

    @Option(
            names = "--mmproj",
            paramLabel = "FILE.gguf",
            description =
                    "With --model and --llama-server: compare the time to the first token for an image with llama-server's, using this projector. The workers need the llama.cpp of 'sahkar llama'.")
    private @Nullable Path projector;

    @Override
    public boolean selected() {
        return projector != null;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        ImageBench.Result result = measure(options, output::step);
        output.print(result, table(result));
        return ExitCode.OK;
    }

    private ImageBench.Result measure(BenchOptions options, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path model = options.model();
        Path llamaServer = options.peers().llamaServer();
        DemoPool.WorkerConfig workers = options.workers();
        if (model == null || projector == null || llamaServer == null) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--mmproj requires --model and --llama-server.");
        }
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelWithProjector both =
                    ModelWithProjector.of(LocalModel.open(model), LocalModel.open(projector));
            DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT));
            pool.serve(SahkarHome.launcher(), both, workers, workers.workers(), steps);
            pool.awaitStablePlacement();
            List<String> arguments = List.of("--mmproj", projector.toString());
            LlamaServer.Setup setup =
                    new LlamaServer.Setup(llamaServer, workers.threads(), 1, KV_CELLS, arguments);
            LlamaServer peer = lifetime.add(LlamaServer.start(setup, model));
            String key = HostKey.read(pool.folder().resolve("coordinator")).orElse("");
            return ImageBench.run(
                    new Server("http://" + pool.address(), key, pool.modelId()),
                    new Server(peer.url(), "", LlamaServerOptions.ANY_MODEL),
                    options.rounds(),
                    steps);
        } catch (DemoException | BenchException | StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static String table(ImageBench.Result result) {
        Table table = new Table("seconds to the first token", "pool", "llama-server", "ratio");
        table.row(
                "an image and a question, %d tokens".formatted(result.promptTokens()),
                String.format(Locale.ROOT, "%.2f", result.poolSeconds()),
                String.format(Locale.ROOT, "%.2f", result.llamaServerSeconds()),
                String.format(Locale.ROOT, "%.2f", result.ratio()));
        return table.toString();
    }
}
