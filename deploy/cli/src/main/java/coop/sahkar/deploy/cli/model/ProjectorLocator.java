package coop.sahkar.deploy.cli.model;

import coop.sahkar.model.folder.OllamaStore;
import coop.sahkar.model.gguf.Projector;
import coop.sahkar.model.gguf.Sidecars;
import coop.sahkar.model.hub.HubConnection;
import coop.sahkar.model.hub.HubModel;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.ModelWithProjector;
import coop.sahkar.model.store.publish.RemoteModel;
import coop.sahkar.proto.ByteSizes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds the multimodal projector that belongs to a model. A model without one is returned as it is.
 */
final class ProjectorLocator {
    /** Projectors whose headers are read. */
    private static final int MAX_CANDIDATES = 8;

    private static final int MAX_FOLDER_ENTRIES = 10_000;

    private ProjectorLocator() {}

    /** Searches Ollama's manifest, or else the model's folder. */
    static ModelOrigin besideFile(ModelOrigin model, Path path, Consumer<String> note) {
        Path file = path.toAbsolutePath().normalize();
        Path folder = file.resolveSibling("");
        List<String> siblings = list(folder);
        List<String> nearby = new ArrayList<>(list(folder.resolveSibling("")));
        String prefix = folder.getFileName() + "/";
        siblings.forEach(name -> nearby.add(prefix + name));
        Optional<Path> layer = OllamaStore.projector(file);
        List<Path> candidates =
                layer.map(List::of)
                        .orElseGet(() ->
                                Sidecars.projectors(prefix + file.getFileName(), nearby).stream()
                                        .limit(MAX_CANDIDATES)
                                        .map(name ->
                                                name.startsWith(prefix)
                                                        ? folder.resolve(
                                                                name.substring(prefix.length()))
                                                        : folder.resolveSibling(name))
                                        .toList());
        List<String> reasons = new ArrayList<>();
        for (Path candidate : candidates) {
            boolean onlyModel =
                    layer.isPresent()
                            || Sidecars.hasOneModel(
                                    Stream.concat(
                                                    siblings.stream(),
                                                    list(candidate.resolveSibling("")).stream())
                                            .toList());
            try {
                Optional<ModelOrigin> paired =
                        pair(model, LocalModel.open(candidate), onlyModel, reasons, note);
                if (paired.isPresent()) {
                    return paired.get();
                }
            } catch (IOException | StoreException e) {
                reasons.add(String.valueOf(e.getMessage()));
            }
        }
        return withoutProjector(model, reasons, note);
    }

    /** Returns the names in a folder; none if it cannot be listed. */
    private static List<String> list(Path folder) {
        try (Stream<Path> files = Files.list(folder)) {
            return files.limit(MAX_FOLDER_ENTRIES)
                    .map(file -> String.valueOf(file.getFileName()))
                    .toList();
        } catch (IOException | UncheckedIOException _) {
            return List.of();
        }
    }

    /** Searches the model's repository. */
    static ModelOrigin onHub(
            ModelOrigin model,
            HubModel found,
            Supplier<HubConnection> clients,
            Consumer<String> note)
            throws InterruptedException {
        List<String> reasons = new ArrayList<>();
        for (HubModel candidate : found.projectors().stream().limit(MAX_CANDIDATES).toList()) {
            try {
                Optional<ModelOrigin> paired =
                        pair(
                                model,
                                RemoteModel.open(candidate, clients.get()),
                                true,
                                reasons,
                                note);
                if (paired.isPresent()) {
                    return paired.get();
                }
            } catch (IOException | StoreException e) {
                reasons.add(String.valueOf(e.getMessage()));
            }
        }
        return withoutProjector(model, reasons, note);
    }

    /**
     * Pairs the files, or closes the projector and adds the reason.
     *
     * @param onlyModel false if the projector may belong to another model of the same shape, so
     *     that a name must connect the two
     */
    private static Optional<ModelOrigin> pair(
            ModelOrigin model,
            ModelOrigin file,
            boolean onlyModel,
            List<String> reasons,
            Consumer<String> note)
            throws IOException, StoreException {
        Optional<ModelOrigin> paired = Optional.empty();
        try {
            Optional<String> title = model.model().metadata().text("general.name");
            boolean named =
                    Sidecars.isNamedAfter(file.fileName(), model.fileName())
                            || (title.isPresent()
                                    && title.equals(file.model().metadata().text("general.name")));
            Optional<String> mismatch = Projector.mismatch(model.model(), file.model());
            if (mismatch.isEmpty() && (onlyModel || named)) {
                paired = Optional.of(ModelWithProjector.of(model, file));
                note.accept(
                        "Projector %s, %s: the model reads images."
                                .formatted(
                                        file.fileName(),
                                        ByteSizes.format(file.model().fileBytes())));
            } else {
                reasons.add(
                        "%s is not used: %s"
                                .formatted(
                                        file.fileName(),
                                        mismatch.orElse(
                                                "it may belong to another model in the folder")));
            }
            return paired;
        } finally {
            if (paired.isEmpty()) {
                file.close();
            }
        }
    }

    private static ModelOrigin withoutProjector(
            ModelOrigin model, List<String> reasons, Consumer<String> note) {
        if (!reasons.isEmpty()) {
            note.accept(
                    "%s. The model reads text only; 'sahkar publish --mmproj FILE' names its projector."
                            .formatted(reasons.getFirst()));
        }
        return model;
    }
}
