package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.YesOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.help.Actions;
import coop.sahkar.deploy.cli.invite.InviteCommand;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.governance.reply.PeopleReplies.Block;
import coop.sahkar.governance.reply.PeopleReplies.ChangedAccounts;
import coop.sahkar.governance.reply.PeopleReplies.LiftedBlock;
import coop.sahkar.governance.reply.PeopleReplies.PeoplePage;
import coop.sahkar.governance.reply.PeopleReplies.ReportedDonor;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code sahkar people}. */
@Command(
        name = "people",
        description = {
            "List, suspend, admit or delete accounts, and block networks.",
            "",
            "Select accounts by name or with filters, and spare some with --except. Without --role or --invitation, filters select only guests for an action. A suspension covers an account's keys, recovery and machines. Admitting makes a guest a member. Only guests can be deleted. Blocks stop sign-ups, visitors and guests, never members.",
            "",
            OperatorOptions.AUTH_HELP,
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar people                            the newest accounts",
            "  sahkar people --role guest --since 2h",
            "  sahkar people tier ravi --tier slow",
            "  sahkar people suspend ravi --reason \"Spam.\" --block 7d",
            "  sahkar people reinstate ravi",
            "  sahkar people admit meera",
            "  sahkar people delete --invitation inv-0f3a6c1d",
            "  sahkar people delete --since 1h --except asha",
            "  sahkar people block 203.0.113.0/24 --for 1d --reason \"Spam.\"",
            "  sahkar people blocks",
            "  sahkar people unblock ID",
            "  sahkar people reports                    reported responses, by donor",
            "",
            "Next step: 'sahkar lockdown' ends a raid."
        })
public final class PeopleCommand extends Subcommand {
    private static final String PEOPLE = "/v1/people";
    private static final String BLOCKS = "/v1/blocks";
    private static final String FILTERS =
            "--invitation --since --until --network --state --search --role --except";
    private static final String SELECTION_HELP =
            "Name the accounts, or select them with filters such as --since.";
    private static final int DEFAULT_COUNT = 50;
    private static final int DEFAULT_BLOCK_DAYS = 7;

    /** Each action lists its options, because an ignored filter would select too many accounts. */
    enum Action {
        @ActionHelp(
                value = "List the accounts, newest first.",
                options = FILTERS + " --suspended --applicants --first --count")
        LIST,
        @ActionHelp(
                value = {"Give accounts the limits of another tier.", SELECTION_HELP},
                parameters = "[NAME...]",
                options = FILTERS + " --tier --reason")
        TIER,
        @ActionHelp(
                value = {"Suspend accounts, with their keys and machines.", SELECTION_HELP},
                parameters = "[NAME...]",
                options = FILTERS + " --reason --block")
        SUSPEND,
        @ActionHelp(
                value = {"End suspensions.", SELECTION_HELP},
                parameters = "[NAME...]",
                options = FILTERS + " --reason")
        REINSTATE,
        @ActionHelp(
                value = {"Make guests members.", SELECTION_HELP},
                parameters = "[NAME...]",
                options = FILTERS + " --reason")
        ADMIT,
        @ActionHelp(
                value = {"Delete guests permanently.", SELECTION_HELP},
                parameters = "[NAME...]",
                options = FILTERS + " --reason --block")
        DELETE,
        @ActionHelp(
                value = "Block an IP address or a network.",
                parameters = "NETWORK",
                options = "--for --reason")
        BLOCK,
        @ActionHelp(value = "Lift a block.", parameters = "ID", options = "--reason")
        UNBLOCK,
        @ActionHelp("List the blocks.")
        BLOCKS,
        @ActionHelp("List the reported responses, by donor.")
        REPORTS;

        boolean takes(String option) {
            return Actions.options(this).contains(option);
        }

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    @Spec private CommandSpec spec = CommandSpec.create();

    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Parameters(index = "1..*", paramLabel = "WHAT")
    private List<String> arguments = List.of();

    @Option(
            names = "--invitation",
            paramLabel = "ID",
            description =
                    "Select the accounts from this invitation; suspend and delete also revoke it.")
    private String invitation = "";

    @Option(
            names = "--since",
            paramLabel = "DURATION",
            converter = TimeSpan.Converter.class,
            description = "Select those who signed up within this time, such as 2h.")
    private @Nullable TimeSpan since;

    @Option(
            names = "--until",
            paramLabel = "DURATION",
            converter = TimeSpan.Converter.class,
            description = "Select those who signed up at least this long ago.")
    private @Nullable TimeSpan until;

    @Option(
            names = "--network",
            paramLabel = "NETWORK",
            description =
                    "Select the guests who signed up from this network: its id in the list, or one of its IP addresses.")
    private String network = "";

    @Option(
            names = "--state",
            paramLabel = "STATE",
            description =
                    "Select the accounts that are active, suspended, locked-out, applicant or reported.")
    private String state = "";

    @Option(
            names = "--except",
            paramLabel = "NAME",
            split = ",",
            description = "Leave these accounts out of what the filters select.")
    private List<String> except = new ArrayList<>();

    @Option(
            names = "--reason",
            paramLabel = "TEXT",
            description =
                    "suspend, block: the reason that those affected read. Otherwise: why you make this change, for the public record.")
    private String reason = "";

    @Option(
            names = "--block",
            paramLabel = "DURATION",
            converter = TimeSpan.Converter.class,
            description =
                    "suspend, delete: also block the networks from which they signed up, for this long.")
    private @Nullable TimeSpan block;

    @Option(
            names = "--for",
            paramLabel = "DURATION",
            converter = TimeSpan.Converter.class,
            defaultValue = DEFAULT_BLOCK_DAYS + "d",
            description = "block: how long the block lasts. Default: ${DEFAULT-VALUE}.")
    private TimeSpan duration = new TimeSpan(TimeUnit.DAYS.toMillis(DEFAULT_BLOCK_DAYS));

    @Option(
            names = "--tier",
            paramLabel = "TIER",
            description = "tier: the new tier; 'sahkar policy' shows each tier's limits.")
    private String tier = "";

    @Option(
            names = "--search",
            paramLabel = "TEXT",
            description = "Select by a part of the name, the public name or a machine's name.")
    private String search = "";

    @Option(
            names = "--role",
            paramLabel = "ROLE",
            description = "Select the guest, member, operator or service accounts.")
    private String role = "";

    @Option(names = "--suspended", description = "list: only suspended accounts.")
    private boolean suspended;

    @Option(names = "--applicants", description = "list: only guests who apply for membership.")
    private boolean applicants;

    @Option(names = "--first", paramLabel = "N", description = "list: skip this many accounts.")
    private int first;

    @Option(
            names = "--count",
            paramLabel = "N",
            defaultValue = "" + DEFAULT_COUNT,
            description = "list: the most accounts to show. Default: ${DEFAULT-VALUE}.")
    private int count = DEFAULT_COUNT;

    @Mixin private YesOption yes = new YesOption();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() throws IOException {
        rejectUnusedArguments();
        switch (action) {
            case LIST -> list();
            case TIER ->
                    change(
                            Map.of("tier", required(tier, "--tier TIER")),
                            "Moved %s to the tier " + tier.replace("%", "%%"));
            case SUSPEND -> change(Map.of("reason", requiredReason()), "Suspended %s");
            case REINSTATE -> change(Map.of(), "Reinstated %s");
            case ADMIT -> change(Map.of(), "Admitted %s");
            case DELETE -> change(Map.of(), "Deleted %s");
            case BLOCK -> block();
            case UNBLOCK -> unblock();
            case BLOCKS -> print(operator.http().list(BLOCKS, Block.class), PeopleReport::blocks);
            case REPORTS ->
                    print(
                            operator.http().list("/v1/reports", ReportedDonor.class),
                            PeopleReport::reports);
        }
        return ExitCode.OK;
    }

    private void rejectUnusedArguments() {
        for (OptionSpec given : spec.commandLine().getParseResult().matchedOptions()) {
            String option = given.longestName();
            if (!action.takes(option)
                    && Stream.of(Action.values()).anyMatch(other -> other.takes(option))) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "'sahkar people %s' does not take %s; see 'sahkar people --help'."
                                .formatted(action, option));
            }
        }
        if (!arguments.isEmpty()
                && List.of(Action.LIST, Action.BLOCKS, Action.REPORTS).contains(action)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "'sahkar people %s' takes no argument; find an account with 'sahkar people --search NAME'."
                            .formatted(action));
        }
    }

    private void list() {
        Map<String, Object> filter = filter();
        filter.put("suspended", suspended ? "true" : "");
        filter.put("applicants", applicants ? "true" : "");
        filter.put("first", first);
        filter.put("count", count);
        PeoplePage page = operator.http().get(PEOPLE + query(filter), PeoplePage.class);
        output.print(out(), () -> page, () -> PeopleReport.people(page, first));
    }

    /** The filters, as far as they were given. */
    private Map<String, Object> filter() {
        Map<String, Object> filter = new LinkedHashMap<>();
        filter.put("invitation", invitation.isBlank() ? "" : InviteCommand.checkedId(invitation));
        filter.put("since", since == null ? "" : Long.toString(unixSecondsBefore(since)));
        filter.put("until", until == null ? "" : Long.toString(unixSecondsBefore(until)));
        filter.put("network", network.strip());
        filter.put("state", state.strip());
        filter.put("search", search.strip());
        filter.put("role", role.strip().toLowerCase(Locale.ROOT));
        filter.put("except", String.join(",", except));
        filter.values().removeIf(""::equals);
        return filter;
    }

    /** The Unix time, in seconds, that lies this long before now. */
    static long unixSecondsBefore(TimeSpan span) {
        return Math.max(0, System.currentTimeMillis() - span.millis()) / 1_000;
    }

    private void change(Map<String, Object> fields, String result) throws IOException {
        Map<String, Object> filter = filter();
        if (arguments.isEmpty()
                ? Set.of("except").containsAll(filter.keySet())
                : !filter.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Select the accounts in one way: by name, or with filters such as --invitation ID and --since 2h.");
        }
        if (invitation.isBlank()) {
            filter.putIfAbsent("role", "guest");
        }
        if (action == Action.DELETE) {
            yes.confirm(
                    () ->
                            "This permanently deletes %s, with their keys and machines."
                                    .formatted(
                                            arguments.isEmpty()
                                                    ? countAndPin(filter)
                                                    : String.join(", ", arguments)),
                    this::note);
        }
        Map<String, Object> body = new LinkedHashMap<>(fields);
        body.putAll(arguments.isEmpty() ? Map.of("filter", filter) : Map.of("names", arguments));
        if (block != null) {
            body.put("block_seconds", seconds(block));
        }
        ChangedAccounts changed =
                operator.http()
                        .post(
                                PEOPLE
                                        + "/"
                                        + action
                                        + (action == Action.SUSPEND ? "" : publicReason()),
                                body,
                                ChangedAccounts.class);
        output.print(out(), () -> changed, () -> PeopleReport.changed(changed, result));
    }

    /** Counts the guests of a filter, and keeps those who sign up after the question out of it. */
    private String countAndPin(Map<String, Object> filter) {
        PeoplePage page =
                operator.http()
                        .get(PEOPLE + query(filter) + "&action=delete&count=1", PeoplePage.class);
        long newest = page.data().isEmpty() ? 0 : page.data().getFirst().createdAt();
        filter.put("until", Long.toString(newest));
        return PeopleReport.count(page.total(), "guest");
    }

    private void block() {
        String typed = onlyArgument("one IP address or network, such as 203.0.113.0/24");
        Block created =
                operator.http()
                        .post(
                                BLOCKS,
                                Map.of(
                                        "network",
                                        typed,
                                        "seconds",
                                        seconds(duration),
                                        "reason",
                                        requiredReason()),
                                Block.class);
        output.print(out(), () -> created, () -> PeopleReport.blocked(created));
    }

    private void unblock() {
        String id = onlyArgument("one block's id, as 'sahkar people blocks' lists it");
        LiftedBlock lifted =
                operator.http()
                        .delete(BLOCKS + "/" + encode(id) + publicReason(), LiftedBlock.class);
        output.print(out(), () -> lifted, () -> "Lifted the block %s.".formatted(id));
    }

    private <T> void print(List<T> entries, Function<List<T>, String> format) {
        output.print(out(), () -> entries, () -> format.apply(entries));
    }

    private String onlyArgument(String description) {
        return required(arguments.size() == 1 ? arguments.getFirst() : "", description);
    }

    private String requiredReason() {
        return required(reason, "--reason TEXT, which those affected read");
    }

    private String required(String value, String description) {
        if (value.isBlank()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "'sahkar people %s' needs %s.".formatted(action, description));
        }
        return value.strip();
    }

    private String publicReason() {
        return query(Map.of("reason", reason.strip()));
    }

    private static long seconds(TimeSpan span) {
        return Math.ceilDiv(span.millis(), 1_000);
    }

    /** Returns a query string without the empty values. */
    private static String query(Map<String, Object> parameters) {
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        parameters.forEach((name, value) -> {
            if (!value.toString().isEmpty()) {
                query.add(name + "=" + encode(value.toString()));
            }
        });
        return query.toString();
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8);
    }
}
