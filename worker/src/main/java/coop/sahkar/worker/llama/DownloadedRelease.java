package coop.sahkar.worker.llama;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Optional;

/**
 * The llama.cpp that {@code sahkar llama} has installed. The file {@code current} names its folder,
 * and is written last, so that an unfinished installation is never used.
 *
 * @param root the folder of the releases and their unfinished downloads
 */
public record DownloadedRelease(Path root) {
    /**
     * The versions of a donor's installation share one, so that an upgrade does not fetch CUDA
     * again.
     */
    public static DownloadedRelease of(Path home) {
        return new DownloadedRelease(
                home.resolve(
                                Files.isRegularFile(home.resolve("archives"))
                                        ? "../../llama"
                                        : "llama")
                        .normalize());
    }

    /** The folder of the release in use; empty if there is none. */
    public Optional<Path> current() {
        try {
            return Optional.of(Files.readString(root.resolve("current")).strip())
                    .filter(name -> name.matches("[\\w-]+"))
                    .map(root::resolve)
                    .filter(Files::isDirectory);
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /** Makes workers use a folder of {@link #root} from their next start on. */
    public void setCurrent(Path folder) throws IOException {
        Path next = Files.writeString(root.resolve("current.new"), folder.getFileName() + "\n");
        Files.move(next, root.resolve("current"), StandardCopyOption.ATOMIC_MOVE);
    }
}
