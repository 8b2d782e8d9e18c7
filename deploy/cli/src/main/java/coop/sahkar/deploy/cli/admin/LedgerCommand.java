package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.admin.LedgerClient.LedgerSnapshot;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerRequest;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar ledger}. */
@Command(
        name = "ledger",
        description = {
            "Show the ledger: credits earned and spent by each account.",
            "",
            "Workers earn micro-credits for each token through each layer, and callers spend them, so all balances sum to zero. Coordinators count both sides themselves and post the totals every few seconds. The account 'commons' pays for callers without an account. Credits cannot be bought or transferred. Accounts that recently contributed much and used little get a higher scheduling weight when requests are queued.",
            "",
            "Unless you are an operator, you see other accounts as of midnight UTC, and only your own postings. The row 'others/today' balances your credits since then.",
            "",
            "A worker earns for the account whose join token it used; otherwise for the account that its donor claimed with 'sahkar worker --owner', which is not verified. 'sahkar member claim' moves what a machine earned without an owner to your account. From another machine, reading the ledger may need an API key.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar ledger",
            "  sahkar ledger export ledger.csv",
            "  sahkar ledger export ledger.json",
            "  sahkar ledger statement alice",
            "  sahkar ledger statement worker/w-3f2a"
        })
public final class LedgerCommand extends Subcommand {
    enum Action {
        @ActionHelp("Show every account's credits.")
        BALANCES,
        @ActionHelp(
                value = {
                    "Save the accounts and recent postings.",
                    "The file is JSON if its name ends in .json, and otherwise CSV."
                },
                parameters = "FILE")
        EXPORT,
        @ActionHelp(value = "Show one account, by its name or a worker's id.", parameters = "NAME")
        STATEMENT
    }

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();
    @Mixin private OutputOption output = new OutputOption();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "balances")
    private Action action = Action.BALANCES;

    @Parameters(index = "1", paramLabel = "FILE|NAME", arity = "0..1")
    private @Nullable String argument;

    @Option(
            names = {"--allow-stale", "--known"},
            description =
                    "Read the coordinator's local state, which may be stale. By default the result includes everything that any coordinator had posted before the request, which needs a majority of the coordinators.")
    private boolean allowStale;

    @Override
    public Integer call() {
        return switch (action) {
            case BALANCES -> balances();
            case EXPORT -> export(Path.of(requireArgument("a file to write, such as ledger.csv")));
            case STATEMENT ->
                    statement(
                            requireArgument("an account, such as one that 'sahkar ledger' lists"));
        };
    }

    private String requireArgument(String description) {
        String value = argument;
        if (value == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "'sahkar ledger %s' needs %s."
                            .formatted(action.name().toLowerCase(Locale.ROOT), description));
        }
        return value;
    }

    private LedgerSnapshot read(String account, boolean postings) {
        MemberAccess access = new MemberAccess(pool, key.value());
        return LedgerClient.read(
                pool.addresses(),
                access.transport(),
                access.key(),
                LedgerRequest.newBuilder()
                        .setAccount(account)
                        .setPostings(postings)
                        .setLatest(!allowStale)
                        .build());
    }

    private int balances() {
        if (argument != null) {
            throw new CommandFailure(ExitCode.USAGE, "'sahkar ledger balances' takes no name.");
        }
        LedgerSnapshot ledger = read("", false);
        output.print(
                out(),
                () -> LedgerReport.fields(ledger),
                () ->
                        LedgerReport.balances(
                                ledger, new MemberAccess(pool, key.value()).machineNames()));
        return verifyZeroSum(ledger);
    }

    private int export(Path file) {
        LedgerSnapshot ledger = read("", true);
        boolean json = file.toString().endsWith(".json");
        String text =
                json ? Json.write(LedgerReport.fields(ledger)) + "\n" : LedgerReport.csv(ledger);
        try {
            PrivateFiles.write(file, text.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s); name another file."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
        int accounts = ledger.accounts().size();
        int postings = ledger.postings().size();
        output.print(
                out(),
                () ->
                        Json.object(
                                "file",
                                file.toString(),
                                "accounts",
                                accounts,
                                "postings",
                                postings),
                () ->
                        "Exported %d accounts and %d postings to %s"
                                .formatted(accounts, postings, file));
        return verifyZeroSum(ledger);
    }

    private int statement(String name) {
        LedgerSnapshot ledger = read(name, true);
        if (ledger.accounts().isEmpty()) {
            ledger = read("worker/" + name, true);
        }
        if (ledger.accounts().isEmpty()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "No account %s has earned or spent anything that you can see; 'sahkar ledger' lists those that have."
                            .formatted(name));
        }
        LedgerSnapshot result = ledger;
        output.print(
                out(), () -> LedgerReport.fields(result), () -> LedgerReport.statement(result));
        return ExitCode.OK;
    }

    /**
     * Verifies independently of the coordinator that the balances sum to zero; returns the exit
     * code.
     */
    private static int verifyZeroSum(LedgerSnapshot ledger) {
        long sum = ledger.accounts().stream().mapToLong(LedgerAccount::getBalanceMicros).sum();
        if (sum != 0 || ledger.head().getSumMicros() != 0) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The balances add up to %s, not to zero: stop the coordinators and keep their data folders."
                            .formatted(LedgerReport.credits(sum)));
        }
        return ExitCode.OK;
    }
}
