package coop.sahkar.worker.agent.config;

import com.sun.management.OperatingSystemMXBean;
import java.io.File;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import oshi.SystemInfo;
import oshi.hardware.CentralProcessor.PhysicalProcessor;
import oshi.hardware.HardwareAbstractionLayer;

/**
 * The resources that this machine can lend.
 *
 * @param memoryBytes the total memory
 * @param availableBytes the memory that is available without swapping
 * @param cores the physical cores that this process may use, without efficiency cores
 */
public record Machine(long memoryBytes, long availableBytes, int cores) {
    /**
     * Device nodes that indicate a GPU on Linux. Loading drivers costs 60 MB even if none is found.
     */
    private static final List<Path> DEVICE_PATHS =
            Stream.of("/dev/dri", "/dev/nvidiactl", "/dev/kfd", "/dev/dxg").map(Path::of).toList();

    /** How a user gets the GPUs for good. */
    public static final String GPU_ACCESS_REMEDY =
            "run 'sudo usermod -aG render $USER', and restart the machine";

    private static final Path MEMINFO = Path.of("/proc/meminfo");

    private static final Pattern CPU_RANGE = Pattern.compile("([0-9]{1,5})(?:-([0-9]{1,5}))?");

    /** A core with less than this share of the fastest one's capacity is an efficiency core. */
    private static final double MIN_CAPACITY_SHARE = 0.7;

    private static final double LENT_SHARE_OF_AVAILABLE = 0.7;
    private static final double LENT_SHARE_OF_MEMORY = 0.6;

    /** Detects this machine's resources. Linux needs no native library for that. */
    public static Machine read() {
        int processors = Runtime.getRuntime().availableProcessors();
        if (!isLinux()) {
            // On macOS, the JDK counts only free pages, and not those that can be reclaimed.
            HardwareAbstractionLayer hardware = new SystemInfo().getHardware();
            List<Integer> classes =
                    hardware.getProcessor().getPhysicalProcessors().stream()
                            .map(PhysicalProcessor::getEfficiency)
                            .toList();
            return new Machine(
                    hardware.getMemory().getTotal(),
                    hardware.getMemory().getAvailable(),
                    countPerformanceCores(classes, processors));
        }
        return readLinux(countLinuxCores(Path.of("/"), processors));
    }

    static Machine readLinux(int cores) {
        OperatingSystemMXBean system =
                ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        long memory = system.getTotalMemorySize();
        long available =
                parseAvailableBytes(Cgroups.readLines(MEMINFO), system.getFreeMemorySize());
        return Cgroups.limit(new Machine(memory, Math.min(memory, available), cores), Path.of("/"));
    }

    static boolean isLinux() {
        return System.getProperty("os.name").startsWith("Linux");
    }

    /** Whether the machine may have GPUs, whose memory is not counted here. */
    public static boolean mayHaveGpus() {
        return !isLinux()
                || System.getenv("GGML_VK_VISIBLE_DEVICES") != null
                || DEVICE_PATHS.stream().anyMatch(Files::exists);
    }

    /** True if GPUs have render nodes that this user may not open, as before a local login. */
    public static boolean isGpuAccessDenied() {
        File[] nodes = new File("/dev/dri").listFiles((_, name) -> name.startsWith("renderD"));
        return nodes != null
                && nodes.length > 0
                && Stream.of(nodes).noneMatch(File::canWrite)
                && !Files.exists(Path.of("/dev/nvidiactl"));
    }

    /** The memory to lend if the donor sets no amount. */
    public long defaultLentBytes() {
        return (long)
                Math.min(
                        availableBytes * LENT_SHARE_OF_AVAILABLE,
                        memoryBytes * LENT_SHARE_OF_MEMORY);
    }

    static long parseAvailableBytes(List<String> meminfo, long fallback) {
        return parseBytes(meminfo, "MemAvailable:", fallback);
    }

    static long parseBytes(List<String> lines, String label, long fallback) {
        for (String line : lines) {
            String[] fields = line.split("\\s+", -1);
            if (fields.length >= 2 && fields[0].equals(label)) {
                return Long.parseLong(fields[1]) * 1024;
            }
        }
        return fallback;
    }

    /** Counts the performance cores, which Intel's hybrid processors list, and ARM's rate. */
    static int countLinuxCores(Path root, int processors) {
        int cores =
                countPhysicalCores(
                        Cgroups.readLines(root.resolve("proc/cpuinfo")), Integer.MAX_VALUE);
        // An efficiency core has one hardware thread.
        int efficient =
                Cgroups.readLines(root.resolve("sys/devices/cpu_atom/cpus")).stream()
                        .flatMap(line -> CPU_RANGE.matcher(line).results())
                        .mapToInt(range ->
                                range.group(2) == null
                                        ? 1
                                        : Integer.parseInt(range.group(2))
                                                - Integer.parseInt(range.group(1))
                                                + 1)
                        .sum();
        List<Integer> capacities =
                IntStream.range(0, processors)
                        .mapToObj(cpu ->
                                root.resolve("sys/devices/system/cpu/cpu" + cpu + "/cpu_capacity"))
                        .flatMap(file -> Cgroups.readLines(file).stream())
                        .filter(line -> line.matches("[0-9]{1,9}"))
                        .map(Integer::valueOf)
                        .toList();
        int max = capacities.stream().max(Integer::compare).orElse(0);
        int slow =
                (int)
                        capacities.stream()
                                .filter(capacity -> capacity < MIN_CAPACITY_SHARE * max)
                                .count();
        return Math.clamp(
                efficient > 0 ? cores - efficient : Math.min(cores, processors - slow),
                1,
                processors);
    }

    /**
     * Counts physical cores, because the hardware threads of one core share its arithmetic units.
     */
    static int countPhysicalCores(List<String> cpuinfo, int processors) {
        Set<String> cores = new HashSet<>();
        String socket = "";
        for (String line : cpuinfo) {
            if (line.startsWith("physical id")) {
                socket = line;
            } else if (line.startsWith("core id")) {
                cores.add(socket + line);
            }
        }
        return cores.isEmpty() ? processors : Math.min(cores.size(), processors);
    }

    /**
     * Counts the cores above the lowest class, because llama.cpp's threads wait for the slowest.
     *
     * @param classes the performance class of each core; higher is faster
     */
    static int countPerformanceCores(List<Integer> classes, int processors) {
        if (classes.isEmpty()) {
            return processors;
        }
        int faster = classes.size() - Collections.frequency(classes, Collections.min(classes));
        return Math.min(faster == 0 ? classes.size() : faster, processors);
    }
}
