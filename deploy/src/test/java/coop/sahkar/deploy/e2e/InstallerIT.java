package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** Donors with empty home folders paste the command of a pool that has only its own CA. */
@SystemStage
class InstallerIT {
    private static final long MAX_DOWNLOAD_BYTES = 100_000_000;

    @TempDir private Path scratch = Path.of("");
    private final List<Process> processes = new ArrayList<>();
    private String address = "";

    /** A running shell command and the file with its output. */
    private record Shell(Process process, Path log) {
        String output() throws IOException {
            return Files.readString(log);
        }

        String finish(int exitCode) throws IOException, InterruptedException {
            assertThat(process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
            assertThat(process.exitValue()).as(output()).isEqualTo(exitCode);
            return output();
        }
    }

    @AfterEach
    void stopProcesses() throws InterruptedException {
        for (Process process : processes) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly().waitFor();
        }
    }

    @Test
    void aDonorInstallsServesAndUninstalls() throws Exception {
        String line = startPool();
        String token = asFounder("identity token -c " + address).strip();
        String command = line.replace("{token}", token);

        Shell donor = start("donor", command + " --download-java --memory 1G --threads 1");
        asFounder("publish " + Distribution.bundledModel());
        assertThat(donor.output()).contains("Joined 'forest' as worker ", "is installed.");
        Path installed = scratch.resolve("donor/.local/lib/sahkar/current");
        assertThat(installed.resolve("runtime/bin/java")).isExecutable();
        assertThat(downloadedBytes(installed)).isLessThan(MAX_DOWNLOAD_BYTES);

        String secret = asFounder("keys create --account asha").strip();
        assertThat(asDonor(0, "chat --key " + secret + " 'What is a worker?'")).contains("worker");
        assertThat(asDonor(0, "status")).contains("sahkar-tiny");
        assertThat(asDonor(0, "--help")).contains("  upgrade ").doesNotContain("  demo ");
        assertThat(asDonor(2, "coordinator")).contains("needs the full distribution");
        assertThat(asDonor(0, "upgrade")).contains("nothing to upgrade");

        assertNothingInstalled("reuser", command, "This machine did not join.");

        assertThat(asDonor(0, "uninstall --delete-data")).contains("The worker has left");
        donor.finish(0);
        assertThat(filesOf("donor")).isEmpty();
    }

    @Test
    void aFullDiskInstallsNothing() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name")),
                "installing on a full disk, which needs root");
        String command = startPool().replace("{token}", "sahkar-join-unused");
        Files.writeString(scratch.resolve("line.sh"), command);
        String onSmallDisk =
                "unshare -m sh -c 'mount -t tmpfs -o size=20m tmpfs ~ && ! sh %s && find ~ -type f'"
                        .formatted(scratch.resolve("line.sh"));
        assertThat(start("full", onSmallDisk).finish(0))
                .contains("Not enough disk space")
                .endsWith("Nothing was installed.\n");
    }

    /** Starts a coordinator, and returns its command for donors. */
    private String startPool() throws Exception {
        address = "127.0.0.1:" + FreePort.pick();
        Shell coordinator =
                start(
                        "founder",
                        "exec '%s' coordinator init --name forest --listen %s --raft-listen 127.0.0.1:%d"
                                .formatted(Distribution.launcher(), address, FreePort.pick()));
        String curl =
                "curl -fsS --cacert ~/.local/share/sahkar/coordinator/tls/ca.pem https://"
                        + address;
        await("the coordinator")
                .failFast(() ->
                        assertThat(coordinator.process().isAlive())
                                .as(coordinator.output())
                                .isTrue())
                .until(() -> start("founder", curl + "/health/ready").process().waitFor() == 0);
        String description = start("founder", curl + "/v1/installer").finish(0);
        return JsonMapper.shared().readTree(description).get("sh").asString();
    }

    private void assertNothingInstalled(String person, String command, String message)
            throws Exception {
        assertThat(start(person, command).finish(1))
                .contains(message)
                .endsWith("Nothing was installed.\n");
        assertThat(filesOf(person)).isEmpty();
    }

    private static long downloadedBytes(Path installed) throws IOException {
        return Files.readAllLines(installed.resolve("archives")).stream()
                .mapToLong(line -> Long.parseLong(line.split(" ", -1)[2]))
                .sum();
    }

    private List<Path> filesOf(String person) throws IOException {
        try (Stream<Path> paths = Files.walk(scratch.resolve(person))) {
            return paths.filter(path -> !Files.isDirectory(path)).toList();
        }
    }

    /** Returns the command's standard output. */
    private String asFounder(String arguments) throws Exception {
        Path errors = scratch.resolve("founder.err");
        String command =
                "'%s' %s 2>%s || ! cat %3$s".formatted(Distribution.launcher(), arguments, errors);
        return start("founder", command).finish(0);
    }

    private String asDonor(int exitCode, String arguments) throws Exception {
        return start("donor", "sahkar " + arguments).finish(exitCode);
    }

    private Shell start(String person, String command) throws IOException {
        Path home = Files.createDirectories(scratch.resolve(person));
        Path log = Files.createTempFile(scratch, person, ".txt");
        ProcessBuilder builder = new Distribution(scratch).command(List.of());
        Map<String, String> environment = builder.environment();
        environment.keySet().removeIf(name -> name.matches("(?i)XDG_.*|.*_PROXY"));
        environment.put("HOME", home.toString());
        environment.put("PATH", home + "/.local/bin:/usr/bin:/bin");
        environment.put("SAHKAR_FETCH_JDK", "off");
        environment.put("SAHKAR_DRAIN_TIMEOUT", "0"); // no other worker can take over
        builder.command("sh", "-c", command).redirectErrorStream(true).redirectOutput(log.toFile());
        Process process = builder.start();
        processes.add(process);
        process.getOutputStream().close();
        return new Shell(process, log);
    }
}
