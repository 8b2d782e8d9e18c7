package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.PeopleReplies.LockdownStatus;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar lockdown}. */
@Command(
        name = "lockdown",
        description = {
            "End a raid: pause sign-up and suspend new guests.",
            "",
            "A lockdown pauses guests' sign-up, refuses callers without a key, and suspends guests and their machines. Members are not affected, and nothing is deleted. It needs no vote, and a vote can overturn it.",
            "",
            OperatorOptions.AUTH_HELP,
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar lockdown",
            "  sahkar lockdown on --since 2h --reason \"A flood of new accounts.\"",
            "  sahkar lockdown off",
            "",
            "Next step: 'sahkar people delete --since 2h --block 7d' removes the new guests."
        })
public final class LockdownCommand extends Subcommand {
    private static final String PATH = "/v1/lockdown";

    enum Action {
        @ActionHelp("Show whether a lockdown is on.")
        STATUS,
        @ActionHelp(value = "Start a lockdown.", options = "--since --reason")
        ON,
        @ActionHelp("End the lockdown.")
        OFF
    }

    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "status")
    private Action action = Action.STATUS;

    @Option(
            names = "--since",
            paramLabel = "DURATION",
            converter = TimeSpan.Converter.class,
            description =
                    "on: suspend only the guests and guests' machines that joined within this time, such as 2h. Default: all.")
    private @Nullable TimeSpan since;

    @Option(
            names = "--reason",
            paramLabel = "TEXT",
            defaultValue = "The pool is limiting access because of abuse.",
            description = "on: the reason that those affected read. Default: \"${DEFAULT-VALUE}\"")
    private String reason = "";

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        PoolHttp pool = operator.http();
        LockdownStatus lockdown =
                switch (action) {
                    case STATUS -> pool.get(PATH, LockdownStatus.class);
                    case ON ->
                            pool.post(
                                    PATH,
                                    Map.of(
                                            "reason",
                                            reason.strip(),
                                            "since",
                                            since == null
                                                    ? 0
                                                    : PeopleCommand.unixSecondsBefore(since)),
                                    LockdownStatus.class);
                    case OFF -> pool.delete(PATH, LockdownStatus.class);
                };
        output.print(out(), () -> lockdown, () -> describe(lockdown));
        return ExitCode.OK;
    }

    private static String describe(LockdownStatus lockdown) {
        if (!lockdown.active()) {
            return "The lockdown is off; 'sahkar lockdown on' starts one.";
        }
        return String.join(
                "\n",
                "The lockdown is on: " + TerminalText.escape(lockdown.reason()),
                "Guests cannot sign up, and callers without a key are refused.",
                "Suspended: %s and %s%s."
                        .formatted(
                                PeopleReport.count(lockdown.accounts(), "guest"),
                                PeopleReport.count(lockdown.machines(), "machine"),
                                lockdown.since() == 0
                                        ? ""
                                        : " that joined since "
                                                + PeopleReport.time(lockdown.since())),
                "'sahkar lockdown off' ends it.");
    }
}
