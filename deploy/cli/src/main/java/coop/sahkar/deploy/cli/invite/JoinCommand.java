package coop.sahkar.deploy.cli.invite;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.PoolLink;
import coop.sahkar.deploy.cli.connect.SavedAccount;
import coop.sahkar.deploy.cli.member.DeviceEnrolment;
import coop.sahkar.deploy.cli.member.DeviceEnrolment.SignedIn;
import coop.sahkar.deploy.cli.member.DeviceKey;
import coop.sahkar.deploy.cli.member.KeySeed;
import coop.sahkar.deploy.cli.member.PoolWarnings;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.governance.reply.SignupReplies.AccountAccess;
import coop.sahkar.governance.reply.SignupReplies.InvitationCheck;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.Role;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar join}. */
@Command(
        name = "join",
        description = {
            "Join a pool with an invitation link, or with its URL.",
            "",
            "Creates your account, a key that signs your ballots, and a recovery code. Saves the API key, the pool's address and its CA certificate, so that other commands need no options. The link identifies the pool's CA, so no public certificate is needed.",
            "",
            "An open pool needs no invitation: its URL and --name create a guest account, which has a recovery code but no vote.",
            "",
            "To add this machine to your account, pass a device link from the account page or from 'sahkar member link'. Or omit --name, and sign in with --recovery-code, SAHKAR_API_KEY, or this machine's signing key. Any link to the pool works for that, even a used one.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar join 'https://pool.example.org/invite#...' --name asha",
            "  sahkar join - --name asha < link.txt",
            "  sahkar join pool.example.org --name ravi",
            "  sahkar join 'https://pool.example.org/account#...'",
            "  sahkar join https://pool.example.org --recovery-code - < recovery.txt",
            "",
            "Next steps: 'sahkar chat' uses the pool; 'sahkar worker' lends this machine."
        })
public final class JoinCommand extends Subcommand {
    private static final String GUEST = "guest";

    @Parameters(
            paramLabel = "LINK",
            description =
                    "An invitation link, a device link or the pool's URL; or - to read it from stdin, which hides it from other users of this machine.")
    private String linkText = "";

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "The name of your new account. Default: a terminal asks for it.")
    private String name = "";

    @Option(
            names = "--recovery-code",
            paramLabel = "CODE",
            description =
                    "Sign in with your recovery code, and register this machine; - reads it from stdin.")
    private String recoveryCode = "";

    @Mixin private ApiKeyOption key = new ApiKeyOption();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private OutputOption output = new OutputOption();

    private final BufferedReader stdin =
            new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

    @Override
    public Integer call() throws IOException {
        PoolLink given = readLink();
        InvitedPool pool = InvitedPool.connect(given.parts(), data.path(""));
        InvitationLink link = pool.link();
        Path folder = data.path(SavedAccount.FOLDER);
        Optional<SavedAccount> saved = SavedAccount.load(folder);
        requireSamePool(pool, saved);
        try {
            SavedAccount.prepare(folder, pool.caPem());
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s is not writable (%s), so the link was not used; free some space, or choose another folder with --data."
                            .formatted(folder, FileErrors.reason(e)),
                    e);
        }
        SignedIn known = obtainKey(pool, given, saved);
        boolean isNew = known.apiKey().isEmpty();
        AccountAccess account = isNew ? signUp(pool, given) : signIn(pool, known);
        SavedAccount joined =
                new SavedAccount(
                        folder, account.account(), account.key(), pool.coordinators(), link.pin());
        String role = account.role();
        String code =
                isNew && !role.equals(GUEST)
                        ? createRecoveryCode(pool, joined)
                        : account.recoveryCode().orElse("");
        // The key is printed first, so that it is not lost if saving fails.
        report(pool, joined, role, isNew, code);
        if (known.recovered().isPresent()) {
            note(DeviceEnrolment.GUEST_RECOVERED);
            saved.ifPresent(old -> requireSameAccount(old, joined));
        }
        save(joined);
        new DeviceEnrolment(
                        pool.http().withKey(joined.key()), data.path(DeviceKey.FILE), this::note)
                .nameDevice();
        if (!code.isEmpty()) {
            note(DeviceEnrolment.RECOVERY_CODE_ADVICE);
        }
        boolean publishes = role.equals("operator") && !link.pin().isEmpty();
        if (publishes) {
            enrolPublisher(pool.http().withKey(joined.key()));
        }
        note(
                "Next: 'sahkar chat' uses the pool; 'sahkar worker' lends this machine%s."
                        .formatted(publishes ? "; 'sahkar publish FILE' adds a model" : ""));
        return ExitCode.OK;
    }

    private PoolLink readLink() throws IOException {
        try {
            return PoolLink.parse(linkText.equals("-") ? readLine() : linkText);
        } catch (IllegalArgumentException e) {
            String problem =
                    linkText.contains("sahkar-join-")
                            ? "that is a join token for a machine; use it with 'sahkar worker --join'"
                            : e.getMessage();
            throw new CommandFailure(ExitCode.USAGE, "LINK: " + problem + ".", e);
        }
    }

    private String readLine() throws IOException {
        String line = stdin.readLine();
        return line == null ? "" : line;
    }

    /** Commands take their defaults from the data folder, so it must belong to one pool. */
    private void requireSamePool(InvitedPool pool, Optional<SavedAccount> saved) {
        if (saved.isPresent() && !pool.isPoolOf(saved.get())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine is signed in to another pool as %s. Delete %s to sign out, or keep both by using --data DIR for this one."
                            .formatted(saved.get().name(), saved.get().folder()));
        }
        for (Role role : Role.values()) {
            Path node = data.path(role.word());
            if (NodeMembership.load(node)
                    .credentials()
                    .filter(c -> !pool.hasAuthority(c.authority()))
                    .isPresent()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "The %s in %s belongs to another pool; use --data DIR to keep this one in a separate folder."
                                .formatted(role.word(), node));
            }
        }
    }

    /** Only the pool knows whose a guest's code is, so this check follows its use. */
    private static void requireSameAccount(SavedAccount old, SavedAccount recovered) {
        if (!old.name().equals(recovered.name())) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine stays signed in as %s, so the key of %s is not saved. Keep the new recovery code, and use it with --data DIR."
                            .formatted(old.name(), recovered.name()));
        }
    }

    /** Returns the key to sign in with, which is empty to sign up. */
    private SignedIn obtainKey(InvitedPool pool, PoolLink given, Optional<SavedAccount> saved)
            throws IOException {
        DeviceEnrolment enrolment =
                new DeviceEnrolment(pool.http(), data.path(DeviceKey.FILE), this::note);
        if (!recoveryCode.isEmpty() || given.type() == PoolLink.Type.DEVICE) {
            if (!name.isBlank()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "A device link or a recovery code signs in to an existing account; omit --name.");
            }
            String expected = saved.map(SavedAccount::name).orElse("");
            return recoveryCode.isEmpty()
                    ? enrolment.useLink(KeySeed.ofLinkSecret(given.parts().secret()), expected)
                    : enrolment.useRecoveryCode(recoveryCode, expected);
        }
        String known = knownKey(saved);
        if (known.isEmpty() && name.isBlank()) {
            known = enrolment.useDeviceKey("").map(DeviceEnrolment.SignedIn::apiKey).orElse("");
        }
        if (known.isEmpty() && given.type() == PoolLink.Type.URL) {
            requireOpenSignup(pool, given);
        }
        return new SignedIn("", known);
    }

    private static void requireOpenSignup(InvitedPool pool, PoolLink given) {
        if (!pool.about().openSignup()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This pool requires an invitation link, which looks like https://HOST/invite#...; ask %s for one. To sign in instead, add --recovery-code or set SAHKAR_API_KEY."
                            .formatted(pool.contact()));
        }
        if (!given.isSecure()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Signing up over http:// would send your key unencrypted; use the pool's https:// URL, or an invitation link.");
        }
    }

    /** Returns the code; empty if there is none, which must not fail a completed sign-up. */
    private String createRecoveryCode(InvitedPool pool, SavedAccount account) {
        try {
            return new DeviceEnrolment(
                            pool.http().withKey(account.key()),
                            data.path(DeviceKey.FILE),
                            this::note)
                    .createRecoveryCode();
        } catch (CommandFailure failure) {
            note(
                    "You have no recovery code; create one later with 'sahkar member recovery-code'. "
                            + failure.getMessage());
            return "";
        }
    }

    private String knownKey(Optional<SavedAccount> saved) {
        if (name.isBlank()) {
            return key.value().isEmpty() ? saved.map(SavedAccount::key).orElse("") : key.value();
        }
        if (saved.isPresent()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine is already signed in to this pool as %s, so the link was not used. For another account, use --data DIR, or delete %s, which holds your API key."
                            .formatted(saved.get().name(), saved.get().folder()));
        }
        return "";
    }

    private AccountAccess signUp(InvitedPool pool, PoolLink given) throws IOException {
        boolean invited = given.type() == PoolLink.Type.INVITATION;
        String secret = invited ? pool.link().fragment() : "";
        try {
            boolean guest =
                    !invited
                            || pool.http()
                                    .post(
                                            "/v1/signup/check",
                                            Map.of("secret", secret),
                                            InvitationCheck.class)
                                    .role()
                                    .equals(GUEST);
            PoolWarnings.beforeSignup(pool.about(), guest).forEach(this::note);
            return pool.http()
                    .post(
                            "/v1/signup",
                            Map.of(
                                    "name",
                                    chosenName(),
                                    "secret",
                                    secret,
                                    "signing_key",
                                    guest
                                            ? ""
                                            : DeviceKey.loadOrCreate(data.path(DeviceKey.FILE))
                                                    .publicKey()
                                                    .encoded()),
                            AccountAccess.class);
        } catch (CommandFailure refused) {
            String hint =
                    switch (PoolHttp.ApiError.codeOf(refused)) {
                        case "invitation_used" ->
                                " To sign in, set SAHKAR_API_KEY or add --recovery-code, and run this command without --name.";
                        case "name_taken", "name_invalid" ->
                                invited ? " The link was not used." : "";
                        default -> throw refused;
                    };
            throw new CommandFailure(refused.exitCode(), refused.getMessage() + hint, refused);
        }
    }

    private String chosenName() throws IOException {
        if (!name.isBlank()) {
            return name;
        }
        if (!StandardStreams.isStdinTerminal()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Choose a name for your account with --name NAME.");
        }
        note("Choose a name for your account:");
        return readLine();
    }

    private static AccountAccess signIn(InvitedPool pool, SignedIn known) {
        if (known.recovered().isPresent()) {
            // No further request may fail before the guest has seen the new code.
            return known.recovered().get();
        }
        OwnAccount own = pool.http().withKey(known.apiKey()).get("/v1/account", OwnAccount.class);
        if (own.account().isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The API key is not one of this pool's, which begin with sk-sahkar-. To create an account, add --name NAME.");
        }
        return new AccountAccess(
                own.account().get(), own.role().orElse(""), known.apiKey(), Optional.empty());
    }

    private void report(
            InvitedPool pool, SavedAccount account, String role, boolean isNew, String code) {
        String baseUrl = pool.baseUrl() + "/v1";
        output.print(
                out(),
                () ->
                        Json.object(
                                "account",
                                account.name(),
                                "role",
                                role,
                                "base_url",
                                baseUrl,
                                "key",
                                account.key(),
                                "recovery_code",
                                code),
                () ->
                        "%s %s as %s (%s).%nBase URL: %s%s%s"
                                .formatted(
                                        isNew ? "Joined" : "Signed in to",
                                        pool.name(),
                                        TerminalText.escape(account.name()),
                                        TerminalText.escape(role),
                                        baseUrl,
                                        isNew || !code.isEmpty()
                                                ? System.lineSeparator()
                                                        + "API key:  "
                                                        + TerminalText.escape(account.key())
                                                : "",
                                        code.isEmpty()
                                                ? ""
                                                : System.lineSeparator()
                                                        + "Recovery code: "
                                                        + TerminalText.escape(code)));
    }

    private void save(SavedAccount account) {
        try {
            account.save();
            note("The key is saved in %s.".formatted(account.folder()));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The account cannot be saved in %s (%s). Keep the API key; then put it in SAHKAR_API_KEY, and run this command without --name."
                            .formatted(account.folder(), FileErrors.reason(e)),
                    e);
        }
    }

    /** Publishing needs a client certificate, unless a coordinator runs here. */
    private void enrolPublisher(PoolHttp pool) {
        NodeMembership client = NodeMembership.load(data.path(Role.CLIENT.word()));
        if (client.hasCertificate()
                || NodeMembership.load(data.path(Role.COORDINATOR.word())).hasCertificate()) {
            return;
        }
        data.createFolder(Role.CLIENT.word());
        String id = "publisher-" + UUID.randomUUID().toString().substring(0, 8);
        try {
            new Joining(client.folder(), System::currentTimeMillis)
                    .join(pool.joinToken(Role.CLIENT), id, List.of());
        } catch (IdentityException | CommandFailure e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "You are signed in, but got no certificate for publishing (%s). To retry, run this command without --name."
                            .formatted(e.getMessage()),
                    e);
        }
    }
}
