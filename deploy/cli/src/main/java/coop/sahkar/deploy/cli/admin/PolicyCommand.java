package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.ReasonOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.StartQuestion;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.proto.TextFile;
import coop.sahkar.proto.v1.GetPolicyRequest;
import coop.sahkar.proto.v1.PolicyReply;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.SetPolicyRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar policy}. */
@Command(
        name = "policy",
        description = {
            "Show or change the pool's policy: access, limits and prices.",
            "",
            OperatorOptions.AUTH_HELP,
            "Showing the policy needs no key. Changes take effect on every coordinator immediately. 'set' prints the settings that changed, or with --json all of them.",
            "",
        },
        footer = {
            "",
            "Examples:",
            "  sahkar policy",
            "  sahkar policy set anonymous=off",
            "  sahkar policy set signup.open=on",
            "  sahkar policy set tiers.anonymous.requests_per_minute=20",
            "  sahkar policy set tiers.gold.tokens_per_day=2000000 tiers.gold.concurrent_sessions=8",
            "  sahkar policy set ledger.answer_price_micros=20 ledger.most_weight=256",
            "  sahkar policy set pool.max_wait_millis=20000 --expect pool.max_wait_millis=10000",
            "  sahkar policy > policy.txt; edit policy.txt; sahkar policy set --file policy.txt"
        })
public final class PolicyCommand extends Subcommand {
    enum Action {
        @ActionHelp("Show all settings, as NAME=VALUE.")
        SHOW,
        @ActionHelp(
                value = {
                    "Change settings, atomically and in this order.",
                    "A limit of 0 means unlimited. A tier is created by its first setting and deleted with tiers.NAME=none. A new ledger price applies only to later postings."
                },
                parameters = "[NAME=VALUE...]",
                options = "--expect --file --reason")
        SET
    }

    private static final String MEMBERS_DECIDE = "votes.members_decide";
    private static final int MAX_FILE_BYTES = 64 * 1024;

    @Mixin private ReasonOption reason = new ReasonOption();
    @Mixin private OperatorOptions operator = new OperatorOptions(reason::text);
    @Mixin private OutputOption output = new OutputOption();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "show")
    private Action action = Action.SHOW;

    @Parameters(index = "1..*", paramLabel = "NAME=VALUE")
    private List<String> settings = List.of();

    @Option(
            names = {"--expect", "--if"},
            paramLabel = "NAME=VALUE",
            description =
                    "set: change nothing unless this setting has this value, as printed by 'show'. May be repeated.")
    private List<String> expected = List.of();

    @Option(
            names = "--file",
            paramLabel = "FILE",
            defaultValue = "",
            description =
                    "set: read lines of NAME=VALUE, as show prints them; # begins a comment, except in the text of about.* settings.")
    private String file = "";

    @Override
    public Integer call() throws IOException, InterruptedException {
        SetPolicyRequest request = action == Action.SET ? buildRequest() : null;
        Map<String, String> before = read(operator);
        if (request == null) {
            output.print(out(), () -> before, () -> describeChanges(Map.of(), before));
        } else {
            confirmHandover(before, request);
            Map<String, String> after = values(operator.call(stub -> stub.setPolicy(request)));
            output.print(out(), () -> after, () -> describeChanges(before, after));
        }
        return ExitCode.OK;
    }

    /** Only a person is asked, so that scripts keep working. */
    private void confirmHandover(Map<String, String> before, SetPolicyRequest request)
            throws IOException, InterruptedException {
        boolean handsOver =
                "off".equals(before.get(MEMBERS_DECIDE))
                        && request.getSettingsList().stream()
                                .filter(setting -> setting.getName().equals(MEMBERS_DECIDE))
                                .map(one ->
                                        PolicySettings.normalize(MEMBERS_DECIDE, one.getValue()))
                                .anyMatch("on"::equals);
        if (handsOver
                && StartQuestion.isPossible("policy")
                && !StartQuestion.ask(
                                "This hands the pool to its members, and only their vote can undo it. Continue?",
                                this::note)
                        .orElse(false)) {
            throw new CommandFailure(ExitCode.FAILED, "Nothing was changed.");
        }
    }

    /** Returns the pool's settings by name. */
    static Map<String, String> read(OperatorOptions operator) {
        return values(operator.call(stub -> stub.getPolicy(GetPolicyRequest.getDefaultInstance())));
    }

    private static Map<String, String> values(PolicyReply reply) {
        Map<String, String> values = new LinkedHashMap<>();
        reply.getSettingsList().forEach(entry -> values.put(entry.getName(), entry.getValue()));
        return values;
    }

    /** Lists the settings that differ, in the format that {@code --file} reads. */
    private static String describeChanges(Map<String, String> before, Map<String, String> after) {
        List<String> lines = new ArrayList<>();
        after.forEach((name, value) -> {
            if (!value.equals(before.get(name))) {
                lines.add(name + "=" + value);
            }
        });
        before.keySet().stream()
                .filter(name -> !after.containsKey(name))
                .forEach(name -> lines.add("# removed: " + name));
        return lines.isEmpty()
                ? "# Nothing changed: the policy has these values already."
                : String.join("\n", lines);
    }

    private SetPolicyRequest buildRequest() {
        List<String> lines = new ArrayList<>(readFileLines());
        lines.addAll(settings);
        if (lines.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify what to change, such as anonymous=off, or use --file FILE.");
        }
        SetPolicyRequest.Builder request = SetPolicyRequest.newBuilder();
        lines.forEach(line -> request.addSettings(parseSetting(line)));
        expected.forEach(line -> request.addExpected(parseSetting(line)));
        return request.build();
    }

    /** Parses {@code NAME=VALUE}. */
    static PolicySetting parseSetting(String line) {
        int equals = line.indexOf('=');
        if (equals < 1) {
            throw new CommandFailure(ExitCode.USAGE, "'%s' is not NAME=VALUE.".formatted(line));
        }
        return PolicySetting.newBuilder()
                .setName(line.substring(0, equals).strip())
                .setValue(line.substring(equals + 1).strip())
                .build();
    }

    private List<String> readFileLines() {
        if (file.isEmpty()) {
            return List.of();
        }
        try {
            Path path = Path.of(file);
            if (Files.size(path) > MAX_FILE_BYTES) {
                throw new IOException("it has more than %d bytes".formatted(MAX_FILE_BYTES));
            }
            return TextFile.read(path)
                    .lines()
                    .map(line ->
                            line.strip().startsWith("about.")
                                    ? line.strip()
                                    : line.replaceFirst("#.*", "").strip())
                    .filter(line -> !line.isEmpty())
                    .toList();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The policy file %s cannot be read (%s).".formatted(file, FileErrors.reason(e)),
                    e);
        }
    }
}
