package coop.sahkar.deploy.cli;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.chat.ChatLoop;
import coop.sahkar.deploy.chat.CompletionStats;
import coop.sahkar.deploy.chat.Conversation;
import coop.sahkar.deploy.demo.ChaosRunner;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.store.ModelOrigin;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar demo}. */
@Command(
        name = "demo",
        description = {
            "Show the whole thing at work on this machine.",
            "",
            "It starts a coordinator, three worker processes, and a small model of which each worker holds a third.",
            "",
            "With a PROMPT it prints the answer and exits. Without, it shows the chain, the addresses and a curl line, opens a conversation, and stays until Ctrl-C. Nothing is left behind.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar demo \"What is a worker?\"",
            "  sahkar demo",
            "  sahkar demo --chaos \"What is a worker?\"",
            "  sahkar demo --chaos --kills 20 --model other.gguf",
            "  sahkar demo --workers 2 --model other.gguf \"Once upon a time\""
        })
final class DemoCommand extends Subcommand {
    private static final int WORKERS = 3;
    private static final int CHAOS_WORKERS = 5;
    private static final int CHAOS_STAGES = 3;
    private static final int CHAOS_ROUNDS = 3;

    /** Of each KV cache: two sessions of a question and its answer, whose bytes are reserved. */
    private static final int CHAOS_POSITIONS = 4096;

    private static final int MOST_WORKERS = 64;
    private static final String BUNDLED = "models/sahkar-tiny/sahkar-tiny-Q8_0.gguf";

    @Option(
            names = "--workers",
            paramLabel = "N",
            description =
                    "How many workers; each holds a part of the model. Default: 3, or 5 with --chaos.")
    private @Nullable Integer workers;

    @Option(
            names = "--chaos",
            description = {
                "Kill a worker in the middle of every answer, and watch the text go on.",
                "The first worker of the chain, one between and the last are killed in turn, and started again. A stage that is computed again rounds otherwise, so where two tokens are nearly even an answer may go on in other words: then it is said where, and how even they were. At the end stand the pauses. The exit code is 0 if every answer was whole and one that the model might have given without a kill."
            })
    private boolean chaos;

    @Option(
            names = "--kills",
            paramLabel = "N",
            description =
                    "With --chaos: how many workers are killed. Default: 3 with a PROMPT, without one as many as until Ctrl-C.")
    private @Nullable Integer kills;

    @Option(
            names = "--tokens",
            paramLabel = "N",
            description =
                    "With --chaos: most tokens of an answer. Default: what the model says in 15 seconds, 48 to 300.")
    private @Nullable Integer tokens;

    @Option(
            names = "--model",
            paramLabel = "MODEL",
            description =
                    "Another model than the bundled Sahkar Tiny: a GGUF file, or one of a hub as 'sahkar publish' takes it, such as hf.co/USER/REPO:Q4_K_M. Each worker gets memory for two parts of it.")
    private @Nullable String model;

    @Parameters(paramLabel = "PROMPT", arity = "0..*", description = "What to ask.")
    private List<String> prompt = List.of();

    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Override
    public Integer call() throws IOException, InterruptedException {
        int usual = chaos ? CHAOS_WORKERS : WORKERS;
        int crew = workers == null ? usual : workers;
        if (crew < 1 || crew > MOST_WORKERS) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--workers takes a number from 1 to %d.".formatted(MOST_WORKERS));
        }
        if ((kills != null && kills < 1) || (tokens != null && tokens < 4)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--kills takes 1 or more, --tokens 4 or more.");
        }
        if (!chaos && (kills != null || tokens != null)) {
            throw new CommandFailure(ExitCode.USAGE, "--kills and --tokens go with --chaos.");
        }
        Time time = timeouts.time();
        String chosen = model == null ? SahkarHome.folder().resolve(BUNDLED).toString() : model;
        long begun = System.nanoTime();
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin = open(chosen, lifetime);
            Path launcher = SahkarHome.launcher();
            step("starting a coordinator");
            DemoPool pool = lifetime.add(DemoPool.start(policy(), null, time));
            int stages = chaos ? Math.min(CHAOS_STAGES, crew) : crew;
            reportLibrary(
                    pool.startWorkers(
                            launcher,
                            origin,
                            new DemoPool.WorkerConfig(crew, 1),
                            stages,
                            this::step));
            pool.publish(origin, stages, this::step);
            if (!chaos && !prompt.isEmpty()) {
                pool.freezePlacement();
            }
            note(
                    "demo: ready after %.1f s at %s"
                            .formatted((System.nanoTime() - begun) / 1e9, pool.url()));
            InferenceClient client = lifetime.add(pool.client());
            if (chaos) {
                return strike(pool, client, lifetime);
            }
            GenerationOptions greedy = GenerationOptions.builder().temperature(0).build();
            Conversation conversation = new Conversation(client, pool.modelId(), "", greedy);
            return prompt.isEmpty()
                    ? stay(pool, conversation, lifetime)
                    : answer(conversation, String.join(" ", prompt));
        } catch (DemoException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private void reportLibrary(String library) {
        note("demo: workers use " + library);
        if (LlamaRelease.named(library) == LlamaRelease.B4916) {
            LlamaLibrary.fallbackWarning(SahkarHome.folder())
                    .ifPresent(warning -> note("demo: " + warning));
        }
    }

    private ModelOrigin open(String named, ResourceScope lifetime) throws InterruptedException {
        return lifetime.add(
                ModelLocator.open(named, System.getenv(), line -> note("demo: " + line)));
    }

    /** Answers that outlive workers are short, so a second copy of each part needs little room. */
    private Policy policy() {
        return chaos ? Policy.DEFAULT.withKvPositions(CHAOS_POSITIONS) : Policy.DEFAULT;
    }

    private int strike(DemoPool pool, InferenceClient client, ResourceScope lifetime)
            throws InterruptedException {
        ChaosRunner struck =
                lifetime.add(new ChaosRunner(pool, client, tokens == null ? 0 : tokens));
        ChaosDemo show = lifetime.add(new ChaosDemo(struck, out(), this::note));
        String question = String.join(" ", prompt);
        int usual = question.isEmpty() ? Integer.MAX_VALUE : CHAOS_ROUNDS;
        if (question.isEmpty() && kills == null) {
            note("Ctrl-C ends it.");
        }
        return show.run(question, kills == null ? usual : kills);
    }

    private void step(String what) {
        note("demo: " + what + " ...");
    }

    private int answer(Conversation conversation, String question) {
        PrintWriter out = out();
        conversation.ask(
                question,
                text -> {
                    out.print(text);
                    out.flush();
                });
        out.println();
        out.flush();
        conversation.last().map(CompletionStats::of).ifPresent(this::note);
        return ExitCode.OK;
    }

    private int stay(DemoPool pool, Conversation conversation, ResourceScope lifetime)
            throws IOException, InterruptedException {
        note("");
        note(pool.picture());
        note("");
        note(
                "Try it from another terminal, or point any OpenAI client at %s/v1:"
                        .formatted(pool.url()));
        note(
                """
                  curl -N %s/v1/chat/completions -H 'content-type: application/json' \\
                    -d '{"model":"%s","stream":true,"temperature":0,"messages":[{"role":"user","content":"What is a worker?"}]}'
                  sahkar status --coordinator %s
                """
                        .formatted(pool.url(), name(pool.modelId()), pool.address()));
        if (!StandardStreams.inputIsTerminal()) {
            note("Running until Ctrl-C.");
            lifetime.await();
            return ExitCode.OK;
        }
        ChatLoop loop = new ChatLoop(conversation, HistoryFile.ready(System.getenv()));
        return switch (loop.run()) {
            case DONE -> ExitCode.OK;
            case INTERRUPTED -> ExitCode.INTERRUPTED;
        };
    }

    private static String name(String modelId) {
        return modelId.substring(0, Math.max(0, modelId.indexOf('@')));
    }
}
