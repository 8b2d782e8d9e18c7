package coop.sahkar.deploy.cli.admin;

import static java.nio.file.StandardOpenOption.CREATE;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.ReasonOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.member.PoolWarnings;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.v1.CreateKeyReply;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.KeyMessage;
import coop.sahkar.proto.v1.ListKeysRequest;
import coop.sahkar.proto.v1.RevokeKeyRequest;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar keys}. */
@Command(
        name = "keys",
        description = {
            "Create, list and revoke API keys.",
            "",
            OperatorOptions.AUTH_HELP,
            "With their own key, members can create, list and revoke the keys of their own account.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar keys create --account asha              a member key, shown only once",
            "  sahkar keys create --account asha --role operator",
            "  sahkar keys create --account website --role service --tier member",
            "  sahkar keys create --served-by asha,bela       served only by their workers",
            "  sahkar keys create --served-by @members        never served by guests' workers",
            "  sahkar keys list",
            "  sahkar keys revoke key-0f3a6c1d2b4e5f60",
            "",
            "A pool serves callers without a key until 'sahkar policy set anonymous=off'."
        })
public final class KeysCommand extends Subcommand {
    enum Action {
        @ActionHelp(
                value = "Create an API key, which is shown only once.",
                options = "--account --role --tier --label --served-by")
        CREATE,
        @ActionHelp("List the API keys.")
        LIST,
        @ActionHelp(value = "Revoke an API key.", parameters = "KEY-ID", options = "--reason")
        REVOKE
    }

    @Mixin private ReasonOption reason = new ReasonOption();
    @Mixin private OperatorOptions operator = new OperatorOptions(reason::text);

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Parameters(index = "1", paramLabel = "KEY-ID", arity = "0..1", defaultValue = "")
    private String keyId = "";

    @Option(
            names = "--account",
            paramLabel = "NAME",
            description =
                    "create: the account that owns the key; a new name creates an account. Default: your own.")
    private String account = "";

    @Option(
            names = "--role",
            paramLabel = "ROLE",
            description =
                    "create: the permissions of this key only. An operator administers the"
                            + " pool, a member manages their own keys, a service only sends requests. Default:"
                            + " the role of the account's first key; member for a new account.")
    private String role = "";

    @Option(
            names = "--tier",
            paramLabel = "TIER",
            description =
                    "create: sets the account's tier; 'sahkar policy' shows each tier's limits."
                            + " Default for new accounts: member.")
    private String tier = "";

    @Option(names = "--label", paramLabel = "TEXT", description = "create: what the key is for.")
    private String label = "";

    @Option(
            names = "--served-by",
            paramLabel = "ACCOUNTS",
            description =
                    "create: only the workers of these accounts, separated by commas, serve the key's requests; @members means all members' workers, and @anyone guests' too. The coordinator still sees the text.")
    private @Nullable String servedBy;

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        return switch (action) {
            case CREATE -> create();
            case LIST -> list();
            case REVOKE -> revoke();
        };
    }

    private int create() {
        if (!keyId.isEmpty()) { // or the caller would pass on a key of their own
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Name the account with an option: 'sahkar keys create --account %s'."
                            .formatted(keyId));
        }
        CreateKeyRequest request =
                CreateKeyRequest.newBuilder()
                        .setAccount(account)
                        .setRole(role)
                        .setTier(tier)
                        .setLabel(label)
                        .addAllServedBy(
                                servedBy == null ? List.of() : List.of(servedBy.split(",", -1)))
                        .build();
        CreateKeyReply created = operator.call(stub -> stub.createKey(request));
        KeyMessage key = created.getKey();
        if (servedBy != null && key.getServedByCount() == 0) {
            RevokeKeyRequest revoke = RevokeKeyRequest.newBuilder().setKeyId(key.getId()).build();
            operator.call(stub -> stub.revokeKey(revoke));
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The coordinator ignored --served-by, so the new key was revoked; upgrade the coordinators first.");
        }
        Map<String, Object> fields = fields(key);
        fields.put("key", created.getSecret());
        output.print(out(), () -> fields, created::getSecret);
        note(
                "Created %s for account %s (%s, tier %s). The key is shown only once; only its hash is stored."
                        .formatted(key.getId(), key.getAccount(), key.getRole(), key.getTier()));
        if (key.getServedByCount() > 0) {
            note(
                    key.getServedByList().contains("@anyone")
                            ? PoolWarnings.GUESTS_SERVE
                            : "Only the workers of %s serve its requests."
                                    .formatted(String.join(", ", key.getServedByList())));
        }
        return ExitCode.OK;
    }

    private int list() {
        List<KeyMessage> keys =
                operator.call(stub -> stub.listKeys(ListKeysRequest.getDefaultInstance()))
                        .getKeysList();
        output.print(
                out(),
                () -> keys.stream().map(KeysCommand::fields).toList(),
                () ->
                        keys.isEmpty()
                                ? "No keys yet; create one with 'sahkar keys create --account NAME'."
                                : table(keys, guestsNeedConsent() ? "default" : "any"));
        return ExitCode.OK;
    }

    private boolean guestsNeedConsent() {
        return "on".equals(PolicyCommand.read(operator).get("guests.need_consent"));
    }

    private static Table table(List<KeyMessage> keys, String withoutList) {
        Table table =
                new Table(
                        "KEY",
                        "ACCOUNT",
                        "ROLE",
                        "TIER",
                        "CREATED",
                        "STATE",
                        "LABEL",
                        "SERVED BY",
                        "CREATED BY");
        keys.forEach(key ->
                table.row(
                        key.getId(),
                        key.getAccount(),
                        key.getRole(),
                        key.getTier(),
                        HumanFormat.timestamp(key.getCreatedAtMillis()),
                        key.getRevokedAtMillis() == 0 ? "active" : "revoked",
                        key.getLabel(),
                        key.getServedByCount() == 0
                                ? withoutList
                                : String.join(",", key.getServedByList()),
                        key.getCreatedBy().isEmpty() ? "unknown" : key.getCreatedBy()));
        return table;
    }

    private int revoke() {
        if (keyId.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Specify the key to revoke; 'sahkar keys list' shows the ids.");
        }
        RevokeKeyRequest request = RevokeKeyRequest.newBuilder().setKeyId(keyId).build();
        KeyMessage revoked = operator.call(stub -> stub.revokeKey(request)).getKey();
        output.print(
                out(),
                () -> fields(revoked),
                () -> "Revoked %s of account %s.".formatted(revoked.getId(), revoked.getAccount()));
        return ExitCode.OK;
    }

    private static Map<String, Object> fields(KeyMessage key) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", key.getId());
        fields.put("account", key.getAccount());
        fields.put("role", key.getRole());
        fields.put("tier", key.getTier());
        fields.put("label", key.getLabel());
        fields.put("served_by", key.getServedByList());
        fields.put("created_at", HumanFormat.timestamp(key.getCreatedAtMillis()));
        fields.put("created_by", key.getCreatedBy());
        fields.put("good", key.getRevokedAtMillis() == 0);
        return fields;
    }
}
