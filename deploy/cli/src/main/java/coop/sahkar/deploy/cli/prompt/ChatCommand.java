package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.chat.ChatLoop;
import coop.sahkar.deploy.chat.CompletionStats;
import coop.sahkar.deploy.chat.Conversation;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.member.MemberNotices;
import coop.sahkar.deploy.cli.member.PoolWarnings;
import coop.sahkar.deploy.cli.model.ModelOption;
import coop.sahkar.deploy.cli.support.StdinPrompt;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.StandardStreams;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar chat}. */
@Command(
        name = "chat",
        description = {
            "Chat with a model in the pool.",
            "",
            "Without a PROMPT, opens an interactive chat; with one, prints the reply on stdout, any reasoning on stderr, and exits. The prompt is read from stdin if input is piped and no PROMPT is given, or if PROMPT is '-'.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar chat",
            "  sahkar chat \"What is a worker?\"",
            "  echo \"What is a worker?\" | sahkar chat > answer.txt",
            "  sahkar chat --image photo.jpg \"What is in this picture?\"",
            "  sahkar chat --reasoning-budget 2k",
            "  sahkar chat --model hf.co/USER/REPO:Q4_K_M",
            "  sahkar chat --fallback groq --allow-training \"What is a worker?\"",
            "  sahkar chat --model sahkar-tiny-q8_0 --temperature 0.8 --seed 7 \"Tell me a story.\"",
            "",
            "In a chat: /help lists the commands, a trailing \\ continues the input on the next line,",
            "Ctrl-C stops a reply, and Ctrl-D exits (as does Ctrl-C twice at the prompt)."
        })
@CommonOptions("--model --system --image --temperature --max-tokens --reasoning --served-by")
public final class ChatCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();
    @Mixin private ModelOption model = new ModelOption();
    @Mixin private SamplingOptions sampling = new SamplingOptions();
    @Mixin private FallbackOptions fallback = new FallbackOptions();

    @Option(
            names = {"-s", "--system"},
            paramLabel = "TEXT",
            defaultValue = "",
            description = "The system prompt.")
    private String system = "";

    @Option(
            names = "--image",
            paramLabel = "FILE",
            description = "Attach a PNG, JPEG, WebP or GIF file to the first message; repeatable.")
    private List<Path> images = List.of();

    @Option(
            names = "--reasoning",
            paramLabel = "SETTING",
            description =
                    "Turn the model's reasoning on or off, or give an effort such as low or high. Default: the model's.")
    private String reasoning = "";

    @Option(
            names = "--reasoning-budget",
            paramLabel = "TOKENS",
            description =
                    "End the model's reasoning after this many tokens, such as 0, 500 or 2k, or 'unlimited'. Default: the model's, if it has one.")
    private String reasoningBudget = "";

    @Option(names = "--stats", description = "Print token counts and timings on stderr.")
    private boolean stats;

    @Parameters(paramLabel = "PROMPT", arity = "0..*", description = "The message to send.")
    private List<String> prompt = List.of();

    @Override
    public Integer call() throws IOException, InterruptedException {
        FallbackOptions.ClientAndModel target =
                fallback.client(pool, key, model.name(), this::note);
        try (InferenceClient client = target.client()) {
            Conversation conversation =
                    new Conversation(client, target.model(), system, sampling.options());
            try {
                conversation.setReasoning(reasoning);
                conversation.setReasoningBudget(reasoningBudget);
                images.forEach(conversation::attach);
            } catch (IllegalArgumentException unsuitable) {
                throw new CommandFailure(ExitCode.USAGE, String.valueOf(unsuitable.getMessage()));
            }
            boolean interactive = prompt.isEmpty() && StandardStreams.isStdinTerminal();
            if (interactive || (StandardStreams.isStderrTerminal() && !fallback.hasProviders())) {
                PoolWarnings.beforeChat(pool, key.value(), sampling.servedBy()).forEach(this::note);
            }
            if (interactive) {
                MemberNotices.fetch(pool, key.value()).forEach(this::note);
                return runInteractive(conversation);
            }
            boolean piped = prompt.isEmpty() || prompt.equals(List.of("-"));
            return printCompletion(
                    conversation, piped ? StdinPrompt.read().strip() : String.join(" ", prompt));
        }
    }

    private int runInteractive(Conversation conversation) throws IOException {
        ChatLoop loop =
                new ChatLoop(conversation, HistoryFile.prepare(System.getenv()), this::formatStats);
        return switch (loop.run()) {
            case DONE -> ExitCode.OK;
            case INTERRUPTED -> ExitCode.INTERRUPTED;
        };
    }

    private int printCompletion(Conversation conversation, String message) {
        Completion completion = conversation.askAndPrint(message, out(), err());
        if (stats) {
            note(formatStats(completion));
        }
        return ExitCode.OK;
    }

    private String formatStats(Completion completion) {
        return CompletionStats.format(
                completion, new MemberAccess(pool, key.value()).machineNames());
    }
}
