package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar coordinator renew}. */
@Command(
        name = "renew",
        description = {
            "Replace the public certificate now.",
            "",
            "Run it on a coordinator's machine, for example after the certificate was revoked. The other coordinators take the new one when theirs is due, or when you run this there too.",
            ""
        })
final class RenewCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();

    @Override
    public Integer call() {
        Path folder = data.path("coordinator");
        try {
            if (!CertificateOptions.requestRenewal(folder)) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "The coordinator in %s has no certificate from an ACME CA; start it with --acme, or choose another folder with --data."
                                .formatted(folder));
            }
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s).".formatted(folder, FileErrors.reason(e)),
                    e);
        }
        note(
                "The coordinator orders a new certificate within seconds, or at its next start; 'sahkar doctor' shows the result.");
        return ExitCode.OK;
    }
}
