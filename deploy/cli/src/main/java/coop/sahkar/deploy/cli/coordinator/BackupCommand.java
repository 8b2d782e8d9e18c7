package coop.sahkar.deploy.cli.coordinator;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.common.AtomicFiles;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.deploy.cli.connect.ClusterOptions;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.cli.support.FileErrors;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.BackupPart;
import coop.sahkar.proto.v1.BackupRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code sahkar coordinator backup}. */
@Command(
        name = "backup",
        description = {
            "Back up the coordinators' replicated state to a file.",
            "",
            "The backup holds models and their manifests, workers, placement, policy and addresses, but no secrets. Any coordinator can provide it, including every change acknowledged so far. The file is written atomically.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar coordinator backup pool.backup",
            "  sahkar coordinator restore pool.backup --data /srv/new"
        })
final class BackupCommand extends Subcommand {
    @Mixin private ClusterOptions pool = new ClusterOptions();

    @Parameters(paramLabel = "FILE", description = "The file to write; replaced if it exists.")
    private Path file = Path.of("");

    @Override
    public Integer call() {
        byte[] content =
                pool.callFirst(
                        stub -> concatenate(stub.backup(BackupRequest.getDefaultInstance())));
        try {
            PoolBackup.read(content);
        } catch (LogFormatException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The coordinator sent an invalid backup: %s.".formatted(e.getMessage()),
                    e);
        }
        try {
            AtomicFiles.write(file.toAbsolutePath(), content);
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s); any existing file is unchanged."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
        out().println("%s in %s".formatted(ByteSizes.format(content.length), file));
        out().flush();
        return ExitCode.OK;
    }

    private static byte[] concatenate(Iterator<BackupPart> parts) {
        List<ByteString> chunks = new ArrayList<>();
        parts.forEachRemaining(part -> chunks.add(part.getBytes()));
        return ByteString.copyFrom(chunks).toByteArray();
    }
}
