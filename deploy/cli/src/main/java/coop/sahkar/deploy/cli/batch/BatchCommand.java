package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.InferenceHttp;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import tools.jackson.databind.node.ObjectNode;

/** {@code sahkar batch}. */
@Command(
        name = "batch",
        description = {
            "Run a file of requests, on time that nobody else wants.",
            "",
            "FILE has one prompt per line, or OpenAI's batch format, one object per line:",
            "  {\"custom_id\": \"a1\", \"url\": \"/v1/chat/completions\", \"body\": {...}}",
            "",
            "Results go to NAME.results.jsonl, and failed rows to NAME.errors.jsonl, in OpenAI's output format and in any order. The job waits out outages and limits. If it is stopped, the same command resumes it.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar batch reviews.txt --system \"Answer good or bad.\" --max-tokens 3",
            "  sahkar batch requests.jsonl --model sahkar-tiny-q8_0",
            "  sahkar batch passages.txt --api embeddings --output vectors.jsonl"
        })
@CommonOptions("--model --system --max-tokens --temperature --api --output --no-flex")
public final class BatchCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    @Option(
            names = {"-m", "--model"},
            paramLabel = "NAME",
            description = "The model for every row. Default: the row's own, or else the pool's.")
    private String model = "";

    @Option(
            names = {"-s", "--system"},
            paramLabel = "TEXT",
            description = "The system prompt, for every chat that has none.")
    private String system = "";

    @Option(
            names = {"-n", "--max-tokens"},
            paramLabel = "N",
            description = "The most tokens to generate for each row. Default: the row's own.")
    private @Nullable Integer maxTokens;

    @Option(
            names = {"-t", "--temperature"},
            paramLabel = "T",
            description =
                    "The temperature for every row. Default: the row's own, or else the model's.")
    private @Nullable Double temperature;

    @Option(
            names = "--api",
            paramLabel = "NAME",
            description =
                    "What to do with a row that has no url: chat, completions or embeddings. Default: chat.")
    private RowParser.Api api = RowParser.Api.CHAT;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FILE",
            description = "The file for the results.")
    private @Nullable Path output;

    @Option(
            names = "--no-flex",
            description =
                    "Send ordinary requests, which do not wait for idle workers, and count fully against your limits.")
    private boolean noFlex;

    @Option(
            names = "--max-concurrency",
            paramLabel = "N",
            description =
                    "Send at most this many requests at once. Default: as many as fill the pool.")
    private int maxConcurrency = ConcurrencyWindow.MAX_SIZE;

    @Parameters(paramLabel = "FILE", description = "The prompts or requests.")
    private Path input = Path.of("");

    @Override
    public Integer call() throws IOException, InterruptedException {
        Path results = output == null ? ResultFiles.resultsOf(input) : output;
        validate(results);
        RowParser parser = new RowParser(api, system, overrides());
        try (InferenceHttp http = InferenceHttp.connect(pool, key.value());
                ResultFiles files = new ResultFiles(results);
                RowReader all = new RowReader(input, parser);
                RowReader rows = new RowReader(input, parser)) {
            int left = files.resume(all);
            if (files.doneCount() > 0) {
                note("Rows done before: %,d.".formatted(files.doneCount()));
            } else if (left == 0) {
                throw new CommandFailure(ExitCode.USAGE, "%s has no rows.".formatted(input));
            }
            ConcurrencyWindow window = new ConcurrencyWindow(maxConcurrency);
            BatchProgress progress = new BatchProgress(left, Time.system());
            try (progress) {
                new BatchJob(
                                rows,
                                files,
                                new RowSender(http::post, window, !noFlex, Time.system()),
                                window,
                                progress)
                        .run();
            }
            note("Results in %s: %,d.".formatted(results, files.doneCount() + progress.results()));
            if (progress.errors() > 0) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "Failed rows in %s: %,d. Correct them in place; the same command then runs only those."
                                .formatted(ResultFiles.errorsOf(results), progress.errors()));
            }
            return ExitCode.OK;
        }
    }

    private void validate(Path results) {
        require(
                Files.isRegularFile(input) && Files.isReadable(input),
                "%s is not a readable file.".formatted(input));
        Path source = input.toAbsolutePath().normalize();
        require(
                Stream.of(results, ResultFiles.errorsOf(results))
                        .noneMatch(file -> file.toAbsolutePath().normalize().equals(source)),
                "The output would overwrite %s; name another file with --output.".formatted(input));
        require(
                maxConcurrency >= 1 && maxConcurrency <= ConcurrencyWindow.MAX_SIZE,
                "--max-concurrency must be from 1 to %d.".formatted(ConcurrencyWindow.MAX_SIZE));
        require(maxTokens == null || maxTokens >= 1, "--max-tokens must be at least 1.");
        require(system.isEmpty() || api == RowParser.Api.CHAT, "--system needs --api chat.");
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new CommandFailure(ExitCode.USAGE, message);
        }
    }

    private ObjectNode overrides() {
        ObjectNode fields = MAPPER.createObjectNode();
        if (!model.isBlank()) {
            fields.put("model", model.strip());
        }
        if (maxTokens != null) {
            fields.put("max_tokens", maxTokens);
        }
        if (temperature != null) {
            fields.put("temperature", temperature);
        }
        return fields;
    }
}
