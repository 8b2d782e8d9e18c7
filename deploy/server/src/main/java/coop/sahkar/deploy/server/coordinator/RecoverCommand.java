package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.QuorumRecovery;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeoutOption;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar coordinator recover}. */
@Command(
        name = "recover",
        description = {
            "Make this coordinator the only one, after a majority is lost.",
            "",
            "Stop a surviving coordinator, and run this on its machine. It keeps its whole log, its keys, certificates and addresses, so workers and clients reconnect. Changes that never reached it are lost. An interrupted recovery can be repeated.",
            "",
            "It changes nothing if a majority responds, or a survivor with a newer log. It cannot tell a lost coordinator from an unreachable one: do not use it during a network outage. Former members exit once they reach the recovered pool.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar coordinator recover",
            "  sahkar coordinator recover --data /srv/sahkar",
            "",
            "Next steps: start the coordinator as usual, and add others with 'sahkar coordinator join'."
        })
final class RecoverCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private TimeoutOption timeouts = new TimeoutOption();

    @Override
    public Integer call() {
        List<String> former;
        try {
            former = QuorumRecovery.recover(data.path("coordinator"), this::note, timeouts.time());
        } catch (CoordinatorException e) {
            throw new CommandFailure(ExitCode.FAILED, e.getMessage() + ".", e);
        }
        out().println(
                        former.isEmpty()
                                ? "This coordinator is the pool's only one, and needs no recovery."
                                : "Recovered the pool without %s."
                                        .formatted(String.join(", ", former)));
        out().println("Start it, keeping any other options:\n  " + SuggestedCommands.start(data));
        out().flush();
        return ExitCode.OK;
    }
}
