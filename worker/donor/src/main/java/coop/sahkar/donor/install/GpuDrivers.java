package coop.sahkar.donor.install;

import coop.sahkar.donor.Programs;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.llama.BundledRelease;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/**
 * What decides which build of llama.cpp suits a machine.
 *
 * @param nvidiaReport the output of {@link #NVIDIA_QUERY}; empty without NVIDIA's driver
 * @param vulkan whether the machine has a GPU and the Vulkan loader
 */
public record GpuDrivers(String platform, String nvidiaReport, boolean vulkan) {
    private static final List<String> NVIDIA_QUERY =
            List.of(
                    "nvidia-smi",
                    "--query-gpu=driver_version,compute_cap",
                    "--format=csv,noheader");

    /** A driver that is not in use yet takes seconds to start. */
    private static final Duration NVIDIA_TIMEOUT = Duration.ofSeconds(20);

    private static final Pattern NVIDIA_CARD =
            Pattern.compile("(?m)^\\s*(\\d{1,4})[\\d.]*,\\s*(\\d{1,2})\\.(\\d)");

    /**
     * What a CUDA build needs.
     *
     * @param capability the lowest compute capability, times ten
     */
    private record Cuda(String backend, int driver, int capability) {}

    private static final List<Cuda> CUDA =
            List.of(new Cuda("cuda13", 580, 75), new Cuda("cuda12", 525, 50));

    public static GpuDrivers detect() {
        String platform = BundledRelease.currentPlatform();
        boolean vulkan =
                platform.startsWith("windows")
                        ? Files.exists(
                                Path.of(
                                        System.getenv().getOrDefault("SystemRoot", ""),
                                        "System32",
                                        "vulkan-1.dll"))
                        : platform.startsWith("linux") && Machine.mayHaveGpus();
        return new GpuDrivers(
                platform, Programs.output(NVIDIA_QUERY, NVIDIA_TIMEOUT).orElse(""), vulkan);
    }

    /**
     * The backends to try, the best first. CUDA must support every NVIDIA card, or one would be
     * lost.
     */
    public List<String> backends() {
        List<MatchResult> cards = NVIDIA_CARD.matcher(nvidiaReport).results().toList();
        List<String> backends = new ArrayList<>();
        CUDA.stream()
                .filter(cuda ->
                        !cards.isEmpty()
                                && cards.stream()
                                        .allMatch(card ->
                                                Integer.parseInt(card.group(1)) >= cuda.driver()
                                                        && Integer.parseInt(
                                                                        card.group(2)
                                                                                + card.group(3))
                                                                >= cuda.capability()))
                .findFirst()
                .ifPresent(cuda -> backends.add(cuda.backend()));
        if (vulkan || !cards.isEmpty()) {
            backends.add("vulkan");
        }
        backends.add(platform.equals("mac-arm64") ? "metal" : "cpu");
        return backends;
    }
}
