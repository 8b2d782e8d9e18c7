package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.v1.AccountUsage;
import coop.sahkar.proto.v1.UsageReply;
import coop.sahkar.proto.v1.UsageRequest;
import io.grpc.Status;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar usage}. */
@Command(
        name = "usage",
        description = {
            "Show each account's requests and tokens, this minute and today.",
            "",
            OperatorOptions.AUTH_HELP,
            "Any other key shows only its own account. The numbers are those that the leader counts for rate limits; days are in UTC.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar usage",
            "  SAHKAR_API_KEY=sk-sahkar-... sahkar usage --json"
        })
public final class UsageCommand extends Subcommand {
    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        List<AccountUsage> accounts = fetch();
        output.print(
                out(),
                () -> accounts.stream().map(UsageCommand::fields).toList(),
                () -> accounts.isEmpty() ? "Nothing was used today." : table(accounts));
        return ExitCode.OK;
    }

    /** Skips a coordinator that cannot reach the leader. */
    private List<AccountUsage> fetch() {
        AtomicBoolean lacksLeader = new AtomicBoolean();
        try {
            return operator.call(stub -> {
                UsageReply reply = stub.usage(UsageRequest.getDefaultInstance());
                if (!reply.getLeads()) {
                    lacksLeader.set(true);
                    throw Status.UNAVAILABLE.asRuntimeException();
                }
                return reply.getAccountsList();
            });
        } catch (CommandFailure failure) {
            if (lacksLeader.get() && failure.exitCode() == ExitCode.UNREACHABLE) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "The leader tracks usage, but cannot be reached; try again soon, or list it with --coordinator.",
                        failure);
            }
            throw failure;
        }
    }

    private static Table table(List<AccountUsage> accounts) {
        Table table =
                new Table(
                        "ACCOUNT", "TIER", "REQUESTS/MIN", "TOKENS/MIN", "TOKENS TODAY", "RUNNING");
        accounts.forEach(usage ->
                table.row(
                        usage.getAccount(),
                        usage.getTier(),
                        usage.getRequestsThisMinute(),
                        usage.getTokensThisMinute(),
                        usage.getTokensToday(),
                        usage.getSessions()));
        return table;
    }

    private static Map<String, Object> fields(AccountUsage usage) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("account", usage.getAccount());
        fields.put("tier", usage.getTier());
        fields.put("requests_this_minute", usage.getRequestsThisMinute());
        fields.put("tokens_this_minute", usage.getTokensThisMinute());
        fields.put("tokens_today", usage.getTokensToday());
        fields.put("sessions", usage.getSessions());
        return fields;
    }
}
