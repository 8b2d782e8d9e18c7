package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.QrRows;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.PoolLink;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.connect.YesOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.member.DeviceEnrolment.SignedIn;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.QrCode;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.governance.reply.MemberReplies.Applicant;
import coop.sahkar.governance.reply.MemberReplies.DeviceInfo;
import coop.sahkar.governance.reply.MemberReplies.ListedMember;
import coop.sahkar.governance.reply.MemberReplies.MemberInfo;
import coop.sahkar.governance.reply.MemberReplies.MemberList;
import coop.sahkar.governance.reply.MemberReplies.OwnStanding;
import coop.sahkar.governance.reply.MemberReplies.Standing;
import coop.sahkar.governance.reply.PoolReplies.About;
import coop.sahkar.governance.reply.Profile;
import coop.sahkar.governance.reply.SignupReplies.AccountAccess;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar member}. */
@Command(
        name = "member",
        description = {
            "Manage your account and signing keys, or list members.",
            "",
            "You sign ballots with a key that never leaves your device; 'sahkar join' creates it. A registered device adds others with a link. If every device is lost, your recovery code registers a new one at once. ",
            "",
            "A guest has no signing key, and can use public-name, apply, recovery-code, recover with --recovery-code, and delete-account.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar member                      your vote and your devices",
            "  sahkar member list                 members, operators and candidates",
            "  sahkar member register             sign on this machine",
            "  sahkar member link                 a link and QR code that add a device",
            "  sahkar member recovery-code        create or replace your recovery code",
            "  sahkar member add-device CODE      approve another device",
            "  sahkar member remove-device ID",
            "  sahkar member recover              a new API key, if yours is lost or revoked",
            "  sahkar member replace              if devices and recovery code are lost",
            "  sahkar member cancel-replacement",
            "  sahkar member claim                what this machine earned without an owner",
            "  sahkar member public-name NAME     be thanked by name; 'off' removes it",
            "  sahkar member apply TEXT           a guest who lends applies for membership",
            "  sahkar member cancel-application",
            "  sahkar member delete-account       a guest deletes their own account",
            "",
            "Next step: 'sahkar vote' lists the proposals."
        })
public final class MemberCommand extends Subcommand {
    private static final List<Action> WITH_ARGUMENTS =
            List.of(
                    Action.ADD_DEVICE,
                    Action.REMOVE_DEVICE,
                    Action.RECOVER,
                    Action.PUBLIC_NAME,
                    Action.APPLY);
    private static final List<Action> SAME_FOR_GUESTS =
            List.of(
                    Action.LIST,
                    Action.RECOVER,
                    Action.CLAIM,
                    Action.PUBLIC_NAME,
                    Action.APPLY,
                    Action.CANCEL_APPLICATION);

    enum Action {
        @ActionHelp("Show your account, your vote and your devices.")
        SHOW,
        @ActionHelp("List the members, operators and candidates.")
        LIST,
        @ActionHelp({
            "Create a signing key on this machine.",
            "From then on, only your signed ballots count. If another device is registered, approve this one there with the code that is printed."
        })
        REGISTER,
        @ActionHelp({
            "Print a link and a QR code that add a device.",
            "The link adds one device within 15 minutes."
        })
        LINK,
        @ActionHelp({
            "Create or replace your recovery code.",
            "Anyone who has the code can act as you."
        })
        RECOVERY_CODE,
        @ActionHelp(
                value = "Approve another device by the code that it shows.",
                parameters = "CODE")
        ADD_DEVICE,
        @ActionHelp(value = "Remove a device, and sign it out.", parameters = "ID")
        REMOVE_DEVICE,
        @ActionHelp(
                value = {
                    "Get a new API key, if yours is lost or revoked.",
                    "It needs this machine's signing key, or your recovery code. Name the account if this machine signs for several."
                },
                parameters = "[ACCOUNT]",
                options = "--recovery-code")
        RECOVER,
        @ActionHelp({
            "Replace all your signing keys.",
            "Use it if every device and the recovery code are lost. It takes seven days and is public, so that you can cancel a replacement that you did not ask for."
        })
        REPLACE,
        @ActionHelp("Cancel a pending replacement of your keys.")
        CANCEL_REPLACEMENT,
        @ActionHelp("Claim this machine and its unowned credits.")
        CLAIM,
        @ActionHelp(value = "Set the name beside your credits, or 'off'.", parameters = "NAME")
        PUBLIC_NAME,
        @ActionHelp(
                value = {
                    "Apply for membership, as a guest who lends.",
                    "The members read TEXT. The application lapses after 30 days."
                },
                parameters = "TEXT")
        APPLY,
        @ActionHelp("Withdraw your application.")
        CANCEL_APPLICATION,
        @ActionHelp(value = "Delete your guest account, keys and machines.", options = "--yes")
        DELETE_ACCOUNT;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    @Mixin private OperatorOptions member = OperatorOptions.ofMember();
    @Mixin private OutputOption output = new OutputOption();

    @Mixin private YesOption yes = new YesOption();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "show")
    private Action action = Action.SHOW;

    @Parameters(index = "1..*", paramLabel = "WHAT")
    private List<String> arguments = List.of();

    @Option(
            names = "--recovery-code",
            paramLabel = "CODE",
            description =
                    "recover: sign in with your recovery code, which registers a member's machine; - reads it from stdin.")
    private String recoveryCode = "";

    @Override
    public Integer call() throws IOException {
        if (!arguments.isEmpty() && !WITH_ARGUMENTS.contains(action)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "'sahkar member %s' takes no argument.".formatted(action));
        }
        if (!recoveryCode.isEmpty() && action != Action.RECOVER) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--recovery-code belongs to 'sahkar member recover'.");
        }
        Optional<GuestAccount> guest =
                SAME_FOR_GUESTS.contains(action)
                        ? Optional.empty()
                        : GuestAccount.fetch(member.http());
        if (guest.isPresent()) {
            runAsGuest(guest.get());
            return ExitCode.OK;
        }
        switch (action) {
            case SHOW -> nameAndShow();
            case LIST -> list();
            case REGISTER -> register();
            case LINK -> link();
            case RECOVERY_CODE -> printRecoveryCode(enrolment().createRecoveryCode());
            case ADD_DEVICE -> sign(new Statement.AddDevice(deviceCode()));
            case REMOVE_DEVICE ->
                    removeDevice(
                            argument(
                                            "[0-9a-fA-F]{16}",
                                            "a device's id, as 'sahkar member' lists it")
                                    .toLowerCase(Locale.ROOT));
            case RECOVER -> recover();
            case REPLACE -> sendKey(DeviceKey.loadOrCreate(keyFile()), true);
            case CANCEL_REPLACEMENT -> sign(new Statement.CancelReplacement());
            case CLAIM -> claim();
            case PUBLIC_NAME -> showOrSet(Field.PUBLIC_NAME, OwnProfile::publicName);
            case APPLY -> print(set(Field.APPLICATION), OwnProfile::application);
            case CANCEL_APPLICATION -> print(remove(Field.APPLICATION), OwnProfile::application);
            case DELETE_ACCOUNT ->
                    throw new CommandFailure(
                            ExitCode.FAILED,
                            "Only a guest's account can be deleted, with its own API key; 'sahkar member' shows your account.");
        }
        return ExitCode.OK;
    }

    /** Sets a field, or removes it for {@code off}; without an argument it only shows the field. */
    private void showOrSet(Field field, Function<Profile, String> text) {
        String value = String.join(" ", arguments).strip();
        if (value.isEmpty()) {
            OwnAccount account = member.http().get("/v1/account", OwnAccount.class);
            output.print(
                    out(),
                    () -> account,
                    () -> text.apply(Objects.requireNonNull(account.profile())));
        } else {
            print(value.equalsIgnoreCase("off") ? remove(field) : set(field), text);
        }
    }

    private Profile set(Field field) {
        return member.http()
                .post(
                        field.path(),
                        Map.of(field.parameter(), String.join(" ", arguments)),
                        Profile.class);
    }

    private Profile remove(Field field) {
        return member.http().delete(field.path(), Profile.class);
    }

    private void print(Profile profile, Function<Profile, String> text) {
        output.print(out(), () -> profile, () -> text.apply(profile));
    }

    private void runAsGuest(GuestAccount guest) throws IOException {
        switch (action) {
            case SHOW -> output.print(out(), guest::account, guest::describe);
            case RECOVERY_CODE -> printRecoveryCode(GuestAccount.createRecoveryCode(member.http()));
            case DELETE_ACCOUNT -> deleteAccount(guest.name());
            default -> throw guest.notAMember("sahkar member " + action);
        }
    }

    private void deleteAccount(String name) throws IOException {
        yes.confirm(
                () ->
                        "This permanently deletes the account %s, with its keys and machines."
                                .formatted(name),
                this::note);
        GuestAccount.delete(member.http());
        output.print(
                out(),
                () -> Json.object("deleted", name),
                () -> "Deleted the account %s.".formatted(name));
        Optional<SavedAccount> saved =
                savedAccount().filter(account -> account.name().equals(name));
        if (saved.isPresent()) {
            saved.get().delete();
        }
    }

    /** The account that {@code sahkar join} saved, if it belongs to the selected pool. */
    private Optional<SavedAccount> savedAccount() {
        return member.pool().savedAccount().filter(_ -> !member.pool().keyOrSaved("").isEmpty());
    }

    private Path keyFile() {
        return member.pool().nodeFolder(DeviceKey.FILE);
    }

    /** Returns the argument without the quotes and line breaks that pasting adds. */
    private String argument(String regex, String description) {
        String text = String.join("", arguments).replaceAll("[\\s\\h\"'`\\p{Pi}\\p{Pf}]", "");
        if (!text.matches(regex)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "'sahkar member %s' needs %s.".formatted(action, description));
        }
        return text;
    }

    private SigningKey deviceCode() {
        try {
            return new SigningKey(
                    argument(
                            ".+",
                            "the code that 'sahkar member register' or the account page shows on the new device"));
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "That is not a whole device code; copy it again from the new device.",
                    e);
        }
    }

    /** Only the saved API key is this device's own; one from --key may be another program's. */
    private void nameAndShow() {
        String saved = member.pool().keyOrSaved("");
        if (!saved.isEmpty()) {
            new DeviceEnrolment(member.http().withKey(saved), keyFile(), this::note).nameDevice();
        }
        show();
    }

    private void show() {
        PoolHttp pool = member.http();
        OwnStanding own = Standings.fetch(pool);
        MemberInfo self = own.standing().member();
        String local = DeviceKey.load(keyFile()).map(key -> key.publicKey().id()).orElse("");
        List<String> lines = new ArrayList<>();
        lines.add(
                self.votes()
                        ? self.name() + " has a vote."
                        : "%1$s has no vote; a member can run 'sahkar vote propose --admit %1$s'."
                                .formatted(self.name()));
        self.devices()
                .forEach(id ->
                        lines.add(describe(own, id) + (id.equals(local) ? " (this machine)" : "")));
        if (own.standing().recoveryCode().isEmpty() && !self.devices().isEmpty()) {
            lines.add("You have no recovery code; create one with 'sahkar member recovery-code'.");
        }
        if (!self.devices().contains(local) && self.replacement().isEmpty()) {
            lines.add("This machine cannot sign ballots; run 'sahkar member register'.");
        }
        output.print(out(), () -> own, () -> String.join("\n", lines));
        MemberNotices.fetch(pool).forEach(this::note);
    }

    private static String describe(OwnStanding own, String id) {
        Standing standing = own.standing();
        if (standing.linkDevice().equals(Optional.of(id))) {
            return "Device link %s (%s)"
                    .formatted(id, standing.hasValidLink() ? "not used yet" : "no longer valid");
        }
        DeviceInfo details = own.details(id);
        return (standing.recoveryCode().equals(Optional.of(id)) ? "Recovery code " : "Device ")
                + id
                + (details.name().isEmpty() ? "" : ": " + details.name())
                + (details.addedAt() == 0
                        ? ""
                        : ", since " + HumanFormat.timestamp(details.addedAt() * 1_000));
    }

    private DeviceEnrolment enrolment() {
        return new DeviceEnrolment(member.http(), keyFile(), this::note);
    }

    private void link() {
        String link =
                PoolLink.deviceLink(
                        member.http().get("/v1/about", About.class),
                        enrolment().createLinkSecret());
        if (StandardStreams.isStderrTerminal()) {
            note(QrCode.render(QrRows.of(link)));
        }
        output.print(out(), () -> Json.object("link", link), () -> link);
        note(
                "Open this link on your new device, or run 'sahkar join LINK' there. It works once, within %d minutes. Give it to no one else: it signs in and votes as you."
                        .formatted(DeviceLabels.LINK_VALIDITY.toMinutes()));
    }

    private void printRecoveryCode(String code) {
        output.print(out(), () -> Json.object("recovery_code", code), () -> code);
        note(DeviceEnrolment.RECOVERY_CODE_ADVICE + " An earlier code no longer works.");
    }

    private void list() {
        MemberList list = member.http().get("/v1/members", MemberList.class);
        Table table = new Table("NAME", "VOTES", "OPERATOR", "DEVICES", "KEYS REPLACED AT");
        for (ListedMember listed : list.data()) {
            MemberInfo one = listed.member();
            table.row(
                    one.name(),
                    one.votes() ? "yes" : "no",
                    listed.operator() ? "yes" : "no",
                    one.devices().size(),
                    Standings.approvalSubject(one)
                            .map(subject -> "after approval of " + subject)
                            .or(() -> Standings.replacementTime(one))
                            .orElse("-"));
        }
        output.print(
                out(),
                list::data,
                () ->
                        list.data().isEmpty()
                                ? "No members yet; 'sahkar invite' creates a link for one."
                                : table);
        for (Applicant applicant : list.applicants()) {
            String text =
                    applicant.profile().application().map(Profile.Application::text).orElse("");
            note(
                    TerminalText.escape(
                            "%s applies for membership: %s".formatted(applicant.name(), text)));
        }
    }

    private void register() {
        Standing standing = Standings.fetch(member.http()).standing();
        DeviceKey key = DeviceKey.loadOrCreate(keyFile());
        if (key.signsFor(standing)) {
            nameAndShow();
        } else if (standing.member().devices().isEmpty()) {
            sendKey(key, false);
        } else {
            String code = key.publicKey().encoded();
            output.print(out(), () -> Json.object("code", code), () -> code);
            note(
                    "Enter this code on a registered device: on its account page, or with 'sahkar member add-device CODE'. Or run 'sahkar member link' there, and 'sahkar join LINK' here.");
        }
    }

    private void sendKey(DeviceKey key, boolean replace) {
        member.http()
                .post(
                        Standings.PATH,
                        Map.of("public_key", key.publicKey().encoded(), "replace", replace));
        enrolment().nameDevice();
        show();
    }

    private DeviceKey existingKey() {
        return DeviceKey.load(keyFile())
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.FAILED,
                                "This machine has no signing key; use a registered device, or run 'sahkar member recover --recovery-code CODE' or 'sahkar member register'."));
    }

    private void sign(Statement.Content content) {
        PoolHttp pool = member.http();
        existingKey().submit(pool, Standings.fetch(pool).standing().next(content));
        show();
    }

    private void removeDevice(String id) {
        PoolHttp pool = member.http();
        OwnStanding own = Standings.fetch(pool);
        Standing standing = own.standing();
        existingKey().submit(pool, standing.next(new Statement.RemoveDevice(id)));
        if (own.details(id).hasThisKey()) {
            note(
                    "The device is removed, and its API key, which this command used, is revoked. On a registered device, 'sahkar member recover' signs in again.");
            return;
        }
        if (own.details(id).apiKeys() == 0
                && !standing.linkDevice().equals(Optional.of(id))
                && !standing.recoveryCode().equals(Optional.of(id))) {
            note(
                    "The pool does not know this device's API key; if it has one, revoke that with 'sahkar keys'.");
        }
        show();
    }

    private void recover() throws IOException {
        Optional<SavedAccount> saved = savedAccount();
        String name =
                arguments.isEmpty()
                        ? saved.map(SavedAccount::name).orElse("")
                        : argument(Account.NAME_REGEX, "your account's name");
        SignedIn result =
                recoveryCode.isEmpty()
                        ? enrolment().useDeviceKey(name).orElseThrow(() -> notADevice(name))
                        : enrolment().useRecoveryCode(recoveryCode, "");
        String nextCode = result.recovered().flatMap(AccountAccess::recoveryCode).orElse("");
        if (nextCode.isEmpty()) {
            output.print(
                    out(),
                    () -> Json.object("account", result.name(), "key", result.apiKey()),
                    result::apiKey);
        } else {
            output.print(
                    out(),
                    () ->
                            Json.object(
                                    "account",
                                    result.name(),
                                    "key",
                                    result.apiKey(),
                                    "recovery_code",
                                    nextCode),
                    result::apiKey);
            note("New recovery code: " + TerminalText.escape(nextCode));
            note(DeviceEnrolment.GUEST_RECOVERED + " " + DeviceEnrolment.RECOVERY_CODE_ADVICE);
        }
        if (saved.isPresent() && saved.get().name().equals(result.name())) {
            SavedAccount old = saved.get();
            new SavedAccount(
                            old.folder(),
                            old.name(),
                            result.apiKey(),
                            old.coordinators(),
                            old.pin())
                    .save();
            note("The key is saved in %s.".formatted(old.folder()));
        } else {
            note(
                    "The key is not saved; set SAHKAR_API_KEY, or run 'sahkar join POOL_URL' to sign in.");
        }
    }

    private static CommandFailure notADevice(String account) {
        return new CommandFailure(
                ExitCode.FAILED,
                "This machine has no signing key of %s; use a registered device, or run 'sahkar member recover --recovery-code CODE' or 'sahkar member register'."
                        .formatted(account.isEmpty() ? "any account" : account));
    }

    private void claim() {
        Map<String, Long> claimed =
                CreditClaim.run(member.http(), member.pool().nodeFolder("worker"), this::note);
        output.print(
                out(),
                () -> Json.object("claimed_micros", claimed),
                () ->
                        claimed.isEmpty()
                                ? "Your machines have no unclaimed credits. To claim another machine's, run this command on it."
                                : claimed.entrySet().stream()
                                        .map(entry ->
                                                "Claimed %s credits of %s."
                                                        .formatted(
                                                                BigDecimal.valueOf(
                                                                                entry.getValue(), 6)
                                                                        .toPlainString(),
                                                                entry.getKey()))
                                        .collect(Collectors.joining("\n")));
    }
}
