package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.chat.CompletionStats;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.model.ModelOption;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.StdinPrompt;
import coop.sahkar.deploy.cli.support.Subcommand;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar complete}. */
@Command(
        name = "complete",
        description = {
            "Complete a text, for pipes and scripts.",
            "",
            "The prompt is TEXT, or stdin if TEXT is missing or '-'. It is sent to the model verbatim, without a chat template. Only the completion is written to stdout.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar complete \"Once upon a time\"",
            "  cat story.txt | sahkar complete --max-tokens 200 >> story.txt",
            "  sahkar complete --json --stop . \"A worker is\" | jq -r .text"
        })
@CommonOptions("--model --temperature --max-tokens --stop --json")
public final class CompleteCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();
    @Mixin private ModelOption model = new ModelOption();
    @Mixin private SamplingOptions sampling = new SamplingOptions();
    @Mixin private FallbackOptions fallback = new FallbackOptions();

    @Option(names = "--stats", description = "Print token counts and timings on stderr.")
    private boolean stats;

    @Option(
            names = "--json",
            description = "Print one JSON object at the end instead of streaming the text.")
    private boolean json;

    @Parameters(paramLabel = "TEXT", arity = "0..*", description = "The text to complete.")
    private List<String> words = List.of();

    @Override
    public Integer call() throws IOException, InterruptedException {
        boolean piped = words.isEmpty() || words.equals(List.of("-"));
        String text = piped ? StdinPrompt.read() : String.join(" ", words);
        FallbackOptions.ClientAndModel target =
                fallback.client(pool, key, model.name(), this::note);
        try (InferenceClient client = target.client()) {
            InferenceRequest request =
                    InferenceRequest.prompt(target.model(), text).with(sampling.options().build());
            Completion completion =
                    json ? client.complete(request) : streamToStdout(client, request);
            if (json) {
                out().println(Json.write(fields(completion)));
            }
            out().flush();
            if (stats) {
                note(
                        CompletionStats.format(
                                completion, new MemberAccess(pool, key.value()).machineNames()));
            }
        }
        return ExitCode.OK;
    }

    private Completion streamToStdout(InferenceClient client, InferenceRequest request) {
        PrintWriter out = out();
        try (TokenStream stream = client.stream(request)) {
            while (stream.hasNext()) {
                out.print(stream.next().text());
                out.flush();
            }
            out.println();
            return stream.completion();
        }
    }

    private static Map<String, Object> fields(Completion completion) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("text", completion.text());
        fields.put("finish_reason", completion.finishReason().name().toLowerCase(Locale.ROOT));
        fields.put("model", completion.answering().modelId());
        fields.put("prompt_tokens", completion.usage().promptTokens());
        fields.put("completion_tokens", completion.usage().completionTokens());
        fields.put("estimated", completion.usage().estimated());
        fields.put(
                "providers",
                completion.parts().stream().map(part -> part.provider()).distinct().toList());
        return fields;
    }
}
