package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.Spelling;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.model.folder.ModelFolder;
import coop.sahkar.model.folder.OllamaStore;
import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.hub.HubClient;
import coop.sahkar.model.hub.HubConnection;
import coop.sahkar.model.hub.HubEndpoint;
import coop.sahkar.model.hub.HubModel;
import coop.sahkar.model.hub.HubName;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.RemoteModel;
import coop.sahkar.proto.ByteSizes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Opens the model that a user named: a local file or folder, an Ollama model, or a hub model. */
public final class ModelLocator {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(20);
    private static final int MAX_LISTED_FILES = 20;

    /** Model files in formats other than GGUF. */
    private static final Pattern NON_GGUF_MODEL =
            Pattern.compile("[^.].*\\.(safetensors|bin|pth?)");

    /** Names such as {@code qwen3:8b}, as other programs use them. */
    private static final Pattern BARE_NAME =
            Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]*(:[A-Za-z0-9._-]+)?");

    private ModelLocator() {}

    /**
     * Opens the model, with its projector and MTP file if it has them, and prints a description of
     * it.
     *
     * @param reference a path, or a name such as {@code hf.co/USER/REPO:Q4_K_M}
     * @param note receives the description
     * @throws CommandFailure if there is no such model
     */
    public static ModelOrigin open(
            String reference, Map<String, String> environment, Consumer<String> note)
            throws InterruptedException {
        return open(reference, findLocalFile(reference, environment), environment, note);
    }

    /**
     * Opens the model when the caller restricts which local files are allowed.
     *
     * @param file the local file that the reference names; empty if it names none
     */
    public static ModelOrigin open(
            String reference,
            Optional<Path> file,
            Map<String, String> environment,
            Consumer<String> note)
            throws InterruptedException {
        return withSidecars(
                locate(reference, file, environment, note), Map.of(), environment, note);
    }

    /** Opens the model with the files that the options name, and searches for the other kinds. */
    static ModelOrigin open(
            String reference,
            SidecarOptions options,
            Map<String, String> environment,
            Consumer<String> note)
            throws InterruptedException {
        Map<SidecarKind, Optional<String>> choices = options.choices();
        Located model = locate(reference, findLocalFile(reference, environment), environment, note);
        return withSidecars(model, choices, environment, note);
    }

    /** Opens a model's own files, of which only the header will be read. */
    static ModelOrigin openHeader(
            String reference, Map<String, String> environment, Consumer<String> note)
            throws InterruptedException {
        return locate(reference, findLocalFile(reference, environment), environment, note).origin();
    }

    /** An opened model, and where to search for the files that belong to it. */
    private record Located(ModelOrigin origin, SidecarLocator sidecars) {}

    private static ModelOrigin withSidecars(
            Located located,
            Map<SidecarKind, Optional<String>> choices,
            Map<String, String> environment,
            Consumer<String> note)
            throws InterruptedException {
        ModelOrigin model = located.origin();
        try {
            for (SidecarKind kind : SidecarKind.values()) {
                Optional<String> named = choices.getOrDefault(kind, Optional.empty());
                if (named.isPresent()) {
                    model = pair(kind, model, named.get(), environment, note);
                } else if (choices.containsKey(kind)) {
                    kind.describeAbsence(model.model(), Optional.empty()).ifPresent(note);
                } else {
                    model = located.sidecars().add(kind, model, note);
                }
            }
            return model;
        } catch (CommandFailure | InterruptedException e) {
            model.close();
            throw e;
        }
    }

    private static ModelOrigin pair(
            SidecarKind kind,
            ModelOrigin model,
            String reference,
            Map<String, String> environment,
            Consumer<String> note)
            throws InterruptedException {
        ModelOrigin file =
                locate(reference, findLocalFile(reference, environment), environment, _ -> {})
                        .origin();
        try {
            ModelOrigin paired = kind.pair(model, file);
            note.accept(kind.describe(file));
            return paired;
        } catch (StoreException | IOException e) {
            file.close();
            throw new CommandFailure(ExitCode.FAILED, e.getMessage() + ".", e);
        }
    }

    private static Located locate(
            String reference,
            Optional<Path> file,
            Map<String, String> environment,
            Consumer<String> note)
            throws InterruptedException {
        try {
            if (file.isPresent()) {
                LocalModel local = LocalModel.open(file.get());
                GgufModel model = local.model();
                note.accept(
                        "%s, %s, architecture %s, licence %s"
                                .formatted(
                                        file.get(),
                                        ByteSizes.format(model.fileBytes()),
                                        architecture(model),
                                        model.metadata()
                                                .text("general.license")
                                                .orElse("unspecified")));
                return new Located(local, SidecarLocator.besideFile(file.get()));
            }
            Optional<HubName> name = hubName(reference, environment);
            if (name.isEmpty()) {
                throw new CommandFailure(ExitCode.USAGE, notFoundMessage(reference, environment));
            }
            return openFromHub(name.get(), environment, note);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
        } catch (IOException | StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static Optional<Path> findLocalFile(String reference, Map<String, String> environment) {
        try {
            Path path = Path.of(reference);
            if (Files.isDirectory(path)) {
                return Optional.of(onlyModelIn(path));
            }
            return Files.isReadable(path)
                    ? Optional.of(path)
                    : OllamaStore.find(reference, environment);
        } catch (InvalidPathException e) {
            return Optional.empty();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The folder %s cannot be read: %s.".formatted(reference, e),
                    e);
        }
    }

    private static Path onlyModelIn(Path folder) throws IOException {
        ModelFolder found = ModelFolder.scan(folder);
        if (found.models().size() == 1) {
            return found.models().getFirst();
        }
        if (!found.models().isEmpty()) {
            throw folderError(folder, "several models; name one of its files", found.models());
        }
        if (!found.unfinished().isEmpty()) {
            throw folderError(folder, "no complete model; finish the download", found.unfinished());
        }
        if (!found.sidecars().isEmpty()) {
            throw folderError(
                    folder,
                    "only draft models, projectors or importance matrices; download the model that they belong to",
                    found.sidecars());
        }
        return listFiles(folder).stream()
                .filter(file ->
                        NON_GGUF_MODEL.matcher(String.valueOf(file.getFileName())).matches())
                .findFirst() // Opening it reports the unsupported format.
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "%s is a folder without a GGUF file; name a file, or a hub's model as hf.co/USER/REPO:Q4_K_M."
                                        .formatted(folder)));
    }

    private static CommandFailure folderError(Path folder, String contents, List<Path> files) {
        Path base = folder.toAbsolutePath().normalize();
        String names =
                files.stream()
                        .limit(MAX_LISTED_FILES)
                        .map(file -> base.relativize(file.toAbsolutePath().normalize()).toString())
                        .collect(Collectors.joining(", "));
        String more =
                files.size() > MAX_LISTED_FILES
                        ? " and %d more".formatted(files.size() - MAX_LISTED_FILES)
                        : "";
        return new CommandFailure(
                ExitCode.USAGE,
                "%s is a folder with %s: %s%s.".formatted(folder, contents, names, more));
    }

    private static List<Path> listFiles(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.sorted().toList();
        }
    }

    /** Builds the error message for a reference that is neither a file nor a hub model. */
    private static String notFoundMessage(String reference, Map<String, String> environment)
            throws InterruptedException {
        if (reference.matches("(?i)https?://.*")) {
            return "%s is not the URL of a hub model; download the file and publish it, adding --url with this URL if workers can download from it."
                    .formatted(reference);
        }
        Optional<String> similarFile = similarFile(reference);
        if (similarFile.isPresent()) {
            return "There is no file %s; did you mean %s?".formatted(reference, similarFile.get());
        }
        String similar = "";
        if (BARE_NAME.matcher(reference).matches()
                && !reference.toLowerCase(Locale.ROOT).endsWith(".gguf")) {
            try (HubConnection web = HubConnection.of(environment, CONNECT_TIMEOUT)) {
                similar =
                        new HubClient(web)
                                .findSimilar(reference.replace(":latest", "").replace(':', '-'));
            }
        }
        return similar.isEmpty()
                ? "%s is not a readable file; specify an existing file, or a hub model as hf.co/USER/REPO:Q4_K_M."
                        .formatted(reference)
                : "%s is not a readable file; for a hub model, try %s."
                        .formatted(reference, similar);
    }

    /** Finds a GGUF file in the same folder whose name differs only by a typo or in case. */
    private static Optional<String> similarFile(String reference) {
        Map<String, String> byLowerCaseName = new TreeMap<>();
        try {
            Path path = Path.of(reference).toAbsolutePath();
            for (Path file : listFiles(path.resolveSibling(""))) {
                String name = String.valueOf(file.getFileName());
                String lowerCase = name.toLowerCase(Locale.ROOT);
                if (GgufFileName.isGguf(name)) {
                    byLowerCaseName.put(lowerCase, name);
                }
            }
            return Spelling.nearest(
                            String.valueOf(path.getFileName()), byLowerCaseName.keySet().stream())
                    .map(byLowerCaseName::get)
                    .map(name -> Path.of(reference).resolveSibling(name).toString());
        } catch (IOException | InvalidPathException e) {
            return Optional.empty();
        }
    }

    /** True if a reference can only mean a GGUF file, and there is none. Asks no hub. */
    public static boolean isMissingFile(String reference, Map<String, String> environment) {
        try {
            return reference.toLowerCase(Locale.ROOT).endsWith(".gguf")
                    && findLocalFile(reference, environment).isEmpty()
                    && hubName(reference, environment).isEmpty();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
        }
    }

    private static Optional<HubName> hubName(String reference, Map<String, String> environment) {
        return HubName.of(
                        reference, String.valueOf(HubEndpoint.of(environment).address().getHost()))
                .filter(_ -> !looksLikeFile(reference));
    }

    /**
     * True for a name such as {@code models/tiny.gguf}, which parses as a repository but means a
     * missing file.
     */
    private static boolean looksLikeFile(String reference) {
        return reference.toLowerCase(Locale.ROOT).endsWith(".gguf")
                && reference.indexOf(':') < 0
                && reference.split("/", -1).length <= 2;
    }

    @SuppressWarnings("MustBeClosedChecker") // Closed by the model, or in the finally block.
    private static Located openFromHub(
            HubName name, Map<String, String> environment, Consumer<String> note)
            throws IOException, StoreException, InterruptedException {
        HubConnection web = HubConnection.of(environment, CONNECT_TIMEOUT);
        boolean ownedByModel = false;
        try {
            HubModel found = new HubClient(web).find(name);
            if (found.restricted() && web.hub().token().isEmpty()) {
                throw new StoreException(new HubClient(web).gatedMessage(found.repository()));
            }
            int files = found.files().size();
            note.accept(
                    "hf.co/%s: %s%s, %s, licence %s"
                            .formatted(
                                    found.repository(),
                                    found.fileName(),
                                    files == 1 ? "" : " and %d more".formatted(files - 1),
                                    ByteSizes.format(found.bytes()),
                                    found.licence().isEmpty() ? "unspecified" : found.licence()));
            RemoteModel model = RemoteModel.open(found, web);
            ownedByModel = true;
            note.accept(describe(model.model()));
            return new Located(
                    model,
                    SidecarLocator.onHub(
                            found, () -> HubConnection.of(environment, CONNECT_TIMEOUT)));
        } finally {
            if (!ownedByModel) {
                web.close();
            }
        }
    }

    private static String describe(GgufModel model) {
        return "Architecture %s. Publishing its weights streams them through this machine once, for their digests; they are not stored."
                .formatted(architecture(model));
    }

    private static String architecture(GgufModel model) {
        return model.metadata().text("general.architecture").orElse("unspecified");
    }
}
