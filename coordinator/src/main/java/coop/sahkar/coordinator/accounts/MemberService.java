package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.NameDevice;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.SigningKeyRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Registers members' signing keys and accepts what they sign. Throws and blocks like {@link
 * AccountService}.
 */
public final class MemberService extends AdminServiceBase {
    /** Each proposal, ballot and key change stays in the public record for good. */
    public static final int MAX_WRITES_PER_DAY = 200;

    /** Statements need no API key, and checking a signature takes a millisecond. */
    static final int MAX_FAILURES_PER_MINUTE = 60;

    private final AttemptLimiter writes;
    private final AttemptLimiter registrations;
    private final AttemptLimiter failures;
    private final AttemptLimiter unknownKeys;

    MemberService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
        writes =
                new AttemptLimiter(
                        MAX_WRITES_PER_DAY,
                        Duration.ofDays(1),
                        "proposals, ballots and statements of this member today",
                        unixMillis);
        registrations =
                new AttemptLimiter(
                        Member.MAX_DEVICES,
                        Duration.ofDays(1),
                        "signing keys for this account today",
                        unixMillis);
        failures =
                new AttemptLimiter(
                        MAX_FAILURES_PER_MINUTE,
                        Duration.ofMinutes(1),
                        "invalid statements from this address",
                        unixMillis);
        unknownKeys =
                new AttemptLimiter(
                        MAX_FAILURES_PER_MINUTE,
                        Duration.ofMinutes(1),
                        "unknown signing keys from this address",
                        unixMillis);
    }

    /**
     * Registers the caller's first signing key at once, or replaces lost keys after the waiting
     * time.
     *
     * @throws IllegalArgumentException if the key is malformed
     */
    public void register(Caller caller, String publicKey, boolean replace) {
        ApiKey apiKey = caller.key().orElseThrow();
        SigningKey key = new SigningKey(publicKey.strip());
        registrations.acquire(
                caller.account() + "/" + apiKey.issuedBy() + "/" + apiKey.createdBy());
        propose(new RegisterSigningKey(apiKey.id(), key, replace, unixMillis.getAsLong()));
    }

    /** Names one of the caller's devices, which the caller's API key then belongs to. */
    public void nameDevice(Caller caller, String deviceId, String name) {
        writes.acquire(caller.account() + "/names");
        propose(new NameDevice(caller.key().orElseThrow().id(), deviceId, name.strip()));
    }

    /**
     * Applies a signed statement. The signature is the only credential, so revoking API keys cannot
     * stop it.
     */
    public Statement submit(
            String text, String signature, DeviceLabels.Kind kind, InetAddress address) {

        String network = ApiKeyAuthenticator.network(address);
        failures.check(network);
        SubmitStatement command =
                new SubmitStatement(text, signature, unixMillis.getAsLong(), kind);
        if (SigningKeyRules.validate(log.state(), command).isPresent()) {
            failures.acquire(network);
            // The local state may lack a device or a proposal that another coordinator just added.
            throwIfRefused(SigningKeyRules.validate(log.latest(), command));
        }
        Statement statement = Statement.parse(text);
        String accountId =
                log.state().accounts().findByName(statement.member()).map(Account::id).orElse("");
        // Counted apart, so that a busy day does not lock the member out.
        writes.acquire(
                statement.content() instanceof Statement.Ballot ? accountId : accountId + "/keys");
        propose(command);
        return statement;
    }

    /**
     * Checks that the caller holds a key, and returns the latest state in which to look it up.
     *
     * @throws IllegalArgumentException if the signature is invalid
     */
    public PoolState stateForLookup(SigningKey key, String signature, InetAddress address) {
        String network = ApiKeyAuthenticator.network(address);
        unknownKeys.check(network);
        if (!key.verifies(key.possessionText(), signature)) {
            unknownKeys.acquire(network);
            throw new IllegalArgumentException(
                    "sign the line 'sahkar-key-proof-1 PUBLIC_KEY' with that key");
        }
        if (holders(log.state(), key).isEmpty()) {
            unknownKeys.acquire(network);
        }
        return log.latest();
    }

    /** Returns the ids of the accounts that have registered a key. */
    public static List<String> holders(PoolState state, SigningKey key) {
        return state.governance().members().entrySet().stream()
                .filter(member -> member.getValue().devices().contains(key))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The time against which device links expire. */
    public long unixMillis() {
        return unixMillis.getAsLong();
    }

    /** An operator who created an account's first key must not use up its holder's limit. */
    void countWrite(Caller caller) {
        boolean shared = caller.key().filter(key -> !key.allIssuers().isEmpty()).isPresent();
        writes.acquire(shared ? caller.account() + ":shared" : caller.account());
    }
}
