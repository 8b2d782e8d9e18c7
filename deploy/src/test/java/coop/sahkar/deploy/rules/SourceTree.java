package coop.sahkar.deploy.rules;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** The repository's source files, independent of the working directory. */
final class SourceTree {
    private static final List<String> IGNORED_FOLDERS =
            List.of("target", ".git", ".idea", ".vscode");

    private SourceTree() {}

    /** Returns the root folder of the Maven reactor. */
    static Path root() {
        Path folder = Path.of("").toAbsolutePath();
        while (!Files.exists(folder.resolve("mvnw"))) {
            folder = folder.getParent();
            if (folder == null) {
                throw new IllegalStateException("no mvnw above " + Path.of("").toAbsolutePath());
            }
        }
        return folder;
    }

    /** Returns all files except build output and tool metadata. */
    static List<Path> files() {
        try (Stream<Path> all = Files.walk(root())) {
            return all.filter(Files::isRegularFile).filter(SourceTree::isSource).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static List<Path> javaFiles() {
        return files().stream().filter(path -> path.toString().endsWith(".java")).toList();
    }

    static String read(Path path) {
        try {
            return Files.readString(path);
        } catch (IOException e) {
            throw new UncheckedIOException(path.toString(), e);
        }
    }

    static String relative(Path path) {
        return root().relativize(path).toString();
    }

    private static boolean isSource(Path path) {
        for (Path part : root().relativize(path)) {
            if (IGNORED_FOLDERS.contains(part.toString())) {
                return false;
            }
        }
        return true;
    }
}
