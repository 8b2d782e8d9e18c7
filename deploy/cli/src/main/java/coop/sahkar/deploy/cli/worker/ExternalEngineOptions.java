package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.proto.TextFile;
import coop.sahkar.worker.external.EngineOptions;
import coop.sahkar.worker.external.api.EngineAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.Spec;

/** The options that lend an external engine. The others are forgotten when its URL changes. */
public final class ExternalEngineOptions {
    /** The value of {@code --engine} that lends memory instead. */
    static final String OFF = "off";

    private static final String ENGINE = "--engine";
    private static final String MODEL = "--engine-model";
    private static final String SLOTS = "--engine-slots";
    private static final String KEY = "--engine-key";
    private static final String KEY_FILE = "--engine-key-file";
    private static final List<String> ALL = List.of(ENGINE, MODEL, SLOTS, KEY, KEY_FILE);
    private static final int MAX_SLOTS = 1_024;
    private static final long MAX_KEY_BYTES = 8_192;

    @Spec(Spec.Target.MIXEE)
    private CommandSpec spec = CommandSpec.create();

    @Option(
            names = ENGINE,
            paramLabel = "URL",
            description =
                    "Lend the Ollama, llama-server or vLLM that runs at this address, such as http://localhost:11434, instead of memory and GPUs. Only members can. 'off' returns to serving layers.")
    private @Nullable String url;

    @Remembered(dependsOn = ENGINE)
    @Option(
            names = MODEL,
            paramLabel = "ENGINE_NAME=POOL_NAME",
            split = ",",
            description =
                    "Serve one of the engine's models as this model of the pool. Default: models are matched by their files and names.")
    private Map<String, String> models = new LinkedHashMap<>();

    @Remembered(dependsOn = ENGINE)
    @Option(
            names = SLOTS,
            paramLabel = "N",
            description =
                    "How many requests the pool may send to the engine at once. Default: the engine's own number.")
    private @Nullable Integer slots;

    @Remembered(dependsOn = ENGINE, replaces = KEY)
    @Option(
            names = KEY_FILE,
            paramLabel = "FILE",
            description =
                    "Read the engine's API key from this file. SAHKAR_ENGINE_KEY may hold the key itself. The key is sent only to the engine, and is forgotten when --engine changes.")
    private @Nullable Path keyFile;

    @Remembered(dependsOn = ENGINE, replaces = KEY_FILE, secret = true)
    @Option(
            names = KEY,
            hidden = true,
            description = "The engine's API key, from the environment or the settings file only.")
    private @Nullable String key;

    /** True if the donor has named an engine, or has declined to lend one. */
    boolean isDecided() {
        return url != null;
    }

    /** Uses and remembers a URL, or {@link #OFF}, as if it had been typed. */
    void choose(String value, SavedOptions saved) {
        url = value;
        saved.set(ENGINE, value);
        save(saved);
    }

    /** Saves these options for a worker that another process starts, without this environment. */
    public void save(SavedOptions saved) {
        saved.save(ALL);
    }

    /**
     * Returns the engine to lend; empty to serve layers.
     *
     * @throws CommandFailure with a message that does not reveal the key
     */
    public Optional<EngineOptions> resolve() {
        ParseResult typed = spec.commandLine().getParseResult();
        if (typed.hasMatchedOption(KEY)) {
            throw usage(
                    "Other users can see a key on the command line. Set SAHKAR_ENGINE_KEY, or use --engine-key-file FILE.");
        }
        if (url == null || url.strip().equalsIgnoreCase(OFF)) {
            for (String name : List.of(MODEL, SLOTS, KEY_FILE)) {
                if (typed.hasMatchedOption(name)) {
                    throw usage(name + " needs an engine: add --engine URL.");
                }
            }
            return Optional.empty();
        }
        if (slots != null && (slots < 1 || slots > MAX_SLOTS)) {
            throw usage("--engine-slots takes a number from 1 to %d.".formatted(MAX_SLOTS));
        }
        if (models.containsKey("") || models.containsValue("")) {
            throw usage("--engine-model takes two names, such as qwen3:8b=qwen3-8b-q8_0.");
        }
        try {
            return Optional.of(
                    new EngineOptions(
                            EngineAddress.parse(url, readKey()),
                            Map.copyOf(models),
                            slots == null ? 0 : slots));
        } catch (IllegalArgumentException e) {
            throw usage("--engine: " + e.getMessage());
        }
    }

    private String readKey() {
        if (keyFile == null) {
            return key == null ? "" : key;
        }
        try {
            if (Files.size(keyFile) > MAX_KEY_BYTES) {
                throw new IOException("it is too long for a key");
            }
            return TextFile.read(keyFile);
        } catch (IOException e) {
            // The path may be the key itself, given by mistake.
            throw usage(
                    "The file of --engine-key-file cannot be read (%s); name another, or add --unset engine-key-file."
                            .formatted(
                                    Files.exists(keyFile)
                                            ? FileErrors.reason(e)
                                            : "it does not exist"));
        }
    }

    private static CommandFailure usage(String message) {
        return new CommandFailure(ExitCode.USAGE, message);
    }
}
