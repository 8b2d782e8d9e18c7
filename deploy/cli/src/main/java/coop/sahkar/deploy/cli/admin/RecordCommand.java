package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.governance.record.RecordPage;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.v1.GetEntriesResponse;
import coop.sahkar.verifier.Baselines;
import coop.sahkar.verifier.EntryText;
import coop.sahkar.worker.agent.control.CheckpointFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar record}. */
@Command(
        name = "record",
        description = {
            "Read or verify the pool's public record.",
            "",
            "The record holds proposals, ballots, results, operators' actions and ledger postings.",
            "",
        },
        footer = {
            "",
            "Examples:",
            "  sahkar record                      the newest entries",
            "  sahkar record --before 120         older entries",
            "  sahkar record verify",
            "  sahkar record accept               after the operators have restored a backup"
        })
public final class RecordCommand extends Subcommand {
    enum Action {
        @ActionHelp(value = "Show the newest entries.", options = "--before --limit --postings")
        LIST,
        @ActionHelp(
                value = {
                    "Verify the record.",
                    "It checks the signatures, recounts every vote, checks that adopted proposals were carried out, and compares the policy and the ledger with the record. It continues where its last run stopped, and checks that the earlier entries are unchanged. Exit code 1 means that it could not be verified."
                },
                options = "--full")
        VERIFY,
        @ActionHelp({
            "Accept a changed history.",
            "After a legitimate restore from a backup, 'accept' accepts the changes of history that 'verify' and this machine's worker have reported. The evidence stays in the data folder."
        })
        ACCEPT
    }

    @Parameters(paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Option(
            names = "--before",
            paramLabel = "INDEX",
            description = "list: only entries below this index.")
    private @Nullable Integer before;

    @Option(
            names = "--limit",
            paramLabel = "N",
            defaultValue = "20",
            description = "list: the maximum number of entries, up to 1000. Default: 20.")
    private int limit;

    @Option(names = "--postings", description = "list: include ledger postings.")
    private boolean postings;

    @Option(names = "--full", description = "verify: download and check all entries again.")
    private boolean full;

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();
    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        Path data =
                Objects.requireNonNullElseGet(pool.data(), () -> XdgFolders.data(System.getenv()));
        Path folder = data.resolve("record");
        try {
            return switch (action) {
                case LIST -> list();
                case VERIFY -> verify(folder);
                case ACCEPT -> accept(new Baselines(folder), data);
            };
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The checkpoints in %s cannot be read or saved (%s); fix that, or choose another folder with --data."
                            .formatted(data, FileErrors.reason(e)),
                    e);
        }
    }

    private int list() {
        int end = before == null ? Integer.MAX_VALUE : before;
        if (end < 1 || limit < 1 || limit > RecordPage.MAX_ENTRIES) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--limit takes 1 to %s, and --before 1 or more."
                            .formatted(RecordPage.MAX_ENTRIES));
        }
        GetEntriesResponse page =
                RecordDownloader.call(
                        new MemberAccess(pool, key.value()),
                        source ->
                                source.newest(
                                        Math.min(end, source.checkpoint(false).size()),
                                        limit,
                                        postings));
        List<Map<String, Object>> entries = new ArrayList<>();
        StringBuilder text = new StringBuilder();
        for (int i = 0; i < page.getEntriesCount(); i++) {
            String description = EntryText.describe(page.getEntries(i));
            entries.add(
                    Json.object(
                            "index",
                            page.getIndexes(i),
                            "entry",
                            page.getEntries(i),
                            "text",
                            description));
            text.append("%6s  %s%n".formatted(page.getIndexes(i), description));
        }
        output.print(
                out(), () -> Json.object("start", page.getStart(), "entries", entries), () -> text);
        if (page.getRecordSize() > 0 && !output.isJson()) {
            note(
                    "The record has %s entries, %s"
                            .formatted(
                                    page.getRecordSize(), ByteSizes.format(page.getRecordBytes())));
        }
        if (page.getStart() > 0 && !output.isJson()) {
            note("For older entries, use --before " + page.getStart());
        }
        return ExitCode.OK;
    }

    private int verify(Path folder) throws IOException {
        RecordVerification result =
                RecordVerification.run(new MemberAccess(pool, key.value()), folder, full);
        output.print(out(), result::fields, result::text);
        return result.passed() ? ExitCode.OK : ExitCode.FAILED;
    }

    private int accept(Baselines baselines, Path data) throws IOException {
        List<String> lines = new ArrayList<>();
        Optional<Path> evidence = new CheckpointFiles(data.resolve("worker")).archiveAlarm();
        evidence.ifPresent(
                file -> lines.add("The worker's alarm is cleared. The evidence stays in " + file));
        List<String> pools = baselines.acceptConflicts().stream().map(Checkpoint::poolId).toList();
        pools.forEach(id -> lines.add("Accepted the new history of pool " + id));
        output.print(
                out(),
                () -> Json.object("alarm_cleared", evidence.isPresent(), "accepted_pools", pools),
                () ->
                        lines.isEmpty()
                                ? "Nothing to accept: no change of history was reported in " + data
                                : String.join("\n", lines));
        return ExitCode.OK;
    }
}
