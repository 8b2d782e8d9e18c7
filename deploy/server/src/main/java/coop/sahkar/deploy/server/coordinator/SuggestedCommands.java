package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The command lines that a refused join or a recovery tells the operator to run. */
final class SuggestedCommands {
    private static final String RAFT_LISTEN = "--raft-listen";
    private static final String EXPOSE = "--expose-without-encryption";

    private SuggestedCommands() {}

    /** Starts the coordinator of a data folder. */
    static String start(DataOptions data) {
        return format(startArguments(data));
    }

    /**
     * Starts it with Raft on the interface of one of its gateway's addresses. It omits the running
     * coordinator's other options, which may hold secrets.
     */
    static String startWithRoutableRaft(DataOptions data, String gateway) {
        int port =
                LastKnownMembership.read(data.path("coordinator"))
                        .map(saved -> Endpoint.parse(saved.raftEndpoint()).port())
                        .orElse(CoordinatorOptions.DEFAULT_RAFT_PORT);
        return format(
                withRaft(
                        startArguments(data),
                        data,
                        facing(CoordinatorAddress.parse(gateway), port)));
    }

    /**
     * Repeats a join, without the token, for which the data folder now has a certificate.
     *
     * @param raft another Raft address; null to keep it
     */
    static String repeatJoin(List<String> typed, DataOptions data, @Nullable Endpoint raft) {
        List<String> arguments = without(typed, "--join");
        return format(raft == null ? arguments : withRaft(arguments, data, raft));
    }

    /** Restores a backup as the coordinator with this id. */
    static String restore(String backup, String id, Path data) {
        return format(
                List.of("coordinator", "restore", backup, "--id", id, "--data", data.toString()));
    }

    /** Returns a port on the interface that leads to a gateway. */
    static Endpoint facing(CoordinatorAddress gateway, int port) {
        return new Endpoint(Endpoint.localAddressFacing(gateway), port);
    }

    private static List<String> startArguments(DataOptions data) {
        String command = HomeFolder.isHome(data.path("coordinator")) ? "home" : "coordinator";
        return data.explicitFolder() == null
                ? List.of(command)
                : List.of(command, "--data", data.path("").toString());
    }

    private static List<String> withRaft(List<String> arguments, DataOptions data, Endpoint raft) {
        List<String> all = without(arguments, RAFT_LISTEN);
        all.addAll(List.of(RAFT_LISTEN, raft.toString()));
        if (!all.contains(EXPOSE)
                && !NodeMembership.load(data.path("coordinator")).hasCertificate()) {
            all.add(EXPOSE);
        }
        return all;
    }

    private static List<String> without(List<String> arguments, String option) {
        List<String> kept = new ArrayList<>(arguments);
        kept.removeIf(argument -> argument.startsWith(option + "="));
        int at = kept.indexOf(option);
        if (at >= 0) {
            kept.subList(at, at + 2).clear();
        }
        return kept;
    }

    private static String format(List<String> arguments) {
        return arguments.stream()
                .map(word -> word.matches("[\\w@%+=:,./-]+") ? word : quote(word))
                .collect(Collectors.joining(" ", "sahkar ", ""));
    }

    private static String quote(String word) {
        return WindowsProcess.IS_WINDOWS
                ? '"' + word + '"'
                : "'" + word.replace("'", "'\\''") + "'";
    }
}
