package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.worker.agent.config.WorkerCertificate;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.io.IOException;
import java.security.SecureRandom;

/** {@code sahkar worker --join-only}: obtains the worker's certificate without starting it. */
final class WorkerJoin {
    private WorkerJoin() {}

    /** Joins, unless there is no token or the worker has joined already; returns a status line. */
    static String join(WorkerOptions options, Time time) {
        JoinToken token = options.joinToken();
        if (token == null) {
            return "The worker's options are valid.";
        }
        boolean joined =
                NodeMembership.load(options.data())
                        .credentials()
                        .filter(credentials -> token.isFor(credentials.authority()))
                        .isPresent();
        if (joined) {
            return "This machine has joined the pool already, so the token was not used.";
        }
        try (WorkerIdentity identity =
                WorkerIdentity.open(options.data(), options.name(), new SecureRandom())) {
            WorkerCertificate.open(options, identity.workerId(), time).close();
            // The saved addresses may be those of another pool.
            KnownCoordinators.load(options.data()).save(token.coordinators());
        } catch (WorkerException | IOException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
        NodeName name = NodeMembership.load(options.data()).credentials().orElseThrow().name();
        return "Joined %s as %s."
                .formatted(
                        name.coop().equals(CaBootstrap.DEFAULT_NAME)
                                ? "the pool"
                                : "'" + name.coop() + "'",
                        options.machineName().isEmpty() ? name : options.machineName());
    }
}
