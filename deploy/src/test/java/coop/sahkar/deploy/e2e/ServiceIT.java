package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A worker as a systemd service: installed, killed, restarted automatically and removed. Uses a
 * real, private user instance of systemd, in a mount namespace where {@code /run} looks as if
 * systemd had booted the machine.
 */
@SystemStage
class ServiceIT {
    private static final Path SYSTEMD = Path.of("/usr/lib/systemd/systemd");

    @TempDir private static Path scratch = Path.of("");

    @Test
    void aWorkerServiceIsInstalledRestartedAndRemoved() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name"))
                        && Files.isExecutable(SYSTEMD)
                        && Stream.of("unshare", "nsenter", "systemctl")
                                .allMatch(tool -> Files.isExecutable(Path.of("/usr/bin", tool))),
                "services, which need root, systemd, unshare and nsenter");
        try (TestPool pool = TestPool.start(scratch);
                UserSystemd machine = UserSystemd.start(scratch.resolve("home"))) {
            assertThat(machine.sahkar(1, "service", "--user", "remove", "worker"))
                    .contains("No worker is installed");
            assertThat(machine.sahkar(2, "service", "--user", "install", "worker", "--memry", "1G"))
                    .contains("--memry");
            List<String> install =
                    new ArrayList<>(
                            List.of("service", "--user", "install", "worker", "--id", "attic-pc"));
            install.addAll(List.of("--coordinator", pool.address(), "--memory", "1G"));
            install.addAll(List.of("--threads", "1", "--data", scratch.resolve("a b").toString()));
            install.addAll(List.of("--drain-timeout", "90"));
            assertThat(machine.sahkar(0, install.toArray(String[]::new)))
                    .contains("The worker is running");
            assertThat(machine.unit()).contains("TimeoutStopSec=150");
            pool.awaitPresent(1);

            long first = machine.mainPid();
            int attachments = pool.status().getWorkers(0).getAttachments();
            ProcessHandle.of(first).orElseThrow().destroyForcibly();
            await("the worker to start again")
                    .until(machine::mainPid, pid -> pid > 0 && pid != first);
            await("the new process to attach")
                    .until(
                            () -> pool.status().getWorkers(0),
                            worker -> worker.getPresent() && worker.getAttachments() > attachments);
            assertThat(machine.sahkar(0, "service", "--user", "show", "worker"))
                    .contains("active (running)");

            assertThat(machine.sahkar(0, "service", "--user", "remove", "worker"))
                    .contains("The worker service was removed");
            assertThat(machine.mainPid()).isZero();
            // The worker's exit does not wait for a slow coordinator to record it.
            pool.awaitPresent(0);
        }
    }

    /** A systemd user instance in its own mount namespace. */
    private record UserSystemd(Process holder, Path home) implements AutoCloseable {
        static UserSystemd start(Path home) throws IOException {
            Files.createDirectories(home);
            String script =
                    """
                    mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system /run/user/0
                    chmod 700 /run/user/0
                    exec %s --user
                    """
                            .formatted(SYSTEMD);
            ProcessBuilder builder = new ProcessBuilder("unshare", "-m", "bash", "-c", script);
            builder.environment().putAll(environment(home));
            Process holder =
                    builder.redirectErrorStream(true)
                            .redirectOutput(home.resolve("systemd.log").toFile())
                            .start();
            UserSystemd machine = new UserSystemd(holder, home);
            await("systemd")
                    .until(() ->
                            machine.inside("systemctl", "--user", "is-system-running").exitCode()
                                    == 0);
            return machine;
        }

        private static Map<String, String> environment(Path home) {
            return Map.of(
                    "XDG_RUNTIME_DIR",
                    "/run/user/0",
                    "HOME",
                    home.toString(),
                    "XDG_CONFIG_HOME",
                    home.resolve(".config").toString());
        }

        /** Runs a command of a donor's installation in the namespace, and returns its output. */
        String sahkar(int exitCode, String... arguments) throws IOException, InterruptedException {
            List<String> command =
                    new ArrayList<>(List.of(Distribution.donorLauncher().toString()));
            command.addAll(List.of(arguments));
            Distribution.Run run = inside(command.toArray(String[]::new));
            assertThat(run.exitCode()).as(run.out()).isEqualTo(exitCode);
            return run.out();
        }

        String unit() throws IOException {
            return Files.readString(home.resolve(".config/systemd/user/sahkar-worker.service"));
        }

        long mainPid() throws IOException, InterruptedException {
            Distribution.Run run =
                    inside("systemctl", "--user", "show", "-P", "MainPID", "sahkar-worker");
            return Long.parseLong(run.out().strip());
        }

        private Distribution.Run inside(String... command)
                throws IOException, InterruptedException {
            List<String> line =
                    new ArrayList<>(
                            List.of("nsenter", "-m", "-t", Long.toString(holder.pid()), "--"));
            line.addAll(List.of(command));
            ProcessBuilder builder = new ProcessBuilder(line).redirectErrorStream(true);
            builder.environment().putAll(environment(home));
            builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
            Process process = builder.start();
            process.getOutputStream().close();
            String output =
                    new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertThat(process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .as(output)
                    .isTrue();
            return new Distribution.Run(process.exitValue(), output, "");
        }

        @Override
        public void close() {
            holder.destroy(); // also stops its services
            try {
                if (!holder.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)) {
                    holder.destroyForcibly();
                }
            } catch (InterruptedException _) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
