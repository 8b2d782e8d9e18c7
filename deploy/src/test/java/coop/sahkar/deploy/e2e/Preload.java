package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** Small libraries in C that make a process see the world as a test wants it (LD_PRELOAD). */
final class Preload {
    private static final Path SOURCES = Path.of("src/test").toAbsolutePath();

    private Preload() {}

    /**
     * Compiles one.
     *
     * @param source below {@code src/test}
     * @throws IOException also if there is no C compiler
     */
    static Path compiled(String source, Path library) throws IOException, InterruptedException {
        String from = SOURCES.resolve(source).toString();
        Process compiler =
                new ProcessBuilder("cc", "-shared", "-fPIC", "-o", library.toString(), from, "-ldl")
                        .inheritIO()
                        .start();
        if (!compiler.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                || compiler.exitValue() != 0) {
            throw new IOException(from + " does not compile");
        }
        return library;
    }
}
