package coop.sahkar.deploy.lab.common;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.stream.Stream;

/** Reads machine and process statistics from the operating system, where available. */
public final class SystemInfo {
    private SystemInfo() {}

    /** The one-minute load average; negative if unknown. */
    public static double loadAverage() {
        return ManagementFactory.getOperatingSystemMXBean().getSystemLoadAverage();
    }

    public static String cpuName() {
        return readField(Path.of("/proc/cpuinfo"), "model name")
                .orElse(System.getProperty("os.arch"));
    }

    /** A process's resident set size in bytes; 0 if unknown. */
    public static long residentBytes(long pid) {
        return readField(Path.of("/proc", Long.toString(pid), "status"), "VmRSS")
                .map(value -> Long.parseLong(value.replaceAll("\\D", "")) * 1024)
                .orElse(0L);
    }

    /** The CPU time that a process has used, in nanoseconds; 0 if unknown. */
    public static long cpuNanos(long pid) {
        return ProcessHandle.of(pid)
                .flatMap(process -> process.info().totalCpuDuration())
                .map(Duration::toNanos)
                .orElse(0L);
    }

    private static Optional<String> readField(Path file, String key) {
        try (Stream<String> lines = Files.lines(file)) {
            return lines.filter(line -> line.startsWith(key))
                    .map(line -> line.substring(line.indexOf(':') + 1).strip())
                    .findFirst();
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
