package coop.sahkar.worker.agent.config;

import coop.sahkar.base.process.WindowsProcess;
import java.nio.file.Path;
import java.util.List;
import oshi.SystemInfo;
import oshi.hardware.GlobalMemory;
import oshi.util.platform.mac.SysctlUtil;

/**
 * The machine's memory at one moment.
 *
 * @param ownBytes what this process holds, with the memory that a GPU's driver has pinned
 * @param underPressure whether the system reports a shortage that {@code availableBytes} hides
 */
public record MemoryUse(
        long totalBytes, long availableBytes, long ownBytes, boolean underPressure) {
    /** The value of macOS' pressure level at which it neither warns nor swaps. */
    private static final int MAC_PRESSURE_NORMAL = 1;

    /** Loaded at its first use, which Linux does without. */
    private static final class Oshi {
        static final SystemInfo SYSTEM = new SystemInfo();
    }

    public static MemoryUse read() {
        if (Machine.isLinux()) {
            Machine machine = Machine.readLinux(1);
            return new MemoryUse(
                    machine.memoryBytes(),
                    machine.availableBytes(),
                    ownBytes(Cgroups.readLines(Path.of("/proc/self/status"))),
                    false);
        }
        GlobalMemory memory = Oshi.SYSTEM.getHardware().getMemory();
        return new MemoryUse(
                memory.getTotal(),
                memory.getAvailable(),
                WindowsProcess.IS_WINDOWS
                        ? WindowsProcess.residentBytes()
                        : Oshi.SYSTEM.getOperatingSystem().getCurrentProcess().getResidentMemory(),
                isMacUnderPressure());
    }

    /** Linux counts the pinned memory of CUDA as shared. */
    static long ownBytes(List<String> processStatus) {
        return Machine.parseBytes(processStatus, "RssAnon:", 0)
                + Machine.parseBytes(processStatus, "RssShmem:", 0);
    }

    /** A Mac keeps many inactive pages, which count as available, even while it swaps. */
    private static boolean isMacUnderPressure() {
        return System.getProperty("os.name").startsWith("Mac")
                && SysctlUtil.sysctl(
                                "kern.memorystatus_vm_pressure_level", MAC_PRESSURE_NORMAL, false)
                        > MAC_PRESSURE_NORMAL;
    }

    /** What other programs leave to this process. */
    public long spareBytes() {
        return availableBytes + ownBytes;
    }
}
