package coop.sahkar.deploy.donor;

import coop.sahkar.worker.agent.config.Machine;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import oshi.SystemInfo;
import oshi.hardware.CentralProcessor.TickType;
import oshi.hardware.GpuStats;
import oshi.hardware.GraphicsCard;
import oshi.hardware.HardwareAbstractionLayer;
import oshi.hardware.PowerSource;

/** Reads this machine's load and power source with OSHI, which is loaded at the first use. */
public final class SystemSensors implements Sensors {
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
        long[] ticks = hardware().getProcessor().getSystemCpuLoadTicks();
        long total = LongStream.of(ticks).sum();
        long own =
                ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO).toMillis();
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
    public double gpuLoad() {
        if (gpus == null) {
            gpus =
                    Machine.mayHaveGpus()
                            ? hardware().getGraphicsCards().stream()
                                    .map(GraphicsCard::createStatsSession)
                                    .toList()
                            : List.of();
        }
        // OSHI gives a percentage, or -1 if the driver reports none.
        return Math.max(
                0, gpus.stream().mapToDouble(GpuStats::getGpuUtilization).max().orElse(0) / 100);
    }

    @Override
    public boolean isOnBattery() {
        List<PowerSource> sources = hardware().getPowerSources();
        return sources.stream().noneMatch(PowerSource::isPowerOnLine)
                && sources.stream().anyMatch(PowerSource::isDischarging);
    }
}
