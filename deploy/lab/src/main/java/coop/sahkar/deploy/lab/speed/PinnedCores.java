package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.BenchException;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Divides this machine's cores into machines that share none. Linux only. */
public final class PinnedCores {
    private static final String ALLOWED = "Cpus_allowed:";

    /** A thread that ends while its process is being pinned makes taskset fail. */
    private static final int MAX_ATTEMPTS = 3;

    /** One processor of each physical core that this process may use. */
    private final List<String> processors;

    private PinnedCores(List<String> processors) {
        this.processors = processors;
    }

    public static PinnedCores read() throws IOException {
        Path status = Path.of("/proc/self/status");
        if (!Files.exists(status)) {
            throw new BenchException("Cores can be pinned only on Linux. Add --emulated-gpu.");
        }
        String line =
                Files.readAllLines(status).stream()
                        .filter(each -> each.startsWith(ALLOWED))
                        .findFirst()
                        .orElseThrow();
        BigInteger mask =
                new BigInteger(line.substring(ALLOWED.length()).replace(",", "").strip(), 16);
        Map<String, String> byCore = new LinkedHashMap<>();
        for (int i = 0; i < mask.bitLength(); i++) {
            Path siblings =
                    Path.of("/sys/devices/system/cpu/cpu" + i, "topology/thread_siblings_list");
            if (mask.testBit(i)) {
                byCore.putIfAbsent(
                        Files.exists(siblings) ? Files.readString(siblings) : "" + i, "" + i);
            }
        }
        return new PinnedCores(List.copyOf(byCore.values()));
    }

    public int count() {
        return processors.size();
    }

    /** Confines a process to one of the machines, which have this many cores each. */
    void pin(long pid, int machine, int cores) throws IOException, InterruptedException {
        String list = String.join(",", processors.subList(machine * cores, (machine + 1) * cores));
        ProcessBuilder taskset =
                new ProcessBuilder(
                                "taskset",
                                "--all-tasks",
                                "--pid",
                                "--cpu-list",
                                list,
                                Long.toString(pid))
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD);
        for (int attempt = 1; taskset.start().waitFor() != 0; attempt++) {
            if (attempt == MAX_ATTEMPTS) {
                throw new BenchException(
                        "taskset cannot pin process %d to the processors %s. Add --emulated-gpu."
                                .formatted(pid, list));
            }
        }
    }
}
