package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.ClusterOptions;
import coop.sahkar.deploy.cli.connect.CoordinatorStatuses;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.VersionCommand;
import coop.sahkar.deploy.cli.support.XdgFolders;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.PoolStatus;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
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
            "Checks disks, clocks, certificates, memory, versions, backups, whether other nodes can reach this machine, and whether models have missing layers or depend on a single worker. Lists the most urgent problems first and changes nothing. Exit code 1 means that requests are failing or are about to.",
            ""
        },
        footer = {"", "Examples:", "  sahkar doctor", "  sahkar doctor --data /srv/sahkar --json"})
public final class DoctorCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();

    @Option(
            names = "--backups",
            paramLabel = "DIR",
            description =
                    "Where this machine's coordinator keeps backups, if it was started with --backup.")
    private @Nullable Path backups;

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() throws InterruptedException {
        List<Finding> findings = Diagnosis.of(takeSnapshot());
        output.print(
                out(), () -> findings.stream().map(Finding::fields).toList(), () -> text(findings));
        boolean urgent = findings.stream().anyMatch(f -> f.urgency() == Urgency.NOW);
        return urgent ? ExitCode.FAILED : ExitCode.OK;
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

    private HealthSnapshot takeSnapshot() throws InterruptedException {
        Path explicit = pool.data();
        Path data =
                (explicit == null ? XdgFolders.data(System.getenv()) : explicit).toAbsolutePath();
        Optional<PoolStatus> status = Optional.empty();
        String connectionError = "";
        try {
            status = Optional.of(PoolCalls.status(pool.addresses(), pool.transport()));
        } catch (CommandFailure unreachable) {
            connectionError = String.valueOf(unreachable.getMessage());
        }
        return HealthSnapshot.collect(
                data,
                backups == null ? data.resolve("backups") : backups,
                VersionCommand.software(),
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
                    ClusterOptions.gateways(
                            ClusterOptions.callFirst(pool, stub -> stub.group(request)));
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
