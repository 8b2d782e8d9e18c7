package coop.sahkar.deploy.cli.install;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.install.DonorInstallation;
import coop.sahkar.proto.tls.DownloadSignature;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeFolder;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code sahkar upgrade}. */
@Command(
        name = "upgrade",
        description = {
            "Install the version of Sahkar that the pool runs.",
            "",
            "For a copy from a pool's installer. The new version is downloaded from that pool, verified with the pool's own CA, and tried before it replaces the current one. A service is restarted, and the previous version is restored if the worker does not stay up.",
            "",
            "After 'sahkar limits --auto-upgrade yes', the worker does this by itself when it is idle.",
            ""
        },
        footer = {"", "Example:", "  sahkar upgrade"})
public final class UpgradeCommand extends Subcommand {
    /** The install scripts of later releases call this, so its arguments must not change. */
    @Option(
            names = "--verify-download",
            arity = "4",
            paramLabel = "VALUE",
            hidden = true,
            description =
                    "For the installer: verify a download's signature. Takes the file, the request's path, its nonce, and the folder that has the pool's tls/ca.pem.")
    private @Nullable List<String> download;

    @Override
    public Integer call() throws InterruptedException {
        if (download != null) {
            verify(
                    Path.of(download.get(0)),
                    download.get(1),
                    download.get(2),
                    Path.of(download.get(3)));
            return ExitCode.OK;
        }
        return DonorInstallation.current()
                .orElseThrow(() ->
                        DonorInstallation.notInstalledByPool(
                                "Upgrade it as you installed it: with a new archive, a new Debian package, or 'git pull'."))
                .runInstaller(List.of("--upgrade"));
    }

    private static void verify(Path file, String target, String nonce, Path node) {
        try {
            DownloadSignature.verify(
                    file, target, nonce, NodeFolder.in(node), System.currentTimeMillis());
        } catch (IdentityException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s is refused: %s."
                            .formatted(target.replaceFirst("\\?.*", ""), e.getMessage()),
                    e);
        }
    }
}
