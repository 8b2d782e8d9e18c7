package coop.sahkar.donor;

import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.MemoryUse;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.DoubleStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import oshi.SystemInfo;
import oshi.hardware.CentralProcessor.TickType;
import oshi.hardware.GpuStats;
import oshi.hardware.GraphicsCard;
import oshi.hardware.HardwareAbstractionLayer;
import oshi.hardware.PowerSource;

/** Reads this machine's load and power source with OSHI, which is loaded at the first use. */
public final class SystemSensors implements Sensors {
    private static final String SYSTEM = System.getProperty("os.name");

    /** OSHI passes on the ticks of macOS, which are hundredths of a second. */
    private static final int MAC_TICK_MILLIS = 10;

    private static final List<String> NVIDIA_LOAD =
            List.of("nvidia-smi", "--query-gpu=utilization.gpu", "--format=csv,noheader,nounits");
    private static final Duration NVIDIA_TIMEOUT = Duration.ofSeconds(2);

    private final InputIdleTime input = new InputIdleTime();
    private @Nullable HardwareAbstractionLayer hardware;
    private @Nullable List<GpuStats> gpus;
    private long busyMillis;
    private long totalMillis;

    private HardwareAbstractionLayer hardware() {
        if (hardware == null) {
            hardware = new SystemInfo().getHardware();
        }
        return hardware;
    }

    @Override
    public Optional<Duration> inputIdleTime() {
        return input.read();
    }

    @Override
    public double otherCpuLoad() {
        return otherCpuLoad(
                hardware().getProcessor().getSystemCpuLoadTicks(),
                SYSTEM,
                ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO).toMillis());
    }

    double otherCpuLoad(long[] systemTicks, String system, long own) {
        long[] ticks =
                LongStream.of(systemTicks)
                        .map(tick -> system.startsWith("Mac") ? tick * MAC_TICK_MILLIS : tick)
                        .toArray();
        long total = LongStream.of(ticks).sum();
        long busy =
                total
                        - ticks[TickType.IDLE.getIndex()]
                        - ticks[TickType.IOWAIT.getIndex()]
                        - ticks[TickType.STEAL.getIndex()]
                        - own;
        double load =
                totalMillis == 0 || total <= totalMillis
                        ? 0
                        : (double) (busy - busyMillis) / (total - totalMillis);
        busyMillis = busy;
        totalMillis = total;
        return Math.clamp(load, 0, 1);
    }

    @Override
    public OptionalDouble gpuLoad() {
        if (gpus == null) {
            gpus =
                    Machine.mayHaveGpus()
                            ? hardware().getGraphicsCards().stream()
                                    .map(GraphicsCard::createStatsSession)
                                    .toList()
                            : List.of();
        }
        double[] percent = gpus.stream().mapToDouble(GpuStats::getGpuUtilization).toArray();
        boolean unreported = DoubleStream.of(percent).anyMatch(value -> value < 0);
        return busiest(
                percent, unreported ? Programs.output(NVIDIA_LOAD, NVIDIA_TIMEOUT).orElse("") : "");
    }

    /**
     * Combines the reports.
     *
     * @param percent from OSHI, with -1 for a card whose driver it cannot ask, as NVIDIA's on Linux
     */
    static OptionalDouble busiest(double[] percent, String nvidiaReport) {
        DoubleStream nvidia =
                nvidiaReport
                        .lines()
                        .map(String::strip)
                        .filter(line -> line.matches("\\d{1,3}"))
                        .mapToDouble(Double::parseDouble);
        return percent.length == 0
                ? OptionalDouble.of(0)
                : DoubleStream.concat(DoubleStream.of(percent), nvidia)
                        .filter(value -> value >= 0)
                        .map(value -> value / 100)
                        .max();
    }

    @Override
    public MemoryUse memory() {
        return MemoryUse.read();
    }

    @Override
    public boolean isOnBattery() {
        if (SYSTEM.startsWith("Linux")) {
            return isOnBattery(Path.of("/sys/class/power_supply"));
        }
        List<PowerSource> sources = hardware().getPowerSources();
        return sources.stream().noneMatch(PowerSource::isPowerOnLine)
                && sources.stream().anyMatch(PowerSource::isDischarging);
    }

    /** OSHI ignores mains adapters on Linux, and counts the battery of a wireless mouse. */
    static boolean isOnBattery(Path supplies) {
        List<Path> own =
                Stream.ofNullable(supplies.toFile().listFiles())
                        .flatMap(Stream::of)
                        .map(File::toPath)
                        .filter(supply -> !attribute(supply, "scope").equals("Device"))
                        .toList();
        return own.stream().anyMatch(supply -> attribute(supply, "status").equals("Discharging"))
                && own.stream()
                        .noneMatch(supply ->
                                !attribute(supply, "type").matches("Battery|UPS")
                                        && attribute(supply, "online").matches("[12]"));
    }

    private static String attribute(Path supply, String name) {
        try {
            return Files.readString(supply.resolve(name)).strip();
        } catch (IOException _) {
            return ""; // Each driver has its own attributes.
        }
    }
}
