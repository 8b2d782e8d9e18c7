package coop.sahkar.deploy.cli;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.function.Function;

/** Runs {@code sahkar} commands in the test's JVM, which is faster than starting a process. */
public final class InProcessCli {
    /** The exit code and output of a command. */
    public record Run(int exitCode, String out, String err) {}

    /** The output streams of a thread, inherited by the threads that it starts. */
    private record Capture(OutputStream out, OutputStream err) {}

    private static final InheritableThreadLocal<Capture> CAPTURE = new InheritableThreadLocal<>();

    static {
        PrintStream out = System.out;
        PrintStream err = System.err;
        System.setOut(perThread(out, Capture::out));
        System.setErr(perThread(err, Capture::err));
    }

    private InProcessCli() {}

    /** Runs a command to completion. */
    public static Run run(Map<String, String> environment, String... arguments) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        CAPTURE.set(new Capture(out, err));
        try {
            int exitCode = Sahkar.run(arguments, environment);
            return new Run(
                    exitCode,
                    out.toString(StandardCharsets.UTF_8),
                    err.toString(StandardCharsets.UTF_8));
        } finally {
            CAPTURE.remove();
        }
    }

    private static PrintStream perThread(
            OutputStream fallback, Function<Capture, OutputStream> selector) {
        return new PrintStream(
                new PerThreadStream(fallback, selector), true, StandardCharsets.UTF_8);
    }

    /**
     * Routes output to the current thread's capture, if any, because other tests run concurrently.
     */
    private static final class PerThreadStream extends OutputStream {
        private final OutputStream fallback;
        private final Function<Capture, OutputStream> selector;

        PerThreadStream(OutputStream fallback, Function<Capture, OutputStream> selector) {
            this.fallback = fallback;
            this.selector = selector;
        }

        private OutputStream stream() {
            Capture capture = CAPTURE.get();
            return capture == null ? fallback : selector.apply(capture);
        }

        @Override
        public void write(int one) throws IOException {
            stream().write(one);
        }

        @Override
        public void write(byte[] bytes, int from, int count) throws IOException {
            stream().write(bytes, from, count);
        }

        @Override
        public void flush() throws IOException {
            stream().flush();
        }
    }
}
