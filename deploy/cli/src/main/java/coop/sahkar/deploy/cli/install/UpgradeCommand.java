package coop.sahkar.deploy.cli.install;

import coop.sahkar.deploy.cli.support.Subcommand;
import java.util.List;
import picocli.CommandLine.Command;

/** {@code sahkar upgrade}. */
@Command(
        name = "upgrade",
        description = {
            "Install the version of Sahkar that the pool runs.",
            "",
            "For a copy from a pool's installer, which never upgrades by itself. The new version is downloaded from that pool, verified and tried before it replaces the current one. A service is restarted, and the previous version is restored if the worker does not stay up.",
            ""
        },
        footer = {"", "Example:", "  sahkar upgrade"})
public final class UpgradeCommand extends Subcommand {
    @Override
    public Integer call() throws InterruptedException {
        return DonorInstallation.current()
                .orElseThrow(() ->
                        DonorInstallation.notInstalledByPool(
                                "Upgrade it as you installed it: with a new archive, a new Debian package, or 'git pull'."))
                .runInstaller(List.of("--upgrade"));
    }
}
