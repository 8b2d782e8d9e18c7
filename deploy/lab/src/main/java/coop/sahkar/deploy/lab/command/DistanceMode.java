package coop.sahkar.deploy.lab.command;

import static coop.sahkar.deploy.lab.command.BenchOptions.require;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.model.ModelFile;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.distance.DistanceRow;
import coop.sahkar.deploy.lab.distance.EmulatedBench;
import coop.sahkar.deploy.lab.distance.EmulatedRing;
import coop.sahkar.deploy.lab.distance.Recorder;
import coop.sahkar.deploy.lab.distance.TextKind;
import coop.sahkar.deploy.lab.distance.WallClockBench;
import coop.sahkar.deploy.server.demo.DemoDraftModel;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoFolder;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.server.network.LinkConditions;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.deploy.server.network.PacketShaper;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** {@code sahkar bench --distance}. */
final class DistanceMode implements BenchMode {
    private static final String BUNDLED_DRAFT = "models/sahkar-tiny/sahkar-tiny-draft-F16.gguf";
    private static final int EMULATED_TOKENS = 160;
    private static final int WALL_CLOCK_TOKENS = 64;
    private static final int LONG_PROMPT_TOKENS = 2_000;
    private static final int MAX_TOKENS = 2_048;
    private static final int MAX_CLIENTS = 16;
    private static final int MAX_LOSS_PERCENT = 20;
    private static final double MIN_UPLINK_MEGABITS = 0.5;

    @Option(
            names = "--draft-model",
            paramLabel = "FILE.gguf",
            description = "With --model and --distance: a small draft model, of any family.")
    private @Nullable Path draftModelFile;

    @Option(
            names = "--distance",
            description =
                    "Benchmark speed between homes instead: prose, code and edits at temperature 0 and 0.7, with and without drafts. Takes --model, --draft-model, --stages and --delay; --rounds is the number of prompts of each kind. With --llama-server and --rpc-server, llama.cpp's RPC runs beside it.")
    private boolean enabled;

    @Option(
            names = "--texts",
            paramLabel = "KIND",
            split = ",",
            defaultValue = "prose,code,edits",
            description =
                    "With --distance: any of prose, code, edits, reasoning, tool_calls and hindi. Default: the first three.")
    private List<TextKind> kinds = List.of();

    @Option(
            names = "--uplink",
            paramLabel = "MBIT",
            description =
                    "With --distance or --emulated-gpu: each worker's upload rate, in Mbit/s. Real workers need root for it. Default: no limit.")
    private double uplink;

    @Option(
            names = "--loss",
            paramLabel = "PERCENT",
            description =
                    "With --distance: the share of packets lost between workers. Needs root. Default: 0.")
    private double loss;

    @Option(
            names = "--emulated-gpu",
            description =
                    "With --distance: record both models once, and replay them through the real engines on a virtual clock, with the batch times of a GPU. With --machines: each machine is such a GPU, and no model is needed.")
    private boolean emulated;

    @Option(
            names = "--emulated-costs",
            paramLabel = "MILLIS",
            split = ",",
            defaultValue = "17.5,0.15,5",
            description =
                    "With --emulated-gpu: the time of a stage's batch, of each row, and of one level of the draft model. Default: 17.5,0.15,5.")
    private List<Double> costs = List.of();

    @Option(
            names = "--clients",
            paramLabel = "N",
            defaultValue = "1",
            description = "With --emulated-gpu: generations at once. Default: 1.")
    private int clients = 1;

    @Option(
            names = "--recording",
            paramLabel = "FILE",
            description =
                    "With --emulated-gpu: keep the model's completions in this file, and reuse them.")
    private @Nullable Path recording;

    /**
     * The results. The component names are JSON keys.
     *
     * @param firstToken null unless the GPUs are emulated
     * @param mtp null unless the GPUs are emulated
     */
    record Report(
            boolean emulated,
            int stages,
            LinkConditions link,
            int clients,
            List<DistanceRow> rows,
            EmulatedBench.@Nullable FirstToken firstToken,
            EmulatedBench.@Nullable Mtp mtp) {
        String text() {
            String title =
                    String.format(
                            Locale.ROOT,
                            "%s, %d stages, %d ms one way, %s, %s %% loss%s%n%n",
                            emulated ? "EMULATED GPUs" : "Wall clock",
                            stages,
                            link.delayMillis(),
                            link.uplinkMegabits() == 0
                                    ? "no uplink limit"
                                    : link.uplinkMegabits() + " Mbit/s",
                            link.lossPercent(),
                            clients == 1 ? "" : ", slowest of " + clients + " clients");
            return title
                    + DistanceRow.table(rows)
                    + (firstToken == null
                            ? ""
                            : String.format(
                                    Locale.ROOT,
                                    "First token of %,d: %.0f ms, %.2f of the %.0f ms with F16 rows.%n",
                                    firstToken.promptTokens(),
                                    firstToken.millis(),
                                    firstToken.millis() / firstToken.f16Millis(),
                                    firstToken.f16Millis()))
                    + mtpText();
        }

        private String mtpText() {
            return mtp == null
                    ? ""
                    : String.format(
                            Locale.ROOT,
                            "Multi-token prediction, ASSUMING that %.0f %% of drafts are right: %.1f tokens/s, %.2f times a plain ring.%n",
                            100 * mtp.acceptance(),
                            mtp.drafted(),
                            mtp.drafted() / mtp.plain());
        }
    }

    @Override
    public boolean selected() {
        return enabled;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Report report = measure(options, output::step);
        output.print(report, report.text());
        return ExitCode.OK;
    }

    boolean emulated() {
        return emulated;
    }

    EmulatedRing.Setup emulatedRing(int stages, int width, int delayMillis, int slowStage) {
        return new EmulatedRing.Setup(
                stages,
                width,
                new LinkConditions(delayMillis, uplink, 0),
                new EmulatedRing.Costs(costs.get(0), costs.get(1), costs.get(2)),
                slowStage);
    }

    /** The bundled model comes with its own draft model. */
    private Path draftModel(boolean bundled) {
        if (bundled) {
            return SahkarHome.folder().resolve(BUNDLED_DRAFT);
        }
        if (draftModelFile == null) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--distance with --model requires --draft-model.");
        }
        return draftModelFile;
    }

    private boolean shapesPackets() {
        return uplink > 0 || loss > 0;
    }

    /** Rejects invalid option combinations before anything is started. */
    void validate(BenchOptions options, boolean machines) {
        require(
                draftModelFile == null || (enabled && options.model() != null),
                "--draft-model requires --model and --distance.");
        ModelFile.requireReadable(draftModelFile);
        require(
                enabled || (machines && emulated) || (uplink == 0 && loss == 0 && !emulated),
                "--uplink, --loss and --emulated-gpu require --distance, or --machines with --emulated-gpu.");
        require(
                emulated || (clients == 1 && recording == null),
                "--clients and --recording require --emulated-gpu.");
        require(
                uplink == 0 || uplink >= MIN_UPLINK_MEGABITS,
                "--uplink takes Mbit/s, " + MIN_UPLINK_MEGABITS + " or more.");
        require(
                loss >= 0 && loss <= MAX_LOSS_PERCENT,
                "--loss takes a percentage from 0 to " + MAX_LOSS_PERCENT + ".");
        require(
                clients >= 1 && clients <= MAX_CLIENTS,
                "--clients takes a number from 1 to " + MAX_CLIENTS + ".");
        require(
                !emulated
                        || (costs.size() == 3
                                && costs.stream().allMatch(millis -> millis > 0 && millis < 1_000)),
                "--emulated-costs takes three times below 1000 ms, such as 17.5,0.15,5.");
        require(
                !emulated || loss == 0,
                "--emulated-gpu does not emulate TCP; measure --loss without it.");
        require(
                !enabled || (options.stages() >= 2 && options.tokens(MAX_TOKENS) <= MAX_TOKENS),
                "--distance takes 2 or more --stages, and up to " + MAX_TOKENS + " --tokens.");
        require(
                !enabled || !options.peers().enabled() || !(emulated || shapesPackets()),
                "llama.cpp's RPC is measured only with --delay: without --uplink, --loss and --emulated-gpu.");
    }

    private Report measure(BenchOptions options, Consumer<String> steps)
            throws IOException, InterruptedException {
        Path draftModel = draftModel(options.model() == null);
        LinkConditions link = new LinkConditions(options.delayMillis(), uplink, loss);
        try (ResourceScope lifetime = new ResourceScope()) {
            return emulated
                    ? emulate(options, draftModel, link, lifetime, steps)
                    : new Report(
                            false,
                            options.stages(),
                            link,
                            1,
                            runWorkers(options, draftModel, link, lifetime, steps),
                            null,
                            null);
        } catch (DemoException | BenchException | InferenceException | StageException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private Report emulate(
            BenchOptions options,
            Path draftModel,
            LinkConditions link,
            ResourceScope lifetime,
            Consumer<String> steps)
            throws IOException, StageException {
        DemoFolder folder =
                lifetime.add(DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir"))));
        Recorder.Recording texts =
                new Recorder(options.library(folder.path()), steps)
                        .record(
                                options.trainedModel(),
                                draftModel,
                                kinds.stream().distinct().toList(),
                                options.tokens(EMULATED_TOKENS),
                                recording);
        steps.accept("replaying");
        int stages = options.stages();
        EmulatedBench bench =
                new EmulatedBench(emulatedRing(stages, texts.width(), options.delayMillis(), -1));
        return new Report(
                true,
                stages,
                link,
                clients,
                bench.run(texts.texts(), clients),
                bench.firstToken(LONG_PROMPT_TOKENS),
                bench.mtp());
    }

    private List<DistanceRow> runWorkers(
            BenchOptions options,
            Path draftModel,
            LinkConditions link,
            ResourceScope lifetime,
            Consumer<String> steps)
            throws IOException, InterruptedException {
        NamespaceNetwork network = shapesPackets() ? lifetime.add(createNetwork()) : null;
        PacketShaper shaper = network == null ? null : network.shapeTraffic();
        DemoPool pool = lifetime.add(DemoPool.start(Policy.DEFAULT, network, Time.system()));
        DemoPool.WorkerConfig workers = options.workers();
        pool.serve(
                SahkarHome.launcher(),
                options.trainedModel(),
                new DemoPool.WorkerConfig(
                        workers.workers(), workers.threads(), 0, shaper == null, workers.llama()),
                workers.workers(),
                steps);
        pool.freezePlacement();
        steps.accept("loading the draft model");
        lifetime.add(DemoDraftModel.publish(pool, draftModel));
        InferenceClient rpc =
                options.peers()
                        .startDelayedRpc(
                                lifetime,
                                options.trainedModel(),
                                workers,
                                link.delayMillis(),
                                steps);
        if (shaper == null) {
            pool.setDelay(link.delayMillis());
        } else {
            shaper.setConditions(link);
        }
        WallClockBench bench =
                lifetime.add(
                        new WallClockBench(
                                pool,
                                shaper == null ? pool::delayedBytes : shaper::bytes,
                                options.tokens(WALL_CLOCK_TOKENS)));
        steps.accept("warming up");
        bench.warmUp();
        return bench.run(kinds, options.rounds(), link.delayMillis() > 0 && loss == 0, rpc, steps);
    }

    private static NamespaceNetwork createNetwork() throws IOException {
        NamespaceNetwork.unavailableReason()
                .ifPresent(reason -> {
                    throw new CommandFailure(
                            ExitCode.FAILED,
                            "--uplink and --loss need root, iproute2 and iptables (%s). Use sudo, or add --emulated-gpu."
                                    .formatted(reason));
                });
        return NamespaceNetwork.create();
    }
}
