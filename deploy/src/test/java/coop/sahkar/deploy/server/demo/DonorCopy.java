package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.gateway.download.DonorFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.SortedMap;
import java.util.stream.Stream;

/**
 * The files that a pool serves to a donor with Java and no GPU, laid out as its installer does.
 * They are hard links into the built distribution, made once per JVM.
 */
final class DonorCopy {
    static final Path FOLDER = create();

    private DonorCopy() {}

    private static Path create() {
        Path built = Distribution.folder();
        Path root = built.resolveSibling("donor-copy");
        Path version = root.resolve("versions/test");
        try {
            FileTrees.delete(root);
            SortedMap<String, Path> files = DonorFiles.program(built);
            try (Stream<Path> platforms = Files.list(built.resolve("lib/llama"))) {
                for (Path platform : platforms.toList()) {
                    files.putAll(DonorFiles.llama(built, platform.getFileName().toString(), false));
                }
            }
            for (Map.Entry<String, Path> file : files.entrySet()) {
                Path link = version.resolve(file.getKey());
                Files.createDirectories(link.getParent());
                Files.createLink(link, file.getValue().toRealPath());
            }
            Files.createFile(version.resolve("archives"));
            return Files.createSymbolicLink(root.resolve("current"), version);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
