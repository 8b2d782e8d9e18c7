package coop.sahkar.deploy.e2e;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Copies and deletes the data folders of stopped processes. */
final class Folders {
    private Folders() {}

    /** Copies a folder recursively. */
    static void copy(Path folder, Path target) throws IOException {
        List<Path> all;
        try (Stream<Path> files = Files.walk(folder)) {
            all = files.toList(); // parents come before their children
        }
        Files.createDirectories(target.getParent());
        for (Path file : all) {
            Files.copy(file, target.resolve(folder.relativize(file)));
        }
    }

    /** Deletes a folder recursively, if it exists. */
    static void delete(Path folder) throws IOException {
        if (!Files.exists(folder)) {
            return;
        }
        List<Path> all;
        try (Stream<Path> files = Files.walk(folder)) {
            all = files.sorted(Comparator.reverseOrder()).toList();
        }
        for (Path file : all) {
            Files.delete(file);
        }
    }
}
