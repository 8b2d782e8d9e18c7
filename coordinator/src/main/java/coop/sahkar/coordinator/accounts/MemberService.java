package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.SigningKeyRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.net.InetAddress;
import java.time.Duration;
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
    }

    /**
     * Registers the caller's first signing key at once, or replaces lost keys after the waiting
     * time.
     *
     * @throws IllegalArgumentException if the key is malformed
     */
    public void register(Caller caller, String publicKey, boolean replace) {
        requireFeatureLevel(FeatureLevel.RECORD);
        ApiKey apiKey =
                caller.key()
                        .filter(_ -> caller.canVote())
                        .orElseThrow(() ->
                                new RefusedException(
                                        Reason.FORBIDDEN,
                                        "Only a member's API key registers a signing key; %s."
                                                .formatted(describeCaller(caller))));
        SigningKey key = new SigningKey(publicKey.strip());
        registrations.acquire(caller.account() + "/" + apiKey.issuedBy());
        propose(new RegisterSigningKey(apiKey.id(), key, replace, unixMillis.getAsLong()));
    }

    /**
     * Applies a signed statement. The signature is the only credential, so revoking API keys cannot
     * stop it.
     */
    public Statement submit(String text, String signature, InetAddress address) {
        requireFeatureLevel(FeatureLevel.RECORD);
        String network = ApiKeyAuthenticator.network(address);
        failures.check(network);
        SubmitStatement command = new SubmitStatement(text, signature, unixMillis.getAsLong());
        if (SigningKeyRules.validate(log.state(), command).isPresent()) {
            failures.acquire(network);
            // The local state may lack a device or a proposal that another coordinator just added.
            throwIfRefused(SigningKeyRules.validate(log.latest(), command));
        }
        Statement statement = Statement.parse(text);
        countWrite(
                log.state().accounts().findByName(statement.member()).map(Account::id).orElse(""));
        propose(command);
        return statement;
    }

    void countWrite(String accountId) {
        writes.acquire(accountId);
    }
}
