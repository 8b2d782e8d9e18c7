package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** Builds small C libraries that tests inject into a process with {@code LD_PRELOAD}. */
final class Preload {
    private static final Path SOURCES = Path.of("src/test").toAbsolutePath();

    private Preload() {}

    /**
     * Compiles a shared library.
     *
     * @param source a path relative to {@code src/test}
     * @throws IOException if compilation fails or there is no C compiler
     */
    static Path compile(String source, Path library) throws IOException, InterruptedException {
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
