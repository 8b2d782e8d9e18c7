package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.worker.folder.ModelFolder;
import coop.sahkar.worker.folder.OllamaStore;
import coop.sahkar.worker.gguf.GgufFileName;
import coop.sahkar.worker.gguf.GgufModel;
import coop.sahkar.worker.hub.HubClient;
import coop.sahkar.worker.hub.HubModel;
import coop.sahkar.worker.hub.HubName;
import coop.sahkar.worker.store.LocalModel;
import coop.sahkar.worker.store.ModelOrigin;
import coop.sahkar.worker.store.RemoteModel;
import coop.sahkar.worker.store.StoreException;
import coop.sahkar.worker.web.HubEndpoint;
import coop.sahkar.worker.web.WebClient;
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

/** Opens the model that a person named: a file, or one at a hub. */
final class ModelLocator {
    private static final Duration CONNECT_TIME = Duration.ofSeconds(20);
    private static final int MOST_NAMED = 20;

    /** Models in other forms than GGUF. */
    private static final Pattern OTHER_MODEL = Pattern.compile("[^.].*\\.(safetensors|bin|pth?)");

    /** {@code qwen3:8b} and the like, which other programs take. */
    private static final Pattern BARE =
            Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]*(:[A-Za-z0-9._-]+)?");

    private ModelLocator() {}

    /**
     * Finds it and says what it is.
     *
     * @param named a path, {@code hf.co/USER/REPO:Q4_K_M}, or the like
     * @param note hears the sentences
     * @throws CommandFailure if there is none
     */
    static ModelOrigin open(String named, Map<String, String> environment, Consumer<String> note)
            throws InterruptedException {
        return open(named, file(named, environment), environment, note);
    }

    /**
     * The same, where not every file may be meant.
     *
     * @param file that is meant; empty if it is none
     */
    static ModelOrigin open(
            String named,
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
                                        HumanFormat.bytes(model.fileBytes()),
                                        architecture(model),
                                        model.metadata()
                                                .text("general.license")
                                                .orElse("not said")));
                return local;
            }
            HubEndpoint hub = HubEndpoint.of(environment);
            Optional<HubName> name = HubName.of(named, String.valueOf(hub.address().getHost()));
            if (name.isEmpty() || meansFile(named)) {
                throw new CommandFailure(ExitCode.USAGE, nothing(named, environment));
            }
            return atHub(name.get(), environment, note);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
        } catch (IOException | StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static Optional<Path> file(String named, Map<String, String> environment) {
        try {
            Path path = Path.of(named);
            if (Files.isDirectory(path)) {
                return Optional.of(modelIn(path));
            }
            return Files.isReadable(path)
                    ? Optional.of(path)
                    : OllamaStore.find(named, environment);
        } catch (InvalidPathException e) {
            return Optional.empty();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "The folder %s cannot be read: %s.".formatted(named, e), e);
        }
    }

    /** The only model in a folder or its subfolders. */
    private static Path modelIn(Path folder) throws IOException {
        ModelFolder found = ModelFolder.scan(folder);
        if (found.models().size() == 1) {
            return found.models().getFirst();
        }
        if (!found.models().isEmpty()) {
            throw usage(folder, "several models; name one of its files", found.models());
        }
        if (!found.unfinished().isEmpty()) {
            throw usage(folder, "no complete model; finish the download", found.unfinished());
        }
        if (!found.sidecars().isEmpty()) {
            throw usage(
                    folder,
                    "only draft models, projectors or importance matrices; download the model that they belong to",
                    found.sidecars());
        }
        return files(folder).stream()
                .filter(file -> OTHER_MODEL.matcher(String.valueOf(file.getFileName())).matches())
                .findFirst() // what is wrong with it is said when it is opened
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "%s is a folder without a GGUF file; name a file, or a hub's model as hf.co/USER/REPO:Q4_K_M."
                                        .formatted(folder)));
    }

    private static CommandFailure usage(Path folder, String contents, List<Path> files) {
        Path base = folder.toAbsolutePath().normalize();
        String names =
                files.stream()
                        .limit(MOST_NAMED)
                        .map(file -> base.relativize(file.toAbsolutePath().normalize()).toString())
                        .collect(Collectors.joining(", "));
        String more =
                files.size() > MOST_NAMED
                        ? " and %d more".formatted(files.size() - MOST_NAMED)
                        : "";
        return new CommandFailure(
                ExitCode.USAGE,
                "%s is a folder with %s: %s%s.".formatted(folder, contents, names, more));
    }

    private static List<Path> files(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.sorted().toList();
        }
    }

    /** What a person did who named neither a file nor a model of a hub. */
    private static String nothing(String named, Map<String, String> environment)
            throws InterruptedException {
        if (named.matches("(?i)https?://.*")) {
            return "%s is no address of a hub's model; fetch the file and publish that, with --url and its address if workers can fetch it from there."
                    .formatted(named);
        }
        Optional<String> beside = beside(named);
        if (beside.isPresent()) {
            return "There is no file %s; did you mean %s?".formatted(named, beside.get());
        }
        String similar = "";
        if (BARE.matcher(named).matches() && !named.toLowerCase(Locale.ROOT).endsWith(".gguf")) {
            try (WebClient web = WebClient.of(environment, CONNECT_TIME)) {
                similar =
                        new HubClient(web).similar(named.replace(":latest", "").replace(':', '-'));
            }
        }
        return similar.isEmpty()
                ? "%s is no file that can be read; name one that is there, or a hub's model as hf.co/USER/REPO:Q4_K_M."
                        .formatted(named)
                : "%s is no file that can be read; of a hub, take %s.".formatted(named, similar);
    }

    /** A model's file in the same folder whose name differs by a slip, or in its capitals. */
    private static Optional<String> beside(String named) {
        Map<String, String> there = new TreeMap<>();
        try {
            Path meant = Path.of(named).toAbsolutePath();
            for (Path file : files(meant.resolveSibling(""))) {
                String name = String.valueOf(file.getFileName());
                String small = name.toLowerCase(Locale.ROOT);
                if (GgufFileName.isGguf(name)) {
                    there.put(small, name);
                }
            }
            return UsageErrors.nearest(String.valueOf(meant.getFileName()), there.keySet().stream())
                    .map(there::get)
                    .map(name -> Path.of(named).resolveSibling(name).toString());
        } catch (IOException | InvalidPathException e) {
            return Optional.empty();
        }
    }

    /** {@code models/tiny.gguf} reads like a repository, and is a file that is not there. */
    private static boolean meansFile(String named) {
        return named.toLowerCase(Locale.ROOT).endsWith(".gguf")
                && named.indexOf(':') < 0
                && named.split("/", -1).length <= 2;
    }

    @SuppressWarnings("MustBeClosedChecker") // the model closes it, or it is closed below
    private static ModelOrigin atHub(
            HubName name, Map<String, String> environment, Consumer<String> note)
            throws IOException, StoreException, InterruptedException {
        WebClient web = WebClient.of(environment, CONNECT_TIME);
        boolean kept = false;
        try {
            HubModel found = new HubClient(web).find(name);
            if (found.restricted() && web.hub().token().isEmpty()) {
                throw new StoreException(new HubClient(web).restricted(found.repository()));
            }
            int files = found.files().size();
            note.accept(
                    "hf.co/%s: %s%s, %s, licence %s"
                            .formatted(
                                    found.repository(),
                                    found.fileName(),
                                    files == 1 ? "" : " and %d more".formatted(files - 1),
                                    HumanFormat.bytes(found.bytes()),
                                    found.licence().isEmpty() ? "not said" : found.licence()));
            RemoteModel model = RemoteModel.open(found, web);
            kept = true;
            note.accept(described(model.model()));
            return model;
        } finally {
            if (!kept) {
                web.close();
            }
        }
    }

    private static String described(GgufModel model) {
        return "Architecture %s. All of it is read through here once, for its digests; nothing is kept."
                .formatted(architecture(model));
    }

    private static String architecture(GgufModel model) {
        return model.metadata().text("general.architecture").orElse("not said");
    }
}
