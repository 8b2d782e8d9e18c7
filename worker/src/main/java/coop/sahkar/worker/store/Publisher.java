package coop.sahkar.worker.store;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.PublishReply;
import coop.sahkar.proto.v1.PublishRequest;
import coop.sahkar.worker.gguf.GgufModel;
import coop.sahkar.worker.gguf.ManifestBuilder;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.gguf.TensorSummary;
import coop.sahkar.worker.gguf.ZeroCheck;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Brings a GGUF file into the pool: describes it, serves it, and tells a coordinator. */
public final class Publisher {
    private Publisher() {}

    /**
     * Publishes a file. Reads all of it once.
     *
     * @param path of a GGUF file, or of any part of a model in several
     * @param progress hears how much of it is digested
     * @throws StoreException if it is no model that the pool can serve, or no coordinator takes it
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
     * Publishes a model from wherever it is. Reads all of it once.
     *
     * @param origin is closed with the publication, or when this fails
     * @param progress hears how much of it is digested
     * @throws StoreException if it is no model that the pool can serve, or no coordinator takes it
     */
    public static Publication publish(
            ModelOrigin origin, PublishOptions options, ProgressListener progress)
            throws StoreException, InterruptedException {
        boolean kept = false;
        try {
            List<String> elsewhere = new ArrayList<>(options.sources());
            elsewhere.addAll(origin.addresses());
            for (String source : elsewhere) {
                refuse(Sources.problem(source));
                refuse(Sources.partProblem(source, origin.model().partBytes().size()));
            }
            String name = options.name().isEmpty() ? origin.defaultName() : options.name();
            new ManifestBuilder(origin.model(), name, options.chatTemplate()).check();
            List<TensorSummary> summaries = origin.scan(options.threads(), progress);
            Optional<String> warning = ZeroCheck.check(origin.model(), summaries);
            ModelManifest manifest =
                    describe(origin.model(), name, TensorSummary.digests(summaries), options);
            PublishOptions settled = options.withChatTemplate(manifest.chatTemplate());
            Publication published = announce(origin, manifest, warning, elsewhere, settled);
            kept = true;
            return published;
        } catch (IOException e) {
            throw new StoreException(String.valueOf(e.getMessage()), e);
        } finally {
            if (!kept) {
                origin.close();
            }
        }
    }

    private static ModelManifest describe(
            GgufModel model, String name, List<String> digests, PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        ModelManifest manifest =
                new ManifestBuilder(model, name, options.chatTemplate()).build(digests);
        String before = options.chatTemplate().isEmpty() ? templateBefore(manifest, options) : "";
        return before.isEmpty()
                ? manifest
                : new ManifestBuilder(model, name, before).build(digests);
    }

    /**
     * The chat template that the same model was published with; empty if it was published without
     * one, or not at all.
     */
    private static String templateBefore(ModelManifest manifest, PublishOptions options)
            throws StoreException, InterruptedException {
        ModelsClient pool =
                new ModelsClient(options.coordinators(), options.transport(), options.time());
        List<String> known = pool.named(manifest.name());
        if (known.contains(manifest.id())) {
            return "";
        }
        for (String id : known) {
            ModelManifest other = pool.manifest(id);
            if (other.tensors().equals(manifest.tensors())
                    && other.keyValues().equals(manifest.keyValues())) {
                return other.chatTemplate();
            }
        }
        return "";
    }

    private static void refuse(Optional<String> problem) throws StoreException {
        if (problem.isPresent()) {
            throw new StoreException(problem.get());
        }
    }

    private static Publication announce(
            ModelOrigin origin,
            ModelManifest manifest,
            Optional<String> warning,
            List<String> elsewhere,
            PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        List<Piece> pieces = new ArrayList<>();
        pieces.add(ShardStore.keyValues(manifest));
        manifest.tensors().forEach(tensor -> pieces.add(ShardStore.piece(tensor)));
        ModelOrigin.ServedCatalog served = origin.serve(manifest.id(), pieces);
        Server server = null;
        boolean kept = false;
        try {
            server = options.serve() ? serve(served, options) : null;
            List<String> sources = sources(server, elsewhere, options);
            PublishReply reply = tell(manifest, sources, options);
            kept = true;
            return new Publication(
                    reply.getModelId(),
                    sources,
                    reply.getAlreadyPublished(),
                    ChatTemplates.of(origin.model().metadata(), options.chatTemplate())
                            .check()
                            .map(Problem::message)
                            .orElse(""),
                    warning,
                    server,
                    served,
                    origin);
        } finally {
            if (!kept) {
                Publication.close(server, served);
            }
        }
    }

    private static Server serve(TensorCatalog catalog, PublishOptions options) throws IOException {
        try {
            NettyServerBuilder builder = NettyServerBuilder.forAddress(options.bind());
            options.transport()
                    .tls()
                    .ifPresent(tls -> builder.sslContext(tls.serving(PeerRule.WORKER)));
            return builder.addService(new TensorService(catalog)).build().start();
        } catch (IOException e) {
            throw new IOException(
                    "cannot listen on %s (%s); choose another address or port"
                            .formatted(options.bind(), e.getMessage()),
                    e);
        }
    }

    private static List<String> sources(
            @Nullable Server server, List<String> elsewhere, PublishOptions options)
            throws StoreException {
        List<String> sources = new ArrayList<>();
        if (server != null) {
            sources.add(WorkerSource.SCHEME + options.advertisedHost() + ":" + server.getPort());
        }
        sources.addAll(elsewhere);
        if (sources.isEmpty()) {
            throw new StoreException(
                    "nobody could fetch the model: serve the file from here, or name a source");
        }
        return sources;
    }

    private static PublishReply tell(
            ModelManifest manifest, List<String> sources, PublishOptions options)
            throws IOException, StoreException, InterruptedException {
        Manifest wire = ManifestCodec.encode(manifest);
        PublishRequest.Builder request =
                PublishRequest.newBuilder().setManifest(wire).addAllSources(sources);
        if (options.minStages() != PublishOptions.AS_BEFORE) {
            request.setMinStages(options.minStages());
        }
        return new ModelsClient(options.coordinators(), options.transport(), options.time())
                .publish(request.build());
    }
}
