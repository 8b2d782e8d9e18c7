package coop.sahkar.worker.agent.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.Stream;

/** Applies the limits of this process's control groups: a container's, or a systemd unit's. */
final class Cgroups {
    private Cgroups() {}

    /**
     * Returns the resources that are left under the limits of the group and all its ancestors.
     *
     * @param root the root of the file system
     */
    static Machine limit(Machine machine, Path root) {
        Machine limited = machine;
        for (String line : readLines(root.resolve("proc/self/cgroup"))) {
            // ID:CONTROLLERS:PATH; version 2 has one hierarchy, which names no controllers.
            String[] fields = line.split(":", 3);
            if (fields.length < 3) {
                continue;
            }
            Path mount = root.resolve("sys/fs/cgroup").resolve(fields[1]);
            Path group = mount.resolve(fields[2].replaceFirst("^/", "")).normalize();
            for (; group != null && group.startsWith(mount); group = group.getParent()) {
                limited = limitTo(limited, group);
            }
        }
        return limited;
    }

    private static Machine limitTo(Machine machine, Path group) {
        long limit =
                Stream.of("memory.max", "memory.high", "memory.limit_in_bytes")
                        .flatMapToLong(file -> field(group, file, 0).stream())
                        .min()
                        .orElse(Long.MAX_VALUE);
        long memory = Math.min(machine.memoryBytes(), limit);
        long available = Math.clamp(limit - usedBytes(group), 0, machine.availableBytes());
        long quota =
                field(group, "cpu.max", 0).orElse(field(group, "cpu.cfs_quota_us", 0).orElse(0));
        long period =
                field(group, "cpu.max", 1).orElse(field(group, "cpu.cfs_period_us", 0).orElse(0));
        // Rounded down: llama.cpp's threads spin, so one that is throttled stalls them all.
        int cores =
                quota > 0 && period > 0
                        ? Math.clamp(quota / period, 1, machine.cores())
                        : machine.cores();
        return new Machine(memory, available, cores);
    }

    /** The group's memory use without its page cache, which the kernel reclaims. */
    private static long usedBytes(Path group) {
        long used =
                field(group, "memory.current", 0)
                        .orElse(field(group, "memory.usage_in_bytes", 0).orElse(0));
        for (String line : readLines(group.resolve("memory.stat"))) {
            if (line.matches("(in)?active_file \\d{1,18}")) {
                used -= Long.parseLong(line.substring(line.indexOf(' ') + 1));
            }
        }
        return Math.max(0, used);
    }

    /** A number in a file's first line; empty for "max", -1 and other values that mean no limit. */
    private static OptionalLong field(Path group, String file, int index) {
        List<String> lines = readLines(group.resolve(file));
        String[] fields = lines.isEmpty() ? new String[0] : lines.getFirst().split(" ", -1);
        return index < fields.length && fields[index].matches("\\d{1,18}")
                ? OptionalLong.of(Long.parseLong(fields[index]))
                : OptionalLong.empty();
    }

    /** The lines of a kernel file; empty if this system lacks it. */
    static List<String> readLines(Path path) {
        try {
            return Files.readAllLines(path);
        } catch (IOException e) {
            return List.of();
        }
    }
}
