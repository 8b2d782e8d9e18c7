package coop.sahkar.deploy.cli.install;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.install.DonorInstallation;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code sahkar uninstall}. */
@Command(
        name = "uninstall",
        description = {
            "Drain the worker and remove Sahkar from this machine.",
            "",
            "For a copy from a pool's installer. It removes the service and the program. On a terminal it asks whether to delete the worker's data too; otherwise the data is kept. API keys and a coordinator's data are never deleted.",
            ""
        },
        footer = {"", "Examples:", "  sahkar uninstall", "  sahkar uninstall --delete-data"})
public final class UninstallCommand extends Subcommand {
    @Option(
            names = "--delete-data",
            description = "Also delete the worker's certificate, settings and model layers.")
    private boolean deleteData;

    @Option(names = "--keep-data", description = "Keep the worker's data without asking.")
    private boolean keepData;

    @Override
    public Integer call() throws InterruptedException {
        if (deleteData && keepData) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Specify either --delete-data or --keep-data.");
        }
        List<String> arguments = new ArrayList<>(List.of("--uninstall"));
        if (deleteData || keepData) {
            arguments.add(deleteData ? "--delete-data" : "--keep-data");
        }
        return DonorInstallation.current()
                .orElseThrow(() ->
                        DonorInstallation.notInstalledByPool(
                                "Delete its folder, or run 'sudo apt remove sahkar' for the Debian package."))
                .runInstaller(arguments);
    }
}
