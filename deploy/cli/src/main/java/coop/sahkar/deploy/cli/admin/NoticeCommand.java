package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.PeopleReplies.Notice;
import coop.sahkar.governance.reply.PoolReplies.About;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code sahkar notice}. */
@Command(
        name = "notice",
        description = {
            "Show or set the notice to users and donors.",
            "",
            "The notice appears on the pool's pages, in 'sahkar chat' and on donors' terminals, until you clear it. Showing it needs no key.",
            "",
            OperatorOptions.AUTH_HELP,
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar notice",
            "  sahkar notice set \"The pool restarts at 18:00 UTC.\"",
            "  sahkar notice clear",
            "",
            "For lasting rules, use 'sahkar policy set about.terms=TEXT'."
        })
public final class NoticeCommand extends Subcommand {
    private static final String PATH = "/v1/notice";

    enum Action {
        @ActionHelp("Show the notice.")
        SHOW,
        @ActionHelp(value = "Set the notice, on one line.", parameters = "TEXT")
        SET,
        @ActionHelp("Remove the notice.")
        CLEAR
    }

    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "show")
    private Action action = Action.SHOW;

    @Parameters(index = "1..*", paramLabel = "TEXT")
    private List<String> words = List.of();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        String text = String.join(" ", words).strip();
        if (text.isEmpty() == (action == Action.SET)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Set a notice with 'sahkar notice set TEXT', or remove it with 'sahkar notice clear'.");
        }
        PoolHttp pool = operator.http();
        switch (action) {
            case SHOW -> print(pool.get("/v1/about", About.class).notice());
            case SET -> {
                pool.post(PATH, Map.of("text", text));
                print(text);
                note("Users and donors see this until you run 'sahkar notice clear'.");
            }
            case CLEAR -> {
                pool.delete(PATH);
                print("");
            }
        }
        return ExitCode.OK;
    }

    private void print(String notice) {
        output.print(
                out(),
                () -> new Notice(notice),
                () -> notice.isEmpty() ? "The pool has no notice." : TerminalText.escape(notice));
    }
}
