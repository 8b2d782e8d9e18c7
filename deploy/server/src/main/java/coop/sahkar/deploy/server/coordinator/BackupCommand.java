package coop.sahkar.deploy.server.coordinator;

import com.google.protobuf.ByteString;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.deploy.cli.connect.ClusterOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.BackupPart;
import coop.sahkar.proto.v1.BackupRequest;
import coop.sahkar.proto.v1.ClusterGrpc;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code sahkar coordinator backup}. */
@Command(
        name = "backup",
        description = {
            "Back up the coordinators' replicated state to a file.",
            "",
            "The backup holds models and their manifests, workers, placement, policy and addresses, but no credentials. Any coordinator can provide it, including every change acknowledged so far. The file is written atomically, and only you can read it.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar coordinator backup pool.backup",
            "  sahkar coordinator restore pool.backup --data /srv/new"
        })
final class BackupCommand extends Subcommand {
    /** Enough for ten gigabytes at 2 Mbit/s. */
    private static final int TIMEOUT_HOURS = 12;

    @Mixin private ClusterOptions pool = new ClusterOptions();

    @Parameters(paramLabel = "FILE", description = "The file to write; replaced if it exists.")
    private Path file = Path.of("");

    @Override
    public Integer call() {
        List<Segment> missing = pool.callFirst(this::download);
        out().println("%s in %s".formatted(ByteSizes.format(file.toFile().length()), file));
        out().flush();
        if (!missing.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The backup can be restored, but %s."
                            .formatted(PoolBackup.describeMissing(missing)));
        }
        return ExitCode.OK;
    }

    /** Writes and verifies the file in one pass, and returns the segments that it lacks. */
    private List<Segment> download(ClusterGrpc.ClusterBlockingStub stub) {
        Iterator<BackupPart> parts =
                stub.withDeadlineAfter(TIMEOUT_HOURS, TimeUnit.HOURS)
                        .backup(BackupRequest.getDefaultInstance());
        boolean replacing = Files.exists(file);
        try {
            return AtomicFiles.streamPrivately(
                    file.toAbsolutePath(),
                    out -> {
                        InputStream in = new CopyingInput(parts, out);
                        List<Segment> missing = PoolBackup.readState(in).readSegments(in, _ -> {});
                        if (replacing && !missing.isEmpty()) {
                            throw new CommandFailure(
                                    ExitCode.FAILED,
                                    "%s is unchanged; name a new file for this backup, which %s."
                                            .formatted(file, PoolBackup.describeMissing(missing)));
                        }
                        return missing;
                    });
        } catch (LogFormatException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The coordinator sent an invalid backup: %s.".formatted(e.getMessage()),
                    e);
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s); any existing file is unchanged."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** Reads the parts of a backup, and copies each to a stream. */
    private static final class CopyingInput extends InputStream {
        private final Iterator<BackupPart> parts;
        private final OutputStream copy;
        private InputStream part = InputStream.nullInputStream();

        CopyingInput(Iterator<BackupPart> parts, OutputStream copy) {
            this.parts = parts;
            this.copy = copy;
        }

        @Override
        public int read() throws IOException {
            return current().read();
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            return length == 0 ? 0 : current().read(bytes, offset, length);
        }

        private InputStream current() throws IOException {
            while (part.available() == 0 && parts.hasNext()) {
                ByteString next = parts.next().getBytes();
                next.writeTo(copy);
                part = next.newInput();
            }
            return part;
        }
    }
}
