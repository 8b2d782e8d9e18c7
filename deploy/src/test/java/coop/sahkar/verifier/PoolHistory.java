package coop.sahkar.verifier;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.record.Checkpoint;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.NamedParameterSpec;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Builds a pool's history with the real state machine, on a simulated clock and without a Raft log.
 */
final class PoolHistory {
    private static final String KEY_ID = "0123456789abcdef";

    private final KeyPair coordinatorKey = generate("Ed25519", NamedParameterSpec.ED25519);
    private final Map<SigningKey, PrivateKey> privateKeys = new LinkedHashMap<>();
    private PoolState state;
    private long nowMillis;
    private long commands;

    /** Upgrades a state to the newest feature level, which starts its record. */
    PoolHistory(PoolState initial, long startMillis) {
        state = initial;
        nowMillis = startMillis;
        Set<String> known = initial.cluster().coordinators().keySet();
        for (String id : known.isEmpty() ? Set.of("first") : known) {
            apply(
                    new Command.AnnounceCoordinator(
                            new CoordinatorRecord(
                                    id, "127.0.0.1:1", FeatureLevel.SUPPORTED, KEY_ID)));
        }
        apply(
                new Command.AddTicketKey(
                        new TicketKeyRecord(
                                KEY_ID, new Encoded(coordinatorKey.getPublic().getEncoded()))));
        apply(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
    }

    PoolState state() {
        return state;
    }

    MerkleLog record() {
        return state.governance().record();
    }

    long nowMillis() {
        return nowMillis;
    }

    /** Applies a command, and returns its refusal if there is one. */
    Optional<Refusal> attempt(Command command) {
        commands++;
        Outcome outcome =
                Transition.apply(
                        state,
                        new LoggedCommand(
                                new CommandId(0, commands), command, commands, nowMillis));
        state = outcome.state();
        return Optional.ofNullable(outcome.refusal());
    }

    /** Applies a command that must be accepted. */
    void apply(Command command) {
        attempt(command)
                .ifPresent(refusal -> {
                    throw new IllegalStateException(refusal.message());
                });
    }

    /** Advances the clock, closes decided votes, and writes the entries that are due. */
    void advance(Duration duration) {
        nowMillis += duration.toMillis();
        for (Proposal proposal : state.assembly().openProposals()) {
            var _ = attempt(new Command.CloseProposal(proposal.id(), nowMillis));
        }
        apply(new Command.AdvanceRecord(nowMillis));
    }

    /** Adds an account and its API key, both with the name as their id. */
    void addAccount(String name) {
        apply(
                new Command.PutAccount(
                        new Account(name, name, Role.MEMBER, AccessPolicy.MEMBER, nowMillis)));
        apply(new Command.AddKey(apiKey(name, nowMillis)));
    }

    private static ApiKey apiKey(String name, long atMillis) {
        return new ApiKey(
                name, Sha256.hexOf(name.getBytes(StandardCharsets.UTF_8)), name, "", atMillis, 0);
    }

    SigningKey newDevice() {
        KeyPair pair = generate("EC", new ECGenParameterSpec("secp256r1"));
        SigningKey key = SigningKey.of(pair.getPublic());
        privateKeys.put(key, pair.getPrivate());
        return key;
    }

    /** Builds the registration of a first device, or of a replacement for all devices. */
    Command registration(String name, boolean replace) {
        return new Command.RegisterSigningKey(name, newDevice(), replace, nowMillis);
    }

    /** Builds a statement that the member's newest device has signed. */
    Command statement(String name, Statement.Content content) {
        Member member = state.governance().member(name);
        String text =
                new Statement(state.governance().poolId(), name, member.sequence() + 1, content)
                        .text();
        PrivateKey key = Objects.requireNonNull(privateKeys.get(member.devices().getLast()));
        return new Command.SubmitStatement(
                text,
                SigningKey.encode(
                        sign(SigningKey.ALGORITHM, key, text.getBytes(StandardCharsets.UTF_8))),
                nowMillis,
                DeviceLabels.Kind.DEVICE);
    }

    Command proposal(String id, String author, Motion motion, Proposal.Change... changes) {
        return new Command.OpenProposal(
                new Proposal(
                        id,
                        author,
                        "as discussed at the meeting",
                        List.of(changes),
                        nowMillis,
                        state.assembly().rules(),
                        new TreeMap<>(),
                        Optional.empty(),
                        motion,
                        Optional.empty()),
                Optional.empty());
    }

    /** Builds a ballot, which is signed if the member has a device. */
    Command ballot(String name, String proposalId, boolean inFavour) {
        int entry =
                Objects.requireNonNull(state.assembly().proposals().get(proposalId))
                        .filing()
                        .orElseThrow()
                        .entry();
        return state.governance().member(name).devices().isEmpty()
                ? new Command.CastVote(proposalId, name, inFavour, nowMillis)
                : statement(
                        name, new Statement.Ballot(proposalId, record().leafHash(entry), inFavour));
    }

    void postUsage(Map<String, Work> payers, Map<String, Work> workers) {
        apply(
                new Command.PostUsage(
                        new UsageBatch(
                                "history",
                                1,
                                commands,
                                nowMillis,
                                new TreeMap<>(payers),
                                new TreeMap<>(workers),
                                Work.NONE,
                                ActivityHistory.EMPTY,
                                new TreeMap<>())));
    }

    /** Signs any log with the key of this pool's coordinator. */
    Checkpoint checkpoint(MerkleLog log) {
        return Checkpoint.sign(
                log.leafHash(0),
                log.size(),
                log.rootHash(),
                KEY_ID,
                text -> sign("Ed25519", coordinatorKey.getPrivate(), text));
    }

    private static KeyPair generate(String algorithm, AlgorithmParameterSpec curve) {
        try {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(curve);
            return generator.generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private static byte[] sign(String algorithm, PrivateKey key, byte[] content) {
        try {
            Signature signer = Signature.getInstance(algorithm);
            signer.initSign(key);
            signer.update(content);
            return signer.sign();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }
}
