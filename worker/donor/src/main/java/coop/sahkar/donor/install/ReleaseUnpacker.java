package coop.sahkar.donor.install;

import coop.sahkar.base.LlamaArchive;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.zip.GZIPInputStream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/** Takes the libraries and licences out of llama.cpp's release archives, into one flat folder. */
final class ReleaseUnpacker {
    private static final Pattern NEEDED =
            Pattern.compile(
                    "LICENSE[\\w.-]*|(?!.*(-impl|llama-common))\\w[\\w.+-]*\\.(so[\\d.]*|dylib|dll)");

    private static final Pattern CUDA = Pattern.compile("(lib)?(ggml-cuda|cudart|cublas).*");

    /** They go to a folder of their own, so that a worker without a GPU need not load them. */
    private static final Pattern GPU = Pattern.compile("(lib)?ggml-vulkan.*|" + CUDA.pattern());

    private ReleaseUnpacker() {}

    /** Of a CUDA archive, only the backend and its runtime are taken. */
    static void unpack(LlamaArchive archive, Path file, Path folder) throws IOException {
        if (archive.path().endsWith(".zip")) {
            try (ZipFile zip = new ZipFile(file.toFile())) {
                for (ZipEntry entry :
                        zip.stream().filter(one -> isNeeded(archive, one.getName())).toList()) {
                    Files.copy(zip.getInputStream(entry), emptyTarget(folder, entry.getName()));
                }
            }
            return;
        }
        try (InputStream in = new BufferedInputStream(Files.newInputStream(file));
                TarArchiveInputStream tar = new TarArchiveInputStream(new GZIPInputStream(in))) {
            for (TarArchiveEntry entry; (entry = tar.getNextEntry()) != null; ) {
                if (!isNeeded(archive, entry.getName())) {
                    continue;
                }
                Path target = emptyTarget(folder, entry.getName());
                if (entry.isSymbolicLink()) {
                    Files.createSymbolicLink(target, Path.of(fileName(entry.getLinkName())));
                } else {
                    Files.copy(tar, target);
                }
            }
        }
    }

    private static boolean isNeeded(LlamaArchive archive, String path) {
        String name = fileName(path);
        return NEEDED.matcher(name).matches()
                && (!archive.backend().startsWith("cuda") || CUDA.matcher(name).matches());
    }

    private static Path emptyTarget(Path folder, String path) throws IOException {
        String name = fileName(path);
        Path target =
                Files.createDirectories(
                                GPU.matcher(name).matches() ? folder.resolve("cards") : folder)
                        .resolve(name);
        Files.deleteIfExists(target);
        return target;
    }

    private static String fileName(String path) {
        return path.replaceFirst(".*[/\\\\]", "");
    }
}
