package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.worker.agent.config.WorkerCertificate;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.Base64;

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
            saveAddresses(options.data(), token);
            return "This machine has joined the pool already, and reaches it at %s."
                    .formatted(String.join(", ", token.coordinators()));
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

    /** A new token has the pool's current addresses, for the worker and for commands. */
    private static void saveAddresses(Path worker, JoinToken token) {
        KnownCoordinators.load(worker).save(token.coordinators());
        String pin = Base64.getUrlEncoder().withoutPadding().encodeToString(token.fingerprint());
        SavedAccount old =
                SavedAccount.load(worker.resolveSibling(SavedAccount.FOLDER)).orElse(null);
        if (old != null && old.pin().equals(pin)) {
            try {
                new SavedAccount(old.folder(), old.name(), old.key(), token.coordinators(), pin)
                        .save();
            } catch (IOException e) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "%s cannot be written (%s); free some space, and repeat the command."
                                .formatted(old.folder(), FileErrors.reason(e)),
                        e);
            }
        }
    }
}
