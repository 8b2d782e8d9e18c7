package coop.sahkar.worker.agent.config;

import coop.sahkar.base.process.WindowsProcess;
import java.nio.file.Path;
import oshi.SystemInfo;
import oshi.hardware.GlobalMemory;

/**
 * The machine's memory at one moment.
 *
 * @param ownBytes what this process holds
 */
public record MemoryUse(long totalBytes, long availableBytes, long ownBytes) {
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
                    Machine.parseBytes(
                            Cgroups.readLines(Path.of("/proc/self/status")), "RssAnon:", 0));
        }
        GlobalMemory memory = Oshi.SYSTEM.getHardware().getMemory();
        return new MemoryUse(
                memory.getTotal(),
                memory.getAvailable(),
                WindowsProcess.IS_WINDOWS
                        ? WindowsProcess.residentBytes()
                        : Oshi.SYSTEM.getOperatingSystem().getCurrentProcess().getResidentMemory());
    }

    /** What other programs leave to this process. */
    public long spareBytes() {
        return availableBytes + ownBytes;
    }
}
