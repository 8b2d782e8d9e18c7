package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.store.ChatTemplateOverride;
import coop.sahkar.worker.store.ModelOrigin;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar publish}. */
@Command(
        name = "publish",
        description = {
            "Bring a model into the pool: a GGUF file, or one of a model hub by its name.",
            "",
            "It reads the model once, tells a coordinator what it consists of, and waits until workers hold every block. Workers fetch only the blocks they serve: of a file from here, of a hub's model from the hub, so that no machine need have room for all of it.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar publish models/sahkar-tiny/sahkar-tiny-Q8_0.gguf",
            "  sahkar publish hf.co/USER/REPO:Q4_K_M",
            "  sahkar publish model-00001-of-00003.gguf --min-stages 3",
            "  sahkar publish base.gguf --chat-template chatml",
            "  sahkar publish model.gguf --url https://models.example/model.gguf",
            "",
            "HF_TOKEN names the token of an account at the hub, for models that ask for one; HF_ENDPOINT a mirror.",
            "What comes next: 'sahkar models' shows it, 'sahkar chat' speaks with it.",
            "Publishing the same file again brings its sources up to date; --chat-template, --url and --min-stages stay as they were unless given."
        })
final class PublishCommand extends Subcommand {
    @Mixin private PoolOptions pool = new PoolOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private ExposeOption expose = new ExposeOption();

    @Parameters(
            paramLabel = "MODEL",
            description = {
                "A GGUF file, or a folder with one; of a model in several files (NAME-00001-of-00003.gguf) any, with the others beside it.",
                "Or a model that Ollama has pulled on this machine, such as qwen3:8b.",
                "Or hf.co/USER/REPO, with :Q4_K_M or /FILE.gguf behind it if there are several, or the address of its page."
            })
    private String modelReference = "";

    @Option(
            names = "--name",
            paramLabel = "NAME",
            defaultValue = "",
            description =
                    "What the model shall be called. Default: the file's name, or for a generic one the repository's or the model's own.")
    private String name = "";

    @Option(
            names = "--chat-template",
            paramLabel = "FILE|NAME",
            description = {
                "How conversations are written for the model, instead of what it says itself: a file in Jinja2's language, a tokenizer_config.json,",
                "another GGUF file, or one of chatml, gemma, llama3, phi3, zephyr. Default: as before, if it is published already."
            })
    private @Nullable String template;

    @Option(
            names = "--url",
            paramLabel = "URL",
            split = ",",
            description = {
                "Where the same file can be had over HTTP(S) by byte range. Workers fetch from there, so",
                "this command exits at once, unless --stay is given."
            })
    private List<String> urls = List.of();

    @Option(
            names = "--min-stages",
            paramLabel = "N",
            description =
                    "Cut the model into at least N parts; 0: as few as fit. Default: as before, if it is published already, else 0.")
    private @Nullable Integer minStages;

    @Option(names = "--stay", description = "Go on serving the file until Ctrl-C.")
    private boolean stay;

    @Mixin private ListenOptions listen = new ListenOptions();

    /** True once the workers no longer need this process. */
    private volatile boolean fetched;

    @Override
    public Integer call() throws InterruptedException {
        pool.withDataFolder(data.explicitFolder());
        Transport transport = pool.publisherTransport();
        boolean encrypted = transport.tls().isPresent();
        expose.check(List.of(listen.listen()), encrypted);
        String chatTemplate = readTemplate();
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin =
                    lifetime.add(ModelLocator.open(modelReference, System.getenv(), this::note));
            InferenceClient client = lifetime.add(pool.client());
            client.models(); // Fails fast if no coordinator is reachable.
            note(
                    MemoryEstimate.describe(
                            origin, name, PoolCalls.status(pool.addresses(), pool.transport())));
            boolean serve = stay || (urls.isEmpty() && origin.requiresServing());
            if (serve) {
                listen.defaultToAddressFacing(pool.addresses().getFirst(), encrypted, this::note);
            }
            Publication published = lifetime.add(publish(origin, chatTemplate, serve, transport));
            note(
                    "%s as %s"
                            .formatted(
                                    published.alreadyPublished()
                                            ? "Published already"
                                            : "Published",
                                    published.modelId()));
            published.warning().ifPresent(this::note);
            chatWarning(published).ifPresent(this::note);
            if (serve || urls.isEmpty()) {
                if (!serve) {
                    note("Workers fetch it from the hub. Ctrl-C ends the waiting, not that.");
                }
                fetched = !serve;
                lifetime.add(this::warnIfInterrupted);
                ModelReadiness.awaitServed(pool.addresses(), pool.transport(), published.modelId());
                fetched = true;
            }
            if (stay) {
                note("Serving %s until Ctrl-C.".formatted(modelReference));
                lifetime.await();
            }
            out().println(published.modelId());
            out().flush();
        }
        return ExitCode.OK;
    }

    /** Warns that Ctrl-C during the download leaves the model incomplete. */
    private void warnIfInterrupted() {
        if (!fetched && ResourceScope.isJvmShuttingDown()) {
            note(
                    "Workers lack a part of %s still; publish it again to go on."
                            .formatted(modelReference));
        }
    }

    /** Explains why the model cannot be used for chat; empty if it can. */
    static Optional<String> chatWarning(Publication published) {
        return published.chatProblem().isEmpty()
                ? Optional.empty()
                : Optional.of(
                        "It completes texts, but nobody can chat with it. "
                                + published.chatProblem());
    }

    private String readTemplate() {
        try {
            return template == null ? "" : ChatTemplateOverride.read(template);
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.USAGE, "--chat-template: " + e.getMessage() + ".", e);
        }
    }

    private Publication publish(
            ModelOrigin origin, String chatTemplate, boolean serve, Transport transport)
            throws InterruptedException {
        List<String> coordinators =
                pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        PublishOptions options =
                PublishOptions.local(coordinators, Time.system())
                        .withName(name)
                        .withChatTemplate(chatTemplate)
                        .withMinStages(
                                minStages == null ? PublishOptions.KEEP_MIN_STAGES : minStages)
                        .withSources(urls, serve)
                        .withBind(listen.listen().socketAddress(), listen.advertised())
                        .withTransport(transport);
        long bytes = origin.model().fileBytes();
        try (Progress bar = Progress.ofBytes("Reading " + origin.fileName(), bytes)) {
            return Publisher.publish(origin, options, bar::update);
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
