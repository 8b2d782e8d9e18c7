package coop.sahkar.coordinator.gateway.download;

import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.zip.GZIPOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The archives that installers download. Each is packed at its first request after the coordinator
 * starts, one at a time, so a pool that no installer contacts does no work.
 *
 * <p>The names are {@code sahkar}, and {@code llama-PLATFORM}, {@code gpu-PLATFORM} and {@code
 * java-PLATFORM}. All unpack into the same folder.
 */
final class Archives implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Archives.class);

    private static final String PROGRAM = "sahkar";
    static final List<String> PLATFORMS =
            List.of("linux-x64", "linux-arm64", "mac-x64", "mac-arm64", "windows-x64");
    private static final int BUFFER_BYTES = 64 * 1024;

    /** A packed archive. */
    record Archive(String name, Path file, String sha256, long bytes, long unpackedBytes) {}

    /** Produces an archive; empty if the distribution has nothing to put in it. */
    private interface Packer {
        Optional<Archive> pack() throws IOException, InterruptedException;
    }

    private final DownloadSource source;
    private final Map<String, Packer> packers = new HashMap<>();
    private final Map<String, CompletableFuture<Optional<Archive>>> results = new HashMap<>();
    private final ExecutorService executor =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().name("installer-archives").daemon().factory());

    /** Confined to the executor's thread. */
    private boolean cacheCleared;

    Archives(DownloadSource source) {
        this.source = source;
        Path home = source.distribution();
        packers.put(PROGRAM, () -> pack(PROGRAM, DonorFiles.program(home)));
        for (String platform : PLATFORMS) {
            String llama = "llama-" + platform;
            String gpu = "gpu-" + platform;
            packers.put(llama, () -> pack(llama, DonorFiles.llama(home, platform, false)));
            packers.put(gpu, () -> pack(gpu, DonorFiles.llama(home, platform, true)));
        }
        String java = "java-" + JavaRuntime.platform();
        packers.put(java, () -> packRuntime(java));
    }

    /** The platforms for which the distribution has a current llama.cpp. */
    List<String> platforms() {
        Path llama = source.distribution().resolve("lib/llama");
        return PLATFORMS.stream().filter(name -> Files.isDirectory(llama.resolve(name))).toList();
    }

    /** Starts packing what a donor with this machine's platform needs. */
    void prepare() {
        String platform = JavaRuntime.platform();
        for (String name : List.of(PROGRAM, "llama-" + platform, "java-" + platform)) {
            var _ = get(name);
        }
    }

    /** Returns an archive, or empty if there is none. The next call retries a failed one. */
    synchronized CompletableFuture<Optional<Archive>> get(String name) {
        Packer packer = packers.get(name);
        if (packer == null || executor.isShutdown()) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
        CompletableFuture<Optional<Archive>> previous = results.get(name);
        if (previous != null && !isUnusable(previous)) {
            return previous.copy();
        }
        CompletableFuture<Optional<Archive>> result = new CompletableFuture<>();
        results.put(name, result);
        executor.execute(() -> run(name, packer, result));
        return result.copy();
    }

    /** True if packing failed, or the file has been deleted since. */
    private static boolean isUnusable(CompletableFuture<Optional<Archive>> result) {
        return result.isCompletedExceptionally()
                || result.getNow(Optional.empty()).filter(a -> !Files.exists(a.file())).isPresent();
    }

    private void run(String name, Packer packer, CompletableFuture<Optional<Archive>> result) {
        try {
            if (!cacheCleared) {
                FileTrees.delete(source.cache());
                cacheCleared = true;
            }
            Files.createDirectories(source.cache());
            result.complete(packer.pack());
        } catch (IOException | RuntimeException e) {
            LOG.warn("Cannot pack the download {} in {}: {}", name, source.cache(), e.toString());
            result.completeExceptionally(e);
        } catch (InterruptedException e) {
            result.completeExceptionally(e);
            Thread.currentThread().interrupt();
        }
    }

    private Optional<Archive> packRuntime(String name) throws IOException, InterruptedException {
        Path image = source.cache().resolve("runtime");
        try {
            try {
                JavaRuntime.link(source.javaHome(), image);
            } catch (IOException e) {
                LOG.warn(
                        "Donors without Java will download a full JDK from Adoptium, because this"
                                + " coordinator cannot make a runtime for them ({}). Run it on a"
                                + " JDK that has jlink, such as Eclipse Temurin.",
                        e.getMessage());
                return Optional.empty();
            }
            return pack(name, DonorFiles.runtime(image));
        } finally {
            FileTrees.delete(image);
        }
    }

    private Optional<Archive> pack(String name, SortedMap<String, Path> files) throws IOException {
        if (files.isEmpty()) {
            return Optional.empty();
        }
        Path file = source.cache().resolve(name + ".tar.gz");
        MessageDigest digest = Sha256.newDigest();
        long unpackedBytes;
        try (OutputStream digested = new DigestOutputStream(Files.newOutputStream(file), digest);
                OutputStream out = new GZIPOutputStream(digested, BUFFER_BYTES)) {
            unpackedBytes = TarWriter.write(files, out);
        } catch (IOException e) {
            Files.deleteIfExists(file);
            throw e;
        }
        return Optional.of(
                new Archive(name, file, Sha256.hex(digest), Files.size(file), unpackedBytes));
    }

    @Override
    public synchronized void close() {
        executor.shutdownNow();
    }
}
