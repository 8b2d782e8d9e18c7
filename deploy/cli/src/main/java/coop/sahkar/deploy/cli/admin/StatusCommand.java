package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.member.MemberNotices;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.v1.PoolStatus;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar status}. */
@Command(
        name = "status",
        description = {
            "Show the pool's workers, models, queue and problems.",
            "",
            "Prints a summary that fits one screen. -v lists every worker and model, and adds addresses, draft models, the prefix cache, latencies, repairs and audits.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar status",
            "  sahkar status -v",
            "  sahkar status --json",
            "  watch sahkar status --coordinator pool.example:7311"
        })
public final class StatusCommand extends Subcommand {
    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        PoolStatus status = new MemberAccess(pool, key.value()).status();
        if (status.getAnonymized()) {
            note(
                    "This pool hides details of others' machines from callers without a member's API key (SAHKAR_API_KEY).");
        }
        output.print(
                out(),
                () -> StatusFields.of(status),
                () -> isVerbose() ? StatusReport.details(status) : StatusSummary.of(status));
        MemberNotices.fetch(pool, key.value()).forEach(this::note);
        return ExitCode.OK;
    }
}
