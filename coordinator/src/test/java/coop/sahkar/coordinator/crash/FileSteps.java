package coop.sahkar.coordinator.crash;

import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileNotFoundException;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;

/**
 * Hooks that run in a process under test before each file system change. Each hook reports the step
 * to the parent process on stdout and waits for a byte on stdin, which may declare the disk full
 * from then on. Loaded by the boot class loader, because JDK classes call it.
 */
public final class FileSteps {
    /** The reply that declares the disk full. */
    public static final int FULL = 2;

    private static final int CREATE = 0x40;
    private static final int TRUNCATE = 0x200;
    private static final int READ_ONLY = 1;
    private static final String NO_SPACE = "No space left on device";
    private static final FileOutputStream OUT = new FileOutputStream(FileDescriptor.out);
    private static final FileInputStream IN = new FileInputStream(FileDescriptor.in);
    private static final ThreadLocal<Boolean> REPORTING = ThreadLocal.withInitial(() -> false);
    private static volatile boolean armed;
    private static volatile boolean full;
    private static volatile int attempted;
    private static volatile int acknowledged;

    private FileSteps() {}

    /** Starts reporting steps. */
    public static void arm() {
        armed = true;
    }

    /** Stops reporting steps. */
    public static void disarm() {
        armed = false;
    }

    /** Records how many commands were sent to the log. */
    public static void attempt(int commands) {
        attempted = commands;
    }

    /** Records how many commands were acknowledged. */
    public static void acknowledge(int commands) {
        acknowledged = commands;
    }

    /** Reports the end of the program. */
    public static void end() {
        full = false;
        step("end");
        disarm();
    }

    /** Called before a file is opened with these open(2) flags. */
    public static void open(int flags) throws IOException {
        if ((flags & CREATE) != 0) {
            grow("open");
        } else if ((flags & TRUNCATE) != 0) {
            step("open");
        }
    }

    /**
     * Called before a file is opened by a method that can only throw {@link FileNotFoundException}.
     */
    public static void stream(String operation) throws FileNotFoundException {
        if (full() || !proceed(operation)) {
            throw new FileNotFoundException(NO_SPACE);
        }
    }

    /** Called before a random access file is opened, with the JDK's numeric mode. */
    public static void random(int mode) throws FileNotFoundException {
        if (mode != READ_ONLY) {
            stream("open");
        }
    }

    /** Called before bytes are written to a stream. */
    public static void output(FileOutputStream stream) throws IOException {
        FileDescriptor to = stream.getFD();
        if (to != FileDescriptor.out && to != FileDescriptor.err) {
            grow("write");
        }
    }

    /** Called before a change that needs disk space. */
    public static void grow(String operation) throws IOException {
        if (full() || !proceed(operation)) {
            throw new IOException(NO_SPACE);
        }
    }

    /** Called before a change that needs no disk space. */
    public static void step(String operation) {
        if (!full()) {
            var _ = proceed(operation);
        }
    }

    private static boolean full() {
        return full && !REPORTING.get();
    }

    /** Reports the step; returns false if the disk is full. */
    private static boolean proceed(String operation) {
        if (!armed || REPORTING.get()) {
            return true;
        }
        REPORTING.set(true);
        try {
            return report(operation);
        } finally {
            REPORTING.set(false);
        }
    }

    /** Synchronized so that threads report one step at a time. */
    private static synchronized boolean report(String operation) {
        try {
            String line = operation + " " + acknowledged + " " + attempted + "\n";
            OUT.write(line.getBytes(StandardCharsets.US_ASCII));
            int reply = IN.read();
            if (reply < 0) {
                Runtime.getRuntime().halt(3); // the parent process is gone
            }
            full = reply == FULL;
            return reply != FULL;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
