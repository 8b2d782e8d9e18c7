package coop.sahkar.deploy.e2e;

import static java.util.Map.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.Release;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.support.MachineName;
import coop.sahkar.deploy.e2e.Homes.Nat;
import coop.sahkar.deploy.packaging.DonorJarsIT;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** Donors with empty home folders paste the command of a pool that has only its own CA. */
@SystemStage
@ChangesHostNetwork
class InstallerIT {
    private static final long MAX_DOWNLOAD_BYTES = 100_000_000;
    private static final Pattern CRASH =
            Pattern.compile(
                    "NoClassDefFoundError|ClassNotFoundException|Internal error|\\n\\s+at \\S+\\(");

    @TempDir private Path scratch = Path.of("");
    private final List<Process> processes = new ArrayList<>();
    private final Set<String> commandsRun = new TreeSet<>();
    private String address = "";
    private Path founderLauncher = Distribution.launcher();

    /** The command that enters the donor's network namespace. */
    private String enterHome = "";

    /** A running shell command and the file with its output. */
    private record Shell(Process process, Path log) {
        /** What the command has printed; fails if that shows a crash. */
        String output() {
            String output = contentOf(log.toFile(), StandardCharsets.UTF_8);
            assertThat(output).doesNotContainPattern(CRASH);
            return output;
        }

        String finish(int exitCode) {
            assertThat(process.onExit()).succeedsWithin(TestDefaults.HANG);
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
    void aDonorInstallsRunsEveryCommandAndUninstalls() throws Exception {
        NamespaceSupport.orSkip("the commands of a donor's installation behind NAT routers");
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                Homes homes = new Homes(internet)) {
            homes.addHome("donor", Nat.DROPPING);
            homes.addHome("mapper", Nat.RANDOM_PORTS);
            enterHome = String.join(" ", homes.wrap("donor", List.of()));
            String line = startPool(internet.localAddress());
            String command = line.replace("{token}", joinToken());
            Shell donor =
                    start(
                            "donor",
                            "exec %s sh -c \"$0\"".formatted(enterHome),
                            command + " --download-java --memory 1G --threads 1");
            awaitOutput(donor, "is installed.");
            assertThat(donor.output())
                    .contains(
                            "switched these downloads off",
                            "Workers use the bundled llama.cpp",
                            "Joined 'forest' as " + MachineName.byDefault(null));
            Path installed = scratch.resolve("donor/.local/lib/sahkar/current");
            assertThat(installed.resolve("runtime/bin/java")).isExecutable();
            assertThat(downloadedBytes(installed)).isLessThan(MAX_DOWNLOAD_BYTES);

            // No direct path leads to this worker, so it looks for a router that forwards a port.
            Shell mapper =
                    start(
                            "donor",
                            "SAHKAR_JOIN=%s exec %s sahkar worker --port-mapping --data ../mapper --memory 1G --threads 1"
                                    .formatted(
                                            joinToken(),
                                            String.join(" ", homes.wrap("mapper", List.of()))));
            commandsRun.add("worker");
            List<String> offered = offeredCommands();
            useThePool();
            awaitOutput(mapper, "No router offers port mapping");
            asDonor(0, "drain --data ../mapper");
            mapper.finish(0);
            controlTheWorker();
            refuseAnotherPoolsUpgrade();
            assertNothingInstalled("reuser", command, "This machine did not join.");

            assertThat(asDonor(0, "uninstall --delete-data")).contains("The worker has left");
            donor.finish(0);
            assertThat(filesOf("donor")).isEmpty();
            assertThat(commandsRun).containsExactlyInAnyOrderElementsOf(offered);
        }
    }

    private List<String> offeredCommands() throws Exception {
        String help = asDonor(0, "help --help-all");
        assertThat(help).doesNotContainPattern(DonorJarsIT.MISSING_COMMAND);
        return Pattern.compile("(?m)^  (?!sahkar )([a-z]+) +\\p{Lu}")
                .matcher(help)
                .results()
                .map(match -> match.group(1))
                .toList();
    }

    /** Signs in as an operator, who may run every command. Uninstalling would keep that account. */
    private void useThePool() throws Exception {
        String link = asFounder("invite --role operator").strip();
        String account = " --data ../account";
        assertThat(asDonor(0, "join '" + link + "' --name asha" + account)).contains("asha");
        asDonor(0, "publish " + Distribution.bundledModel() + account);
        assertThat(asDonor(0, "chat 'What is a worker?'" + account)).contains("volunteer");
        Files.writeString(scratch.resolve("prompts.txt"), "What is a worker?\n");
        asDonor(0, "batch ../prompts.txt --output ../results.jsonl" + account);
        assertThat(scratch.resolve("results.jsonl")).content().contains("volunteer");
        Map<String, String> expected =
                Map.ofEntries(
                        entry("complete -n 4 --json 'A worker is'" + account, "\"text\""),
                        entry("models", "sahkar-tiny"),
                        entry("models fit", "GiB"),
                        entry("providers", "groq"),
                        entry("status", "sahkar-tiny"),
                        entry("doctor", "llama.cpp"),
                        entry("invite" + account, "/invite#"),
                        entry("people" + account, "asha"),
                        entry("notice" + account, "no notice"),
                        entry("lockdown" + account, "is off"),
                        entry("workers" + account, "w-"),
                        entry("identity list --data ../founder/.local/share/sahkar", "worker"),
                        entry("keys list" + account, "asha"),
                        entry("usage" + account, "asha"),
                        entry("member list" + account, "asha"),
                        entry("policy" + account, "anonymous"),
                        entry("vote" + account, "propos"),
                        entry("ledger" + account, "earned"),
                        entry("record verify" + account, "The record is valid"),
                        entry("version", "sahkar"),
                        entry("completion", "_complete_sahkar"),
                        entry("upgrade", "nothing to upgrade"));
        for (Map.Entry<String, String> command : new TreeMap<>(expected).entrySet()) {
            assertThat(asDonor(0, command.getKey())).containsIgnoringCase(command.getValue());
        }
    }

    /** To a worker that has pinned another CA, this coordinator is an impostor. */
    private void refuseAnotherPoolsUpgrade() throws Exception {
        NodeFolder worker = NodeFolder.in(scratch.resolve("donor/.local/share/sahkar/worker"));
        Path pinned = worker.publicCertificate();
        byte[] original = Files.readAllBytes(pinned);
        worker.publish(
                CertificateAuthority.create(
                        "forest", System.currentTimeMillis(), new SecureRandom()));
        assertThat(asDonor(1, "upgrade"))
                .contains(
                        "/install.sh is refused: the certificate is not from",
                        "not signed by your pool");
        Files.write(pinned, original);
    }

    private void controlTheWorker() throws Exception {
        assertThat(asDonor(1, "llama --mirror off")).contains("switched off");
        assertThat(asDonor(0, "limits --unload-idle 30m")).contains("30 minutes");
        assertThat(asDonor(0, "limits --disk 2G")).contains("2.0 GiB");
        assertThat(asDonor(0, "pause")).contains("Paused until you resume");
        assertThat(asDonor(0, "resume")).contains("The worker is running");
        // ServiceIT installs a service, in a systemd of its own.
        assertThat(asDonor(1, "service --user remove worker"))
                .containsAnyOf("has no systemd", "No worker is installed");
        assertThat(start("donor", "sahkar coordinator").finish(2))
                .contains("needs the full distribution");
        assertThat(
                        start("donor", "sahkar status -c 127.0.0.1:" + FreePort.pick())
                                .finish(ExitCode.UNREACHABLE))
                .contains("ask the pool's operator");
    }

    @Test
    void aWorkerUpgradesItselfAndRollsBackAReleaseThatDoesNotStart() throws Exception {
        Path pool = scratch.resolve("pool");
        String copy =
                "cp -rs \"$0\" \"$1\" && cd \"$1\" && rm -rf aot bin lib/release.txt && cp -r \"$0/bin\" .";
        start("founder", copy, Distribution.folder().toString(), pool.toString()).finish(0);
        Files.writeString(pool.resolve(Release.FILE), "1.0.0");
        founderLauncher = pool.resolve("bin/sahkar");
        String line = startPool(Pool.LOOPBACK);
        String install =
                line.replace("{token}", joinToken()) + " --no-start --memory 1G --threads 1";
        start("donor", install).finish(0);
        Shell worker = start("donor", "exec sahkar worker --auto-upgrade yes --memory 2G");
        try {
            await().until(worker::output, text -> text.contains("lends 2.0 GiB"));
            asDonor(0, "limits --memory 300M");
            String launcher = Files.readString(founderLauncher);
            upgradePool("1.1.0", launcher.replace("set -eu", "[ \"$1\" != worker ] || exit 1"));
            await().until(worker::output, text -> text.contains("1.1.0 did not start here"));
            assertThat(worker.output())
                    .containsSubsequence(
                            "The pool runs Sahkar 1.1.0", "Paused for an upgrade", "was restored");
            assertThat(asDonor(0, "version")).startsWith("sahkar 1.0.0");

            upgradePool("1.2.0", launcher);
            await().until(worker::output, text -> text.contains("Upgraded to Sahkar 1.2.0"));
            assertThat(worker.output()).containsOnlyOnce("lends 2.0 GiB").contains("lends 300");
            await().until(
                            () -> asFounder("status --json -c " + address).replaceAll("\\s", ""),
                            status -> status.matches(".*\"software\":\"1.2.0\",\"library\".*"));
        } finally {
            start("donor", "sahkar drain").process().waitFor();
        }
    }

    /** The coordinator is upgraded first; {@link RollingUpgradeIT} sends requests during that. */
    @Test
    void donorsUpgradeFromTheBaselineAndNoRequestFails() throws Exception {
        Path released = ConfiguredPath.releasedOrSkip("'sahkar upgrade' in a serving pool");
        founderLauncher = released.resolve("bin/sahkar");
        String line = startPool(Pool.LOOPBACK);
        Map<String, Shell> workers = new TreeMap<>();
        for (String donor : List.of("asha", "bela")) {
            String install = line.replace("{token}", joinToken());
            start(donor, install + " --no-start --memory 1G --threads 1").finish(0);
            workers.put(donor, startWorker(donor));
        }
        String model = Distribution.bundledModel().toString();
        start("founder", "\"$0\" publish \"$1\" -c " + address, founderLauncher.toString(), model)
                .finish(0);
        stopCoordinator();
        founderLauncher = Distribution.launcher();
        restartCoordinator();

        Path ca = scratch.resolve("founder/.local/share/sahkar/coordinator/tls/ca.pem");
        try (InferenceClient client =
                InferenceClient.builder().addresses(List.of(address)).authority(ca).build()) {
            await().ignoreExceptions().until(() -> client.models().getFirst().ready());
            InferenceRequest request = Questions.steady(client.models().getFirst().id());
            try (AvailabilityMonitor timeline = new AvailabilityMonitor(client, request)) {
                var _ = timeline.awaitNextCompletion();
                for (Map.Entry<String, Shell> worker : workers.entrySet()) {
                    timeline.recordEvent(worker.getKey() + " upgrades");
                    upgradeDonor(worker.getKey(), worker.getValue());
                    var _ = timeline.awaitNextCompletion();
                }
                System.out.println(timeline.report());
                assertThat(timeline.failed()).as("failed requests").isZero();
                assertThat(timeline.texts()).as("completions").hasSize(1);
            }
        }
        assertThat(asFounder("status --json -c " + address))
                .contains(Release.of(Distribution.folder()).name())
                .doesNotContain(Release.of(released).name());
    }

    /** Upgrades a donor's copy, and restarts its worker as a service manager would. */
    private void upgradeDonor(String donor, Shell worker) throws Exception {
        assertThat(start(donor, "sahkar upgrade").finish(0))
                .contains("Upgraded to Sahkar " + Release.of(Distribution.folder()).version());
        worker.process().destroy();
        assertThat(worker.process().onExit()).succeedsWithin(TestDefaults.HANG);
        Shell _ = startWorker(donor);
    }

    /** Starts a worker that hands its layers over when it stops, and waits until it has joined. */
    private Shell startWorker(String donor) throws IOException {
        Shell worker = start(donor, "unset SAHKAR_DRAIN_TIMEOUT; exec sahkar worker");
        awaitOutput(worker, "lends");
        return worker;
    }

    /** Restarts the coordinator as another release, with this launcher for its donors. */
    private void upgradePool(String release, String launcher) throws Exception {
        stopCoordinator();
        Files.writeString(scratch.resolve("pool").resolve(Release.FILE), release);
        Files.writeString(founderLauncher, launcher);
        restartCoordinator();
    }

    private void stopCoordinator() throws InterruptedException {
        Process running =
                processes.stream()
                        .filter(process ->
                                process.info()
                                        .commandLine()
                                        .orElse("")
                                        .contains("Sahkar coordinator"))
                        .findFirst()
                        .orElseThrow();
        running.destroy();
        running.waitFor();
    }

    private void restartCoordinator() throws Exception {
        String _ = awaitPool(start("founder", "exec '%s' coordinator".formatted(founderLauncher)));
    }

    @Test
    void aFullDiskInstallsNothing() throws Exception {
        assumeTrue(
                "root".equals(System.getProperty("user.name")),
                "installing on a full disk, which needs root");
        String command = startPool(Pool.LOOPBACK).replace("{token}", "sahkar-join-unused");
        Files.writeString(scratch.resolve("line.sh"), command);
        String onSmallDisk =
                "unshare -m sh -c 'mount -t tmpfs -o size=20m tmpfs ~ && ! sh %s && find ~ -type f'"
                        .formatted(scratch.resolve("line.sh"));
        assertThat(start("full", onSmallDisk).finish(0))
                .contains("Not enough disk space")
                .endsWith("Nothing was installed.\n");
    }

    /** Starts a coordinator, and returns its command for donors. */
    private String startPool(String host) throws Exception {
        address = host + ":" + FreePort.pick(host);
        Shell coordinator =
                start(
                        "founder",
                        "exec '%s' coordinator init --name forest --listen %s --raft-listen 127.0.0.1:%d"
                                .formatted(founderLauncher, address, FreePort.pick()));
        return awaitPool(coordinator);
    }

    private String awaitPool(Shell coordinator) throws Exception {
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
        commandsRun.add(arguments.split(" ", 2)[0]);
        return start("donor", enterHome + " sahkar " + arguments).finish(exitCode);
    }

    private String joinToken() throws Exception {
        return asFounder("identity token -c " + address).strip();
    }

    private static void awaitOutput(Shell shell, String text) {
        await(text)
                .failFast(() -> assertThat(shell.process().isAlive()).as(shell.output()).isTrue())
                .until(shell::output, output -> output.contains(text));
    }

    /** Runs a shell command in a person's home folder; {@code parameters} start at {@code $0}. */
    private Shell start(String person, String command, String... parameters) throws IOException {
        Path home = Files.createDirectories(scratch.resolve(person));
        Path log = Files.createTempFile(scratch, person, ".txt");
        ProcessBuilder builder = new Distribution(scratch).command(List.of());
        Map<String, String> environment = builder.environment();
        environment.keySet().removeIf(name -> name.matches("(?i)XDG_.*|.*_PROXY"));
        environment.put("HOME", home.toString());
        environment.put("PATH", home + "/.local/bin:/usr/bin:/bin");
        environment.put("SAHKAR_FETCH_JDK", "off");
        environment.put("SAHKAR_FETCH_LLAMA", person.equals("founder") ? "off" : "");
        environment.put("SAHKAR_DRAIN_TIMEOUT", "0"); // no other worker can take over
        builder.command("sh", "-c", command).command().addAll(List.of(parameters));
        builder.directory(home.toFile()).redirectErrorStream(true).redirectOutput(log.toFile());
        Process process = builder.start();
        processes.add(process);
        process.getOutputStream().close();
        return new Shell(process, log);
    }
}
