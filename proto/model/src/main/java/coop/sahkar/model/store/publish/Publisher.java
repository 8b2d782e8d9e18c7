package coop.sahkar.model.store.publish;

import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.gguf.ZeroCheck;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.fetch.DigestTarget;
import coop.sahkar.model.store.fetch.Sources;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Publishes a GGUF model: builds its manifest, serves it and registers it with a coordinator. */
public final class Publisher {
    private Publisher() {}

    /**
     * Publishes a local model. Reads the whole model once.
     *
     * @param path a GGUF file or any part of a split model
     * @param progress receives hashing progress
     * @throws StoreException if the model is unsupported or no coordinator accepts it
     */
    public static Publication publish(Path path, PublishOptions options, ProgressListener progress)
            throws StoreException, InterruptedException {
        try {
            return publish(LocalModel.open(path), options, progress);
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Publishes a local or remote model. Reads the whole model once.
     *
     * @param origin closed together with the publication, or on failure
     * @param progress receives hashing progress
     * @throws StoreException if the model is unsupported or no coordinator accepts it
     */
    public static Publication publish(
            ModelOrigin origin, PublishOptions options, ProgressListener progress)
            throws StoreException, InterruptedException {
        return publish(origin, options, progress, _ -> {}, _ -> {});
    }

    /**
     * Publishes a model, and passes its id to {@code beforeRegistration} once it has been read.
     *
     * @param onNotice receives messages for the user during the scan, on another thread
     */
    public static Publication publish(
            ModelOrigin origin,
            PublishOptions options,
            ProgressListener progress,
            Consumer<String> onNotice,
            Consumer<String> beforeRegistration)
            throws StoreException, InterruptedException {
        boolean succeeded = false;
        try {
            List<String> externalSources = externalSources(origin, options);
            String name = options.name().isEmpty() ? origin.defaultName() : options.name();
            GgufManifest header =
                    new ManifestBuilder(origin.model(), name, options.chatTemplate())
                            .buildWithoutDigests();
            PreviousVersions versions = new PreviousVersions(name, options);
            String inheritedTemplate = versions.checkReplacement(origin, header);
            List<TensorSummary> summaries =
                    scan(origin, externalSources, options.withName(name), progress, onNotice);
            Optional<String> warning = ZeroCheck.check(origin.model(), summaries);
            List<String> digests = TensorSummary.digests(summaries);
            GgufManifest manifest = buildManifest(origin, name, options.chatTemplate(), digests);
            Optional<GgufManifest> previous = versions.ofSameFile(manifest);
            String previousTemplate = previous.map(GgufManifest::chatTemplate).orElse("");
            String keptTemplate = previousTemplate.isEmpty() ? inheritedTemplate : previousTemplate;
            if (versions.keepsTemplate() && !keptTemplate.isEmpty()) {
                manifest = buildManifest(origin, name, keptTemplate, digests);
            }
            boolean addsSidecar = previous.isPresent() && addsSidecar(previous.get(), manifest);
            beforeRegistration.accept(manifest.id());
            PublishOptions resolved =
                    options.withChatTemplate(manifest.chatTemplate())
                            .withReplace(options.replace() || addsSidecar);
            Publication published =
                    serveAndRegister(origin, manifest, warning, externalSources, resolved);
            succeeded = true;
            return published;
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        } finally {
            if (!succeeded) {
                origin.close();
            }
        }
    }

    /**
     * Publishes a model that only external engines serve. Reads only its header.
     *
     * @param origin without sidecars; closed together with the publication, but not on failure
     * @throws StoreException if the model is unsupported or no coordinator accepts it
     */
    public static Publication publishWithoutWeights(ModelOrigin origin, PublishOptions options)
            throws StoreException, InterruptedException {
        try {
            String name = options.name().isEmpty() ? origin.defaultName() : options.name();
            PreviousVersions versions = new PreviousVersions(name, options);
            String template = options.chatTemplate();
            GgufManifest manifest =
                    new ManifestBuilder(origin.model(), name, template).buildWithoutWeights();
            String inheritedTemplate = versions.checkReplacement(origin, manifest);
            if (versions.keepsTemplate()) {
                template =
                        versions.ofSameFile(manifest)
                                .map(GgufManifest::chatTemplate)
                                .orElse(inheritedTemplate);
                manifest =
                        new ManifestBuilder(origin.model(), name, template).buildWithoutWeights();
            }
            return serveAndRegister(
                    origin,
                    manifest,
                    Optional.empty(),
                    externalSources(origin, options),
                    options.withChatTemplate(template));
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        }
    }

    private static List<String> externalSources(ModelOrigin origin, PublishOptions options)
            throws StoreException {
        List<String> sources = new ArrayList<>(options.sources());
        sources.addAll(origin.addresses());
        for (String source : sources) {
            throwIfPresent(Sources.validate(source));
            throwIfPresent(Sources.validateSplit(source, origin.model().partBytes().size()));
        }
        return sources;
    }

    /** Reads the model. Workers download it meanwhile if they can do so without this process. */
    private static List<TensorSummary> scan(
            ModelOrigin origin,
            List<String> sources,
            PublishOptions options,
            ProgressListener progress,
            Consumer<String> onNotice)
            throws IOException, StoreException, InterruptedException {
        List<String> webSources =
                sources.stream().filter(source -> source.startsWith("http")).toList();
        boolean gated = origin.requiresServing() && options.sources().isEmpty();
        if (webSources.isEmpty()
                || gated
                || options.drafting() == PublishOptions.Drafting.DRAFT_ONLY) {
            return origin.scan(options.threads(), progress);
        }
        List<String> unknown =
                Collections.nCopies(origin.model().tensors().size(), DigestTarget.UNKNOWN_SHA256);
        GgufManifest provisional = buildManifest(origin, options.name(), "", unknown);
        try (var _ = new Announcer(request(provisional, webSources, options), options, onNotice)) {
            return origin.scan(options.threads(), progress);
        }
    }

    private static GgufManifest buildManifest(
            ModelOrigin origin, String name, String chatTemplate, List<String> digests)
            throws IOException {
        return origin.withSidecars(
                new ManifestBuilder(origin.model(), name, chatTemplate).build(digests));
    }

    /** A version that only adds a projector or an MTP file takes over the name unasked. */
    private static boolean addsSidecar(GgufManifest previous, GgufManifest next) {
        boolean addsMtp = previous.mtpFile().isEmpty() && next.mtpFile().isPresent();
        return previous.chatTemplate().equals(next.chatTemplate())
                && (previous.projector().isEmpty()
                        ? addsMtp || next.projector().isPresent()
                        : addsMtp && previous.projector().equals(next.projector()));
    }

    private static void throwIfPresent(Optional<String> problem) throws StoreException {
        if (problem.isPresent()) {
            throw new StoreException(problem.get());
        }
    }

    private static Publication serveAndRegister(
            ModelOrigin origin,
            GgufManifest manifest,
            Optional<String> warning,
            List<String> externalSources,
            PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        ModelOrigin.ServedCatalog served = origin.serve(manifest.id(), ShardStore.pieces(manifest));
        PublisherServer server = null;
        boolean succeeded = false;
        try {
            if (options.serve()) {
                server = PublisherServer.start(manifest.id(), served, options);
                server.offer(options); // first, so that no assignment lacks the relays
            }
            List<String> sources = sources(server, externalSources);
            PublishReply reply = register(manifest, sources, options);
            succeeded = true;
            return new Publication(
                    reply.getModelId(),
                    sources,
                    reply.getAlreadyPublished(),
                    options.chatTemplate(),
                    warning,
                    server,
                    served,
                    origin);
        } finally {
            if (!succeeded) {
                Publication.close(server, served);
            }
        }
    }

    private static List<String> sources(
            @Nullable PublisherServer server, List<String> externalSources) throws StoreException {
        List<String> sources = new ArrayList<>();
        if (server != null) {
            sources.add(server.source());
        }
        sources.addAll(externalSources);
        if (sources.isEmpty()) {
            throw new StoreException(
                    "the model has no download source; serve the file from this machine or specify a source");
        }
        return sources;
    }

    static PublishReply register(
            GgufManifest manifest, List<String> sources, PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        ModelsClient client =
                new ModelsClient(options.coordinators(), options.transport(), options.time());
        PublishRequest request = request(manifest, sources, options);
        if (client.versions(manifest.name()).stream()
                .anyMatch(version -> version.getModelId().equals(manifest.id()))) {
            // The pool keeps the memory profile and split points that an earlier release derived.
            Manifest published = client.encodedManifest(manifest.id());
            if (published.getTensorsList().equals(request.getManifest().getTensorsList())) {
                request = request.toBuilder().setManifest(published).build();
            }
        }
        return client.publish(request);
    }

    private static PublishRequest request(
            GgufManifest manifest, List<String> sources, PublishOptions options)
            throws IOException {
        Manifest wire = ManifestCodec.encode(manifest);
        PublishRequest.Builder request =
                PublishRequest.newBuilder()
                        .setManifest(wire)
                        .addAllSources(sources)
                        .setReplace(options.replace())
                        .setDraftOnly(options.drafting() == PublishOptions.Drafting.DRAFT_ONLY)
                        .setWithoutDraft(
                                options.drafting() == PublishOptions.Drafting.WITHOUT_DRAFT);
        if (options.minStages() != PublishOptions.KEEP_MIN_STAGES) {
            request.setMinStages(options.minStages());
        }
        return request.build();
    }
}
