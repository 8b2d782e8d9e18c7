package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.Finding.Urgency;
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
            "Look at this machine and its pool, and say what is wrong, most urgent first, and what mends it.",
            "",
            "It looks at disks, clocks, certificates, memory, versions and backups, at whether others reach this machine, and at models that lack blocks or that one worker's end would break. It changes nothing. Exit code 1 means that answers fail, or will any moment.",
            ""
        },
        footer = {"", "Examples:", "  sahkar doctor", "  sahkar doctor --data /srv/sahkar --json"})
final class DoctorCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();

    @Option(
            names = "--backups",
            paramLabel = "DIR",
            description =
                    "Where this machine's coordinator keeps backups, if it was started with --backup.")
    private @Nullable Path backups;

    @Mixin private OutputOption form = new OutputOption();

    @Override
    public Integer call() throws InterruptedException {
        List<Finding> findings = Diagnosis.of(look());
        form.print(
                out(), () -> findings.stream().map(Finding::fields).toList(), () -> text(findings));
        boolean urgent = findings.stream().anyMatch(f -> f.urgency() == Urgency.NOW);
        return urgent ? ExitCode.FAILED : ExitCode.OK;
    }

    private static String text(List<Finding> findings) {
        return findings.isEmpty()
                ? "Nothing is wrong that can be seen from here."
                : findings.stream()
                        .map(found ->
                                "%-6s%s.%n      -> %s"
                                        .formatted(found.urgency(), found.what(), found.mend()))
                        .collect(Collectors.joining(System.lineSeparator()));
    }

    private HealthSnapshot look() throws InterruptedException {
        Path named = pool.data();
        Path data = (named == null ? XdgFolders.data(System.getenv()) : named).toAbsolutePath();
        Optional<PoolStatus> status = Optional.empty();
        String unanswered = "";
        try {
            status = Optional.of(PoolCalls.status(pool.addresses(), pool.transport()));
        } catch (CommandFailure away) {
            unanswered = String.valueOf(away.getMessage());
        }
        return HealthSnapshot.here(
                data,
                backups == null ? data.resolve("backups") : backups,
                VersionCommand.software(),
                unanswered,
                status,
                status.isEmpty() ? Map.of() : others(status.get()),
                status.isEmpty() ? _ -> false : this::refused);
    }

    /** Whether a coordinator that answers everybody does not answer a node of this machine. */
    private boolean refused(Path node) {
        try {
            var _ = PoolCalls.status(pool.addresses(), NodeMembership.in(node).transport());
            return false;
        } catch (CommandFailure no) {
            return true;
        }
    }

    /** The other coordinators, as far as somebody tells where they are. */
    private Map<String, Optional<PoolStatus>> others(PoolStatus first) throws InterruptedException {
        List<String> addresses;
        try {
            GroupRequest request = GroupRequest.getDefaultInstance();
            addresses =
                    ClusterOptions.gateways(ClusterOptions.first(pool, it -> it.group(request)));
        } catch (CommandFailure forOperators) {
            addresses = pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        }
        Map<String, Optional<PoolStatus>> answers =
                CoordinatorStatuses.ask(addresses, pool.transport());
        String known = first.getCoordinatorId();
        answers.values()
                .removeIf(one -> one.map(PoolStatus::getCoordinatorId).equals(Optional.of(known)));
        return answers;
    }
}
