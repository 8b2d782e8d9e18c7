package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.Release;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.admin.StatusReport;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.ClusterOptions;
import coop.sahkar.deploy.cli.connect.CoordinatorStatuses;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.connect.PublicAddressConverter;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.WorkerState;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.control.CheckpointFiles;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar doctor}. */
@Command(
        name = "doctor",
        description = {
            "Diagnose this machine and its pool, and suggest fixes.",
            "",
            "Checks disks, clocks, certificates, memory, versions, backups, recent restores, the settings for guests, whether other nodes can reach this machine, and whether models have missing layers or depend on a single worker. For a pool with a public name, also checks its DNS record, port and certificate, and the addresses that workers are given. With several coordinators, names what still depends on one of them. Lists the most urgent problems first and changes nothing. Exit code 1 means that requests are failing or are about to.",
            ""
        },
        footer = {"", "Examples:", "  sahkar doctor", "  sahkar doctor --data /srv/sahkar --json"})
@CommonOptions("--coordinator --speed-report --json")
public final class DoctorCommand extends Subcommand {
    private static final int PROBE_TIMEOUT_MILLIS = 10_000;

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    @Option(
            names = "--backups",
            paramLabel = "DIR",
            description =
                    "Where this machine's coordinator keeps backups, if that is not the default folder.")
    private @Nullable Path backups;

    @Option(
            names = "--speed-report",
            negatable = true,
            description =
                    "End with a hardware report for a bug: cards, drivers, the worker's backend, self-test and memory, and measured speeds. It has no names or addresses, and takes a few seconds. Default: if this machine has a worker that serves layers. Not part of --json.")
    private @Nullable Boolean speedReport;

    @Option(
            names = "--llama",
            paramLabel = "DIR",
            description =
                    "Measure with the llama.cpp release in this folder instead of the bundled one.")
    private @Nullable Path llama;

    @Option(
            names = "--acknowledge-restore",
            description =
                    "Stop reporting the pool's last restore on this machine, once the lost revocations have been repeated.")
    private boolean acknowledgeRestore;

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() throws InterruptedException {
        HealthSnapshot snapshot = takeSnapshot();
        Optional<PublicAddressCheck> outside = checkFromOutside(snapshot);
        boolean home = snapshot.pool().filter(PoolStatus::getHome).isPresent();
        List<Finding> findings =
                Stream.of(
                                recordAlarm(),
                                workerProblems(),
                                snapshot.pool().map(this::guestProblems).orElse(List.of()),
                                outside.map(PublicAddressCheck::findings).orElse(List.of()),
                                Diagnosis.of(snapshot))
                        .flatMap(List::stream)
                        .filter(finding -> !home || !isUsualAtHome(finding))
                        .sorted(Comparator.comparing(Finding::urgency))
                        .toList();
        List<String> lines = new ArrayList<>(List.of(text(findings)));
        outside.ifPresent(check -> lines.addAll(check.notes()));
        if (snapshot.pool().filter(status -> status.getPublicAddress().isEmpty()).isPresent()
                && SavedAddresses.read(dataFolder().resolve("coordinator"))
                        .filter(saved ->
                                saved.listen().isLoopback() && saved.advertised().isEmpty())
                        .isPresent()) {
            lines.add(
                    "Friends cannot reach this pool: it serves only this machine. To invite them, "
                            + Advice.OPEN_LOCAL_POOL.text()
                            + ".");
        }
        snapshot.pool()
                .ifPresent(pool ->
                        StatusReport.checkedLayers(pool).forEach(line -> lines.add(line + ".")));
        lines.addAll(engineLines());
        lines.add("This is sahkar %s.".formatted(snapshot.software()));
        output.print(
                out(),
                () -> findings.stream().map(Finding::fields).toList(),
                () -> String.join(System.lineSeparator(), lines));
        if (!output.isJson()
                && (speedReport == null
                        ? !snapshot.workerId().isEmpty() && engineLines().isEmpty()
                        : speedReport)) {
            out().println();
            BugReport.print(
                    dataFolder().resolve("worker"),
                    llama,
                    line -> {
                        out().println(line);
                        out().flush();
                    });
        }
        boolean urgent = findings.stream().anyMatch(f -> f.urgency() == Urgency.NOW);
        return urgent ? ExitCode.FAILED : ExitCode.OK;
    }

    private List<Finding> guestProblems(PoolStatus status) {
        String apiKey = new MemberAccess(pool, key.value()).key();
        return GuestCheck.findings(status, pool.http(_ -> apiKey));
    }

    /** Unlike the worker's other problems, this one outlasts its process. */
    private List<Finding> recordAlarm() {
        return new CheckpointFiles(dataFolder().resolve("worker"))
                .alarm().stream()
                        .map(alarm ->
                                Finding.of(
                                        Urgency.SOON,
                                        FindingType.WORKER_PROBLEM,
                                        Problems.RECORD_REMEDY,
                                        Map.of("reason", alarm)))
                        .toList();
    }

    /** The problems that this machine's worker has printed and not recovered from. */
    private List<Finding> workerProblems() {
        Path folder = dataFolder().resolve("worker");
        try {
            Map<Problems.Kind, String> problems =
                    WorkerState.read(folder).map(WorkerState::problems).orElse(Map.of());
            // A worker that was killed leaves its last state behind.
            boolean running =
                    !problems.isEmpty() && WorkerIdentity.lockHolderPid(folder).isPresent();
            return problems.entrySet().stream()
                    .filter(problem -> problem.getKey() != Problems.Kind.RECORD)
                    .filter(problem -> running || problem.getKey() == Problems.Kind.STOPPED)
                    .map(problem -> workerFinding(problem.getKey(), problem.getValue()))
                    .toList();
        } catch (IOException | WorkerException e) {
            return List.of(
                    Finding.of(
                            Urgency.LATER,
                            FindingType.WORKER_PROBLEM,
                            Map.of(
                                    "reason",
                                    "its state cannot be read (%s)".formatted(e.getMessage()))));
        }
    }

    private List<String> engineLines() {
        try {
            return new WorkerFolder(dataFolder().resolve("worker")).engine();
        } catch (CommandFailure _) {
            return List.of(); // workerProblems reports an unreadable state.
        }
    }

    private static Finding workerFinding(Problems.Kind kind, String message) {
        Map<String, Object> values = Map.of("reason", message.replaceFirst("[.?]$", ""));
        return switch (kind) {
            case STOPPED -> Finding.of(Urgency.NOW, FindingType.WORKER_PROBLEM, values);
            case ENGINE, ENGINE_MODELS ->
                    Finding.of(
                            Urgency.SOON,
                            FindingType.WORKER_PROBLEM,
                            "correct that, or serve layers instead with sahkar worker --engine off",
                            values);
            case UNMATCHED_MODELS ->
                    Finding.of(
                            Urgency.LATER,
                            FindingType.WORKER_PROBLEM,
                            "correct it with sahkar limits, unless it is meant for models that are published later",
                            values);
            default -> Finding.of(Urgency.SOON, FindingType.WORKER_PROBLEM, values);
        };
    }

    private static String text(List<Finding> findings) {
        return findings.isEmpty()
                ? "No problems found from this machine."
                : findings.stream()
                        .map(finding ->
                                "%-6s%s.%n      -> %s"
                                        .formatted(
                                                finding.urgency(),
                                                finding.message(),
                                                finding.remedy()))
                        .collect(Collectors.joining(System.lineSeparator()));
    }

    private static boolean isUsualAtHome(Finding finding) {
        return finding.type() == FindingType.PUBLIC_NAME_PRIVATE
                || (finding.type() == FindingType.PUBLIC_CERTIFICATE_UNTRUSTED
                        && finding.urgency() == Finding.Urgency.LATER);
    }

    /** Checks the pool's names and certificate; empty if no coordinator responds over TLS. */
    private Optional<PublicAddressCheck> checkFromOutside(HealthSnapshot snapshot)
            throws InterruptedException {
        PoolStatus status = snapshot.pool().orElse(null);
        if (status == null || pool.transport().equals(Transport.OPEN)) {
            return Optional.empty();
        }
        CoordinatorAddress known = respondingAddress();
        PublicAddressCheck check =
                new PublicAddressCheck(
                        new SystemNetwork(pool.transport()),
                        new InetSocketAddress(known.host(), known.port()),
                        Identity.read(dataFolder().resolve("coordinator")).isPresent(),
                        PROBE_TIMEOUT_MILLIS,
                        snapshot.now());
        if (status.getPublicAddress().isEmpty()) {
            check.checkCertificateNames(namesInUse(known));
        } else {
            PublicAddress name = new PublicAddressConverter().convert(status.getPublicAddress());
            check.checkPublic(name, status.getGatewaysList());
            check.checkRedundancy(name, status.getCoordinatorsCount());
        }
        return Optional.of(check);
    }

    private CoordinatorAddress respondingAddress() throws InterruptedException {
        List<CoordinatorAddress> addresses = pool.addresses();
        SystemNetwork network = new SystemNetwork(pool.transport());
        for (CoordinatorAddress address : addresses.subList(0, addresses.size() - 1)) {
            if (network.acceptsWorkers(address.toString())) {
                return address;
            }
        }
        return addresses.getLast();
    }

    /** The host that this command connects to, and those that a local coordinator advertises. */
    private List<String> namesInUse(CoordinatorAddress known) {
        Stream<String> advertised =
                SavedAddresses.read(dataFolder().resolve("coordinator")).stream()
                        .filter(_ -> pool.usesDefaultAddresses())
                        .flatMap(saved -> saved.advertised().stream());
        return Stream.concat(Stream.of(known.toString()), advertised)
                .filter(address -> !Endpoint.isLoopbackLiteral(address))
                .map(address -> Endpoint.parse(address).host())
                .distinct()
                .toList();
    }

    private record SystemNetwork(Transport transport) implements PublicAddressCheck.Network {
        @Override
        public List<InetAddress> resolve(String host) throws UnknownHostException {
            return List.of(InetAddress.getAllByName(host));
        }

        @Override
        public boolean acceptsWorkers(String address) throws InterruptedException {
            return CoordinatorStatuses.fetch(List.of(address), transport).values().stream()
                    .anyMatch(Optional::isPresent);
        }
    }

    private Path dataFolder() {
        Path explicit = pool.data();
        return (explicit == null ? XdgFolders.data(System.getenv()) : explicit).toAbsolutePath();
    }

    private HealthSnapshot takeSnapshot() throws InterruptedException {
        Path data = dataFolder();
        Optional<PoolStatus> status = Optional.empty();
        String connectionError = "";
        try {
            status = Optional.of(new MemberAccess(pool, key.value()).status());
        } catch (CommandFailure unreachable) {
            connectionError = String.valueOf(unreachable.getMessage());
        }
        if (acknowledgeRestore) {
            status.filter(PoolStatus::hasRestore)
                    .ifPresentOrElse(
                            restored -> RestoreWarning.acknowledge(restored.getRestore(), data),
                            () ->
                                    note(
                                            "No coordinator reports a restore, so none was acknowledged."));
        }
        return HealthSnapshot.collect(
                data,
                backups == null ? data.resolve("backups") : backups,
                Release.current().name(),
                connectionError,
                status,
                status.isEmpty() ? Map.of() : peerStatuses(status.get()),
                status.isEmpty() ? _ -> false : this::isCertificateRejected);
    }

    /**
     * True if a call with this local node's certificate fails although the pool accepts anonymous
     * calls.
     */
    private boolean isCertificateRejected(Path node) {
        try {
            var _ = PoolCalls.status(pool.addresses(), NodeMembership.load(node).transport());
            return false;
        } catch (CommandFailure rejected) {
            return true;
        }
    }

    /**
     * The status of the other coordinators, from the group's member list or else from the
     * configured addresses.
     */
    private Map<String, Optional<PoolStatus>> peerStatuses(PoolStatus first)
            throws InterruptedException {
        List<String> addresses;
        try {
            GroupRequest request = GroupRequest.getDefaultInstance();
            addresses =
                    ClusterOptions.peerGateways(
                            ClusterOptions.callFirst(
                                    pool, key.value(), stub -> stub.group(request)));
        } catch (CommandFailure notOperator) {
            addresses = pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        }
        Map<String, Optional<PoolStatus>> statuses =
                CoordinatorStatuses.fetch(addresses, pool.transport());
        String firstId = first.getCoordinatorId();
        statuses.values()
                .removeIf(status ->
                        status.map(PoolStatus::getCoordinatorId).equals(Optional.of(firstId)));
        return statuses;
    }
}
