package coop.sahkar.deploy.lab.crowd;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/** Reads another JVM's CPU time. */
final class ProcessCpu {
    private static final double TICKS_PER_SECOND = 100;

    /**
     * The index of a stat file's user time, counted from the field after the name. System time
     * follows.
     */
    private static final int USER_TIME = 11;

    private ProcessCpu() {}

    /** On Linux, leaves out the JIT compilers, which a long-running server hardly needs. */
    static double seconds(long pid) throws IOException {
        Path process = Path.of("/proc", Long.toString(pid));
        if (!Files.isDirectory(process)) {
            return ProcessHandle.of(pid)
                            .flatMap(handle -> handle.info().totalCpuDuration())
                            .orElse(Duration.ZERO)
                            .toMillis()
                    / 1e3;
        }
        long ticks = ticks(Files.readString(process.resolve("stat")));
        try (DirectoryStream<Path> threads = Files.newDirectoryStream(process.resolve("task"))) {
            for (Path thread : threads) {
                ticks -= compilerTicks(thread);
            }
        }
        return ticks / TICKS_PER_SECOND;
    }

    private static long compilerTicks(Path thread) {
        try {
            String stat = Files.readString(thread.resolve("stat"));
            return stat.contains("Compiler") ? ticks(stat) : 0;
        } catch (IOException _) {
            return 0; // the thread has ended
        }
    }

    private static long ticks(String stat) {
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
        return Long.parseLong(fields[USER_TIME]) + Long.parseLong(fields[USER_TIME + 1]);
    }
}
