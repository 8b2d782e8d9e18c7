package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.BackupRestorer;
import coop.sahkar.coordinator.control.status.PoolStatusView;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.doctor.RestoreWarning;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.time.Time;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar coordinator restore}. */
@Command(
        name = "restore",
        description = {
            "Restore a backup into a new coordinator's data folder.",
            "",
            "Use this when all coordinators are lost, to move to another server, or to test a copy of a pool. The backup's public name, addresses and remembered options become the defaults. The old coordinators are not members of the restored pool: run this one with 'sahkar coordinator', then join others. Workers that find it at the old address reconnect with their shards. Changes made after the backup are lost, so later revocations, suspensions and deletions must be repeated. A pool with guests or open sign-up starts in a lockdown.",
            ""
        },
        footer = {"", "Examples:", "  sahkar coordinator restore pool.backup --data /srv/new"})
final class RestoreCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();

    @Option(
            names = "--id",
            paramLabel = "NAME",
            defaultValue = "coordinator",
            description = "The coordinator's id. Default: ${DEFAULT-VALUE}.")
    private String id = "coordinator";

    @Parameters(paramLabel = "FILE", description = "A file written by 'sahkar coordinator backup'.")
    private Path file = Path.of("");

    @Override
    public Integer call() {
        Path folder = data.createFolder("coordinator");
        BackupRestorer.Restored restored;
        try (InputStream backup = new BufferedInputStream(Files.newInputStream(file))) {
            restored =
                    BackupRestorer.restore(
                            folder,
                            id,
                            backup,
                            state -> SavedSettings.inBackup(state, id),
                            Time.system());
            SavedSettings.adapt(folder).forEach(this::note);
        } catch (CoordinatorException | LogFormatException e) {
            throw new CommandFailure(ExitCode.FAILED, e.getMessage() + ".", e);
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be read: %s.".formatted(file, FileErrors.reason(e)),
                    e);
        }
        out().println(
                        "Restored to %s; run 'sahkar %s' with the same --data to start it"
                                .formatted(
                                        folder,
                                        HomeFolder.isHome(folder) ? "home" : "coordinator"));
        out().flush();
        note(RestoreWarning.text(PoolStatusView.toWire(restored.restore())));
        if (restored.lockedDown()) {
            note(
                    "The pool starts in a lockdown: guests, their machines, guests' sign-up and callers without a key are refused.\nOnce you have repeated what was lost, end it with: sahkar lockdown off");
        }
        if (!StoredCopy.list(data.path(StoredCopy.PARENT)).isEmpty()) {
            note(
                    "The copies of models that were published after the backup are kept. Once the coordinator runs, 'sahkar models' lists them for publishing again.");
        }
        if (!restored.missing().isEmpty()) {
            note("This backup %s.".formatted(PoolBackup.describeMissing(restored.missing())));
        }
        return ExitCode.OK;
    }
}
