package coop.sahkar.model.store.publish;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.model.store.disk.FileStamp;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The files of a model on a coordinator's own machine, which it serves in place. A file beside its
 * copies names them.
 *
 * @param paths the model's parts, MTP file and projector
 * @param stamps their {@link FileStamp}s; while those stay the same, the files are not read again
 */
public record OriginalFiles(List<Path> paths, String stamps) {
    /** Describes the files as they are now. */
    public static OriginalFiles of(List<Path> paths) {
        StringBuilder stamps = new StringBuilder();
        for (Path path : paths) {
            try {
                stamps.append(FileStamp.of(path).attributes());
            } catch (IOException _) {
                stamps.append("missing");
            }
        }
        return new OriginalFiles(
                paths.stream().map(Path::toAbsolutePath).toList(), stamps.toString());
    }

    /** True if the files still have these stamps. */
    public boolean isCurrent() {
        return equals(of(paths));
    }

    /** Reads what {@link #save} has written into {@link StoredCopy#PARENT}. */
    public static Optional<OriginalFiles> read(Path parent, String modelId) {
        try {
            List<String> lines = Files.readAllLines(file(parent, modelId));
            List<Path> paths = lines.stream().skip(1).map(URI::create).map(Path::of).toList();
            return paths.isEmpty()
                    ? Optional.empty()
                    : Optional.of(new OriginalFiles(paths, lines.getFirst()));
        } catch (IOException | IllegalArgumentException _) {
            return Optional.empty();
        }
    }

    public void save(Path parent, String modelId) throws IOException {
        StringBuilder text = new StringBuilder(stamps).append('\n');
        paths.forEach(path -> text.append(path.toUri()).append('\n'));
        AtomicFiles.write(
                file(DurableFiles.createDirectories(parent), modelId),
                text.toString().getBytes(StandardCharsets.UTF_8));
    }

    /** Forgets a model's files, which themselves are never deleted. */
    public static void forget(Path parent, String modelId) {
        var _ = file(parent, modelId).toFile().delete();
    }

    private static Path file(Path parent, String modelId) {
        return parent.resolve(modelId + ".files");
    }
}
