package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.deploy.cli.connect.ExposeOption;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.ListenOptions;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.model.architecture.Encoders;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.OriginalFiles;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.model.store.publish.ServedCopy;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.prompt.ChatTemplateOverride;
import coop.sahkar.worker.prompt.ChatTemplates;
import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar publish}. */
@Command(
        name = "publish",
        description = {
            "Publish a GGUF file or a hub model to the pool.",
            "",
            "Reads the model once, sends its manifest to a coordinator, and waits until workers hold every layer, twice if memory allows. Workers download only the layers they serve, from this machine for a file or from the hub for a hub model, so no machine needs space for the whole model. This machine needs no open port: a coordinator relays for workers that cannot reach it, and keeps a copy of the file for later ones.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar publish models/sahkar-tiny/sahkar-tiny-Q8_0.gguf",
            "  sahkar publish hf.co/USER/REPO:Q4_K_M",
            "  sahkar publish model-00001-of-00003.gguf --min-stages 3",
            "  sahkar publish base.gguf --chat-template chatml",
            "  sahkar publish model.gguf --mmproj mmproj-F16.gguf",
            "  sahkar publish model.gguf --mtp mtp-model-Q8_0.gguf",
            "  sahkar publish qwen3:8b --no-weights",
            "  sahkar publish corrected.gguf --name model --replace",
            "  sahkar publish model.gguf --url https://models.example/model.gguf",
            "",
            "HF_TOKEN sets the hub access token for gated models; HF_ENDPOINT selects a mirror.",
            "Next steps: 'sahkar models' lists the model, and 'sahkar chat' chats with it.",
            "Publishing the same file again updates its sources and repairs damaged copies; --chat-template, --url and --min-stages keep their values unless given."
        })
@CommonOptions("--name --replace --min-stages --keep-serving")
public final class PublishCommand extends Subcommand {

    @Mixin private PoolOptions pool = new PoolOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private ExposeOption expose = new ExposeOption();

    @Parameters(
            paramLabel = "MODEL",
            description = {
                "A GGUF file, or a folder with one. For a split model (NAME-00001-of-00003.gguf), any part, with the others in the same folder.",
                "Or a model that Ollama has pulled on this machine, such as qwen3:8b.",
                "Or hf.co/USER/REPO, followed by :Q4_K_M or /FILE.gguf if it has several files, or the URL of its page.",
                "Or, on a coordinator's machine, an unpublished copy that 'sahkar models' lists after a restore."
            })
    private String modelReference = "";

    @Option(
            names = "--name",
            paramLabel = "NAME",
            defaultValue = "",
            description =
                    "The model's name in the pool. Default: the file name or, if that is generic, the repository's or the model's own name.")
    private String name = "";

    @Option(
            names = "--replace",
            description =
                    "Take the name from the published model that has it, once workers serve this one. It keeps that model's settings. Without this option, a taken name is refused.")
    private boolean replace;

    @Option(
            names = "--chat-template",
            paramLabel = "FILE|NAME",
            description = {
                "Override the model's chat template: a Jinja2 file, a tokenizer_config.json,",
                "another GGUF file, or one of chatml, gemma, llama3, phi3, zephyr. Default: unchanged if already published."
            })
    private @Nullable String template;

    @Option(
            names = "--no-chat-template",
            description =
                    "Use the model's own chat template, also if the published version overrides it.")
    private boolean withoutTemplate;

    @Option(
            names = "--no-draft",
            description =
                    "Use no draft model for it. Default: between distant workers, the pool chooses one, and downloads one if it has none.")
    private boolean withoutDraft;

    @Option(
            names = "--no-weights",
            description =
                    "Publish only the model's metadata and tokenizer. Only engines serve it, which members attach with 'sahkar worker --engine URL'.")
    private boolean withoutWeights;

    @Mixin private SidecarOptions sidecars = new SidecarOptions();

    @Option(
            names = "--url",
            paramLabel = "URL",
            split = ",",
            description = {
                "HTTP(S) URL of the same file, with range request support. Workers download from there, so",
                "this command exits at once, unless --keep-serving is given."
            })
    private List<String> urls = List.of();

    @Option(
            names = "--min-stages",
            paramLabel = "N",
            description =
                    "Split the model into at least N stages; 0: the pool decides. Default: unchanged if already published, otherwise 0.")
    private @Nullable Integer minStages;

    @Option(
            names = {"--keep-serving", "--stay"},
            description = "Keep serving the file until Ctrl-C.")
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
        Optional<StoredCopy> copy =
                new File(modelReference).isFile()
                        ? Optional.empty()
                        : StoredCopy.findUnpublished(data.path(StoredCopy.PARENT), modelReference);
        if (copy.isPresent()) {
            adopt(copy.get(), transport);
        } else if (withoutWeights) {
            publishHeader(transport, encrypted);
        } else {
            publishOrigin(transport, encrypted);
        }
        return ExitCode.OK;
    }

    /** Publishes a coordinator's copy, and serves it until the coordinator has verified it. */
    private void adopt(StoredCopy copy, Transport transport) throws InterruptedException {
        if (withoutWeights && copy.manifest().hasWeights()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A coordinator's copy is published as it was; leave out --no-weights.");
        }
        if (!name.isEmpty()
                || template != null
                || withoutTemplate
                || !sidecars.choices().isEmpty()
                || !urls.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A coordinator's copy is published as it was; leave out --name, --chat-template, --no-chat-template, --mmproj, --no-mmproj, --mtp, --no-mtp and --url.");
        }
        GgufManifest manifest = copy.manifest();
        listen.defaultToAddressFacing(
                pool.addresses().getFirst(), transport.tls().isPresent(), _ -> {});
        PublishOptions options = options("", true, transport);
        try (ResourceScope lifetime = new ResourceScope()) {
            lifetime.add(ServedCopy.open(manifest, copy.folder(), options)).publish(options);
            note("Published as %s, from the coordinator's copy".formatted(manifest.id()));
            awaitDownloads(manifest.id(), true, replace);
            finish(manifest.id(), lifetime);
        } catch (IOException | StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private void publishOrigin(Transport transport, boolean encrypted) throws InterruptedException {
        String chatTemplate = readTemplate();
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin =
                    lifetime.add(
                            ModelLocator.open(
                                    modelReference, sidecars, System.getenv(), this::note));
            InferenceClient client = lifetime.add(pool.client());
            client.models(); // Fails fast if no coordinator is reachable.
            MemoryEstimate.report(origin, name, withoutDraft, pool, this::note);
            boolean serve = stay || needsServing(origin);
            List<String> hintsWithoutRelay = new ArrayList<>();
            if (serve) {
                listen.defaultToAddressFacing(
                        pool.addresses().getFirst(), encrypted, hintsWithoutRelay::add);
            }
            Publication published = lifetime.add(publish(origin, chatTemplate, serve, transport));
            String result = published.alreadyPublished() ? "Published already" : "Published";
            note("%s as %s".formatted(result, published.modelId()));
            if (serve && !published.isRelayed()) {
                note(
                        "No coordinator relays this download, so workers must reach %s directly."
                                .formatted(published.sources().getFirst()));
                hintsWithoutRelay.forEach(this::note);
            }
            if (template == null && !published.chatTemplate().isEmpty()) {
                note(
                        "It keeps the chat template override; --no-chat-template --replace drops that.");
            }
            published.warning().ifPresent(this::note);
            chatWarning(published).ifPresent(this::note);

            if (serve || urls.isEmpty()) {
                if (serve && published.alreadyPublished()) {
                    ModelReadiness.awaitVerified(
                            pool.addresses(),
                            pool.publisherTransport(),
                            published.modelId(),
                            this::note);
                }
                lifetime.add(this::warnIfInterrupted);
                awaitDownloads(
                        published.modelId(),
                        serve,
                        replace || origin.projector().isPresent() || origin.mtpFile().isPresent());
            }
            finish(published.modelId(), lifetime);
        }
    }

    /** Serves the tokenizer until the coordinator has a copy, unless it is on the web. */
    private void publishHeader(Transport transport, boolean encrypted) throws InterruptedException {
        if (minStages != null
                || sidecars.choices().values().stream().anyMatch(Optional::isPresent)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "With --no-weights, leave out --min-stages, --mmproj and --mtp.");
        }
        String chatTemplate = readTemplate();
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin =
                    lifetime.add(
                            ModelLocator.openHeader(modelReference, System.getenv(), this::note));
            boolean serve = stay || needsServing(origin);
            if (serve) {
                listen.defaultToAddressFacing(pool.addresses().getFirst(), encrypted, _ -> {});
            }
            Publication published =
                    lifetime.add(
                            Publisher.publishWithoutWeights(
                                    origin, options(chatTemplate, serve, transport)));
            note("Published as %s, without weights".formatted(published.modelId()));
            chatWarning(published).ifPresent(this::note);
            if (serve && !stay) {
                ModelReadiness.awaitTokenizerCopy(
                        pool.addresses(), pool.publisherTransport(), published.modelId());
            }
            note("Only engines serve it; a member attaches one with 'sahkar worker --engine URL'.");
            finish(published.modelId(), lifetime);
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private void finish(String modelId, ResourceScope lifetime) throws InterruptedException {
        ModelReadiness.describe(pool, modelId, this::note);
        ModelReadiness.describeDefaults(pool, modelId).forEach(this::note);
        if (stay) {
            note("Serving %s until Ctrl-C.".formatted(modelReference));
            lifetime.await();
        }
        out().println(modelId);
        out().flush();
    }

    /** Waits until the model is served and, if this process is its source, has another one. */
    private void awaitDownloads(String modelId, boolean serve, boolean takesName)
            throws InterruptedException {
        if (!serve) {
            note(
                    "Workers are downloading it from the hub. Ctrl-C stops only this wait, not the download.");
        }
        fetched = !serve;
        ModelReadiness.awaitServed(pool.addresses(), pool.publisherTransport(), modelId, takesName);
        if (serve) {
            ModelReadiness.awaitCopy(
                    pool.addresses(), pool.publisherTransport(), modelId, stay, this::note);
        }
        fetched = true;
        if (serve && !stay) {
            awaitSecondHolders(modelId);
        }
    }

    private List<String> coordinators() {
        return pool.addresses().stream().map(CoordinatorAddress::toString).toList();
    }

    private void awaitSecondHolders(String modelId) throws InterruptedException {
        ModelReadiness.awaitSecondHolders(
                        pool.addresses(), pool.publisherTransport(), modelId, this::note)
                .ifPresent(layers ->
                        note(
                                "There is no second copy of %s, so the model stops if a worker that holds them leaves. More workers or more memory would add one."
                                        .formatted(layers)));
    }

    /** Warns that Ctrl-C during the download leaves the model incomplete. */
    private void warnIfInterrupted() {
        if (!fetched && ResourceScope.isJvmShuttingDown()) {
            note(
                    "Workers are still missing part of %s; publish it again to resume."
                            .formatted(modelReference));
        }
    }

    /** A web server that {@code --url} names has only the sidecars that have a relative URL. */
    private boolean needsServing(ModelOrigin origin) {
        return urls.isEmpty()
                ? origin.requiresServing()
                : origin.projector().filter(found -> found.path().isEmpty()).isPresent()
                        || origin.mtpFile().filter(found -> found.path().isEmpty()).isPresent();
    }

    /** Explains why the model cannot be used for chat; empty if it can. */
    public static Optional<String> chatWarning(Publication published) {
        if (Encoders.isEncoder(published.metadata())) {
            return Optional.of(
                    "The model computes embeddings or reranks; it does not chat or complete text.");
        }
        return ChatTemplates.of(published.metadata(), published.chatTemplate())
                .check()
                .map(problem ->
                        "The model supports text completion, but not chat. " + problem.message());
    }

    private String readTemplate() {
        if (template != null && withoutTemplate) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Use either --chat-template or --no-chat-template.");
        }
        try {
            return template == null ? "" : ChatTemplateOverride.read(template);
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.USAGE, "--chat-template: " + e.getMessage() + ".", e);
        }
    }

    private PublishOptions options(String chatTemplate, boolean serve, Transport transport) {
        return PublishOptions.local(coordinators(), Time.system())
                .withName(name)
                .withReplace(replace)
                .withDrafting(PublishOptions.Drafting.declined(withoutDraft))
                .withDropped(withoutTemplate, sidecars.omitsProjector())
                .withChatTemplate(chatTemplate)
                .withMinStages(minStages == null ? PublishOptions.KEEP_MIN_STAGES : minStages)
                .withSources(urls, serve)
                .withBind(listen.listen().socketAddress(), listen.advertised())
                .withTransport(transport);
    }

    private Publication publish(
            ModelOrigin origin, String chatTemplate, boolean serve, Transport transport)
            throws InterruptedException {
        PublishOptions options = options(chatTemplate, serve, transport);
        long bytes = origin.model().fileBytes();
        origin.keepLongScanUnder(data.path(""));
        OriginalFiles files = OriginalFiles.of(origin.localFiles());
        try (Progress bar = Progress.ofBytes("Reading " + origin.fileName(), bytes)) {
            return Publisher.publish(
                    origin,
                    options,
                    bar::update,
                    bar::printLine,
                    id -> offerInPlace(id, files, bar::printLine));
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Spares a home pool's own PC the coordinator's copy. */
    private void offerInPlace(String modelId, OriginalFiles files, Consumer<String> note) {
        if (files.paths().isEmpty()
                || !urls.isEmpty()
                || !(pool.usesDefaultAddresses()
                        || pool.addresses().stream()
                                .allMatch(
                                        address -> Endpoint.isLoopbackLiteral(address.toString())))
                || !HomeFolder.isHome(data.path("coordinator"))) {
            return;
        }
        try {
            files.save(data.path(StoredCopy.PARENT), modelId);
            note.accept(
                    "Keep %s where it is: the pool makes no copy, and workers fetch their layers from it."
                            .formatted(modelReference));
        } catch (IOException e) {
            note.accept(
                    "The coordinator will copy the file, since %s cannot be written (%s)."
                            .formatted(data.path(StoredCopy.PARENT), FileErrors.reason(e)));
        }
    }
}
