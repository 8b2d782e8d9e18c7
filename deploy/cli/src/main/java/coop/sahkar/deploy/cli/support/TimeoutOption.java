package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.time.Time;
import picocli.CommandLine.Option;

/** The {@code --timeout-factor} option, which scales a node's failure detection timeouts. */
public final class TimeoutOption {
    @Option(
            names = "--timeout-factor",
            paramLabel = "N",
            defaultValue = "1",
            description =
                    "Wait N times as long before a silent node counts as failed, for overloaded machines and slow links. Give all nodes of a pool the same factor, from 1 to "
                            + Time.MAX_TIMEOUT_FACTOR
                            + ". Default: ${DEFAULT-VALUE}.")
    private int factor = 1;

    /**
     * Returns the system clock with this timeout factor.
     *
     * @throws CommandFailure if the factor is out of range
     */
    public Time time() {
        if (factor < 1 || factor > Time.MAX_TIMEOUT_FACTOR) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--timeout-factor takes a number from 1 to %d."
                            .formatted(Time.MAX_TIMEOUT_FACTOR));
        }
        return Time.system(factor);
    }
}
