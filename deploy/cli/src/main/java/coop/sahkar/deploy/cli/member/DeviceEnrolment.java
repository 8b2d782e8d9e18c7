package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.support.MachineName;
import coop.sahkar.governance.reply.MemberReplies.DeviceInfo;
import coop.sahkar.governance.reply.MemberReplies.OwnStanding;
import coop.sahkar.governance.reply.MemberReplies.Standing;
import coop.sahkar.governance.reply.SignupReplies.AccountAccess;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.DeviceLabels.Kind;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Statement;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates recovery codes and device links, and signs this machine in with them or with its key. */
public final class DeviceEnrolment {
    public static final String RECOVERY_CODE_ADVICE =
            "Store the recovery code like a password; it is shown only now. If you lose your devices, it signs you in on the account page, or with 'sahkar join POOL_URL --recovery-code -'.";

    public static final String GUEST_RECOVERED =
            "The old recovery code and your other API keys no longer work.";

    private static final Pattern GUEST_CODE =
            Pattern.compile("(?i)sahkar-guest(?:-\\s*\\w+){0,16}+");
    private static final Logger LOG = LoggerFactory.getLogger(DeviceEnrolment.class);

    private final PoolHttp pool;
    private final Path keyFile;
    private final Consumer<String> notes;

    /**
     * An account's name and its new API key.
     *
     * @param recovered the reply to a code from a guest's sign-up, which has the next code
     */
    public record SignedIn(String name, String apiKey, Optional<AccountAccess> recovered) {
        public SignedIn(String name, String apiKey) {
            this(name, apiKey, Optional.empty());
        }

        @Override
        public String toString() {
            return "the sign-in of " + name;
        }
    }

    public DeviceEnrolment(PoolHttp pool, Path keyFile, Consumer<String> notes) {
        this.pool = pool;
        this.keyFile = keyFile;
        this.notes = notes;
    }

    /** Creates a recovery code, which ends the earlier one. Needs the member's API key. */
    public String createRecoveryCode() {
        return register(Kind.RECOVERY_CODE).recoveryCode();
    }

    /** Creates the secret of a device link, which ends the earlier one. */
    public String createLinkSecret() {
        return register(Kind.LINK).linkSecret();
    }

    /**
     * Names this machine's device after its host, and marks the API key as its own, unless both are
     * done.
     */
    public void nameDevice() {
        try {
            OwnStanding own = Standings.fetch(pool);
            String id =
                    DeviceKey.load(keyFile)
                            .filter(key -> key.signsFor(own.standing()))
                            .map(key -> key.publicKey().id())
                            .orElse("");
            DeviceInfo details = own.details(id);
            String name = details.name();
            if (!id.isEmpty() && (name.isEmpty() || !details.hasThisKey())) {
                String host = MachineName.byDefault(null);
                pool.post(
                        Standings.PATH + "/" + id,
                        Map.of(
                                "name",
                                name.isEmpty()
                                        ? "Command line" + (host.isEmpty() ? "" : " on " + host)
                                        : name));
            }
        } catch (CommandFailure failure) {
            LOG.debug("this device stays unnamed", failure);
        }
    }

    private KeySeed register(Kind kind) {
        Standing standing = Standings.fetch(pool).standing();
        DeviceKey key =
                DeviceKey.load(keyFile)
                        .filter(device -> device.signsFor(standing))
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "This machine is not one of your devices; use a registered one, or run 'sahkar member register'."));
        Session session = new Session(standing);
        if (kind == Kind.LINK || !standing.hasValidLink()) {
            standing.linkDevice().ifPresent(id -> session.remove(key, id));
        }
        if (kind == Kind.RECOVERY_CODE) {
            standing.recoveryCode().ifPresent(id -> session.remove(key, id));
        }
        KeySeed seed = KeySeed.generate(new SecureRandom());
        session.submit(key, new Statement.AddDevice(seed.key().publicKey()), kind);
        return seed;
    }

    /**
     * Gets an API key with a recovery code. A member's code also registers this machine.
     *
     * @param option the value of {@code --recovery-code}
     * @param savedName the account whose saved API key would be overwritten; empty if there is none
     */
    public SignedIn useRecoveryCode(String option, String savedName) throws IOException {
        String text = KeySeed.readOption(option);
        Matcher guestCode = GUEST_CODE.matcher(text);
        if (!guestCode.find()) {
            return useSeed(KeySeed.ofRecoveryCode(text), savedName);
        }
        AccountAccess guest =
                pool.withKey("")
                        .post(
                                "/v1/signup/recover",
                                Map.of(
                                        "code",
                                        guestCode
                                                .group()
                                                .replaceAll("\\s", "")
                                                .toLowerCase(Locale.ROOT)),
                                AccountAccess.class);
        return new SignedIn(guest.account(), guest.key(), Optional.of(guest));
    }

    private SignedIn useSeed(KeySeed seed, String savedName) {
        DeviceKey code = seed.key();
        String id = code.publicKey().id();
        Standing standing =
                code.lookUp(pool).stream()
                        .filter(found -> found.recoveryCode().equals(Optional.of(id)))
                        .findFirst()
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "This recovery code was replaced, or belongs to another pool. Use your latest code, or see 'sahkar member --help'."));
        requireSameAccount(standing, savedName);
        DeviceKey device = DeviceKey.loadOrCreate(keyFile);
        Session session = new Session(standing);
        if (!device.signsFor(standing)) {
            List<String> devices = standing.member().devices();
            if (devices.size() >= Member.MAX_DEVICES) {
                // The pool lists the least recently used key first.
                String spare =
                        standing.linkDevice()
                                .or(() ->
                                        devices.stream()
                                                .filter(other -> !other.equals(id))
                                                .findFirst())
                                .orElseThrow();
                session.remove(code, spare);
                notes.accept(
                        "You had %d signing keys, so the least needed one, %s, was removed."
                                .formatted(Member.MAX_DEVICES, spare));
            }
            session.submit(code, new Statement.AddDevice(device.publicKey()), Kind.DEVICE);
        }
        return session.signIn(device);
    }

    /**
     * Registers this machine with a device link, and gets an API key.
     *
     * @param savedName the account whose saved API key would be overwritten; empty if there is none
     */
    public SignedIn useLink(KeySeed seed, String savedName) {
        DeviceKey link = seed.key();
        String id = link.publicKey().id();
        Standing standing =
                link.lookUp(pool).stream()
                        .filter(found ->
                                found.linkDevice().equals(Optional.of(id)) && found.hasValidLink())
                        .findFirst()
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "This device link is used, expired or mistyped; it works once, within %d minutes. Create another on the account page, or with 'sahkar member link'."
                                                .formatted(
                                                        DeviceLabels.LINK_VALIDITY.toMinutes())));
        requireSameAccount(standing, savedName);
        DeviceKey device = DeviceKey.loadOrCreate(keyFile);
        Session session = new Session(standing);
        if (!device.signsFor(standing)) {
            session.submit(link, new Statement.AddDevice(device.publicKey()), Kind.DEVICE);
        }
        session.remove(device, id);
        return session.signIn(device);
    }

    private static void requireSameAccount(Standing standing, String savedName) {
        if (!savedName.isEmpty() && !savedName.equals(standing.member().name())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine is signed in as %s, so nothing was changed. To sign in as %s too, add --data DIR."
                            .formatted(savedName, standing.member().name()));
        }
    }

    /**
     * Gets an API key with this machine's signing key.
     *
     * @param name the account; empty for the only one that has registered the key
     * @return empty if there is no such account
     */
    public Optional<SignedIn> useDeviceKey(String name) {
        DeviceKey device = DeviceKey.load(keyFile).orElse(null);
        if (device == null) {
            return Optional.empty();
        }
        List<Standing> accounts =
                device.lookUp(pool).stream()
                        .filter(found -> name.isEmpty() || found.member().name().equals(name))
                        .toList();
        if (accounts.size() > 1) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This machine signs for %s; choose one with 'sahkar member recover NAME'."
                            .formatted(
                                    String.join(
                                            " and ",
                                            accounts.stream()
                                                    .map(found -> found.member().name())
                                                    .toList())));
        }
        return accounts.stream().findFirst().map(standing -> new Session(standing).signIn(device));
    }

    /** Consecutive statements of one member. */
    private final class Session {
        private final Standing standing;
        private long submitted;

        Session(Standing standing) {
            this.standing = standing;
        }

        void submit(DeviceKey signer, Statement.Content content, Kind kind) {
            Statement next = standing.next(content);
            signer.submit(
                    pool,
                    new Statement(
                            next.pool(), next.member(), next.sequence() + submitted++, content),
                    kind);
        }

        void remove(DeviceKey signer, String id) {
            submit(signer, new Statement.RemoveDevice(id), Kind.DEVICE);
        }

        SignedIn signIn(DeviceKey device) {
            String apiKey = ApiKeyFormat.generate(new SecureRandom());
            submit(device, new Statement.NewApiKey(ApiKeyFormat.hash(apiKey)), Kind.DEVICE);
            new DeviceEnrolment(pool.withKey(apiKey), keyFile, notes).nameDevice();
            return new SignedIn(standing.member().name(), apiKey);
        }
    }
}
