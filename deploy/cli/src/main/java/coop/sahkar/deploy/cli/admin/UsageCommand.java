package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.v1.AccountUsage;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.UsageReply;
import coop.sahkar.proto.v1.UsageRequest;
import io.grpc.Status;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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
        List<AccountUsage> accounts = operator.call(UsageCommand::fetch);
        output.print(
                out(),
                () -> accounts.stream().map(UsageCommand::fields).toList(),
                () -> accounts.isEmpty() ? "Nothing was used today." : table(accounts));
        return ExitCode.OK;
    }

    /** A coordinator that cannot forward the call to the leader counts as unavailable. */
    private static List<AccountUsage> fetch(AccountsBlockingStub stub) {
        UsageReply reply = stub.usage(UsageRequest.getDefaultInstance());
        if (!reply.getLeads()) {
            throw Status.UNAVAILABLE
                    .withDescription(
                            "it cannot get the usage from the leader; 'sahkar coordinator status' shows the leader")
                    .asRuntimeException();
        }
        return reply.getAccountsList();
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
