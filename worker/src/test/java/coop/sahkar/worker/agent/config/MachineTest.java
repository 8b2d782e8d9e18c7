package coop.sahkar.worker.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MachineTest {
    @Test
    void countsCoresAndNotTheirThreads() {
        List<String> twoCoresFourThreads =
                List.of(
                        "physical id\t: 0",
                        "core id\t\t: 0",
                        "physical id\t: 0",
                        "core id\t\t: 1",
                        "physical id\t: 0",
                        "core id\t\t: 0",
                        "physical id\t: 0",
                        "core id\t\t: 1");
        assertThat(Machine.countPhysicalCores(twoCoresFourThreads, 4)).isEqualTo(2);
        assertThat(Machine.countPhysicalCores(twoCoresFourThreads, 1)).isEqualTo(1);
        assertThat(Machine.countPhysicalCores(List.of(), 6)).isEqualTo(6);
    }

    @Test
    void countsCachesAsAvailable() {
        List<String> meminfo = List.of("MemTotal: 100 kB", "MemFree: 10 kB", "MemAvailable: 50 kB");
        assertThat(Machine.parseAvailableBytes(meminfo, 7)).isEqualTo(50 * 1024);
        assertThat(Machine.parseAvailableBytes(List.of(), 7)).isEqualTo(7);
    }

    @Test
    void lendsOnlyPartOfTheAvailableMemoryByDefault() {
        assertThat(new Machine(1000, 900, 4).defaultLentBytes()).isEqualTo(600);
        assertThat(new Machine(1000, 100, 4).defaultLentBytes()).isEqualTo(70);
    }

    @Test
    void leavesOutEfficiencyCores() {
        assertThat(Machine.countPerformanceCores(List.of(0, 0, 0, 0, 1, 1, 1, 1, 1, 1), 10))
                .isEqualTo(6);
        assertThat(Machine.countPerformanceCores(List.of(0, 0, 0, 0), 8)).isEqualTo(4);
        assertThat(Machine.countPerformanceCores(List.of(), 3)).isEqualTo(3);
    }

    @Test
    void leavesOutIntelsEfficiencyCoresOnLinux(@TempDir Path root) throws IOException {
        StringBuilder cpuinfo = new StringBuilder();
        for (int processor = 0; processor < 20; processor++) {
            cpuinfo.append("core id\t\t: ")
                    .append(processor < 12 ? processor / 2 : processor)
                    .append('\n');
        }
        write(root, "proc/cpuinfo", cpuinfo.toString());
        assertThat(Machine.countLinuxCores(root, 20)).isEqualTo(14);

        write(root, "sys/devices/cpu_atom/cpus", "12-18,19");
        assertThat(Machine.countLinuxCores(root, 20)).isEqualTo(6);
        assertThat(Machine.countLinuxCores(root, 2)).isEqualTo(2);
    }

    @Test
    void leavesOutArmsEfficiencyCoresOnLinux(@TempDir Path root) throws IOException {
        List<String> capacities =
                List.of("405", "405", "405", "405", "1000", "1000", "1024", "1024");
        for (int cpu = 0; cpu < capacities.size(); cpu++) {
            write(root, "sys/devices/system/cpu/cpu" + cpu + "/cpu_capacity", capacities.get(cpu));
        }
        assertThat(Machine.countLinuxCores(root, 8)).isEqualTo(4);
    }

    @Test
    void obeysTheTightestLimitsOfItsCgroupAndItsAncestors(@TempDir Path root) throws IOException {
        write(root, "proc/self/cgroup", "0::/user.slice/sahkar.service");
        write(root, "sys/fs/cgroup/user.slice/memory.max", "4000");
        write(root, "sys/fs/cgroup/user.slice/memory.current", "3500");
        write(
                root,
                "sys/fs/cgroup/user.slice/memory.stat",
                "anon 1000\nactive_file 500\ninactive_file 2000");
        write(root, "sys/fs/cgroup/user.slice/sahkar.service/memory.max", "max");
        write(root, "sys/fs/cgroup/user.slice/sahkar.service/cpu.max", "250000 100000");

        assertThat(Cgroups.limit(new Machine(32_000, 30_000, 8), root))
                .isEqualTo(new Machine(4000, 3000, 2));
    }

    @Test
    void obeysVersionOneCgroupsAndIgnoresUnlimitedOnes(@TempDir Path root) throws IOException {
        Machine host = new Machine(32_000, 30_000, 8);
        write(root, "proc/self/cgroup", "4:memory:/docker/1\n3:cpu,cpuacct:/docker/1");
        write(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
        write(root, "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1");
        write(root, "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000");
        assertThat(Cgroups.limit(host, root)).isEqualTo(host);

        write(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "2000");
        write(root, "sys/fs/cgroup/memory/memory.usage_in_bytes", "500");
        write(root, "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "50000");
        assertThat(Cgroups.limit(host, root)).isEqualTo(new Machine(2000, 1500, 1));
    }

    private static void write(Path root, String name, String content) throws IOException {
        Path file = root.resolve(name);
        Files.createDirectories(Objects.requireNonNull(file.getParent()));
        Files.writeString(file, content + "\n");
    }

    @Test
    void aProcessHoldsItsAnonymousAndItsPinnedMemory() {
        assertThat(
                        MemoryUse.ownBytes(
                                List.of(
                                        "RssAnon:\t 100 kB",
                                        "RssFile:\t 20 kB",
                                        "RssShmem:\t 3 kB")))
                .isEqualTo(103 * 1024);
    }
}
