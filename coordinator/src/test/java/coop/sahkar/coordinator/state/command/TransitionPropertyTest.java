package coop.sahkar.coordinator.state.command;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.log.CommandCodec;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AddTicketKey;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.Barrier;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.CreateInvitation;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RecordDayUsage;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeInvitation;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.Span;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Applies seeded random command sequences, and checks the invariants and that replay is
 * deterministic.
 */
public class TransitionPropertyTest {
    private static final int COMMANDS = 400;
    private static final int SEEDS = 8;

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8})
    void replayGivesTheSameBytesAndInvariantsHold(long seed) throws IOException {
        Random random = new Random(seed);
        List<byte[]> log = new ArrayList<>();
        PoolState live = PoolState.EMPTY;
        int accepted = 0;
        for (int i = 0; i < COMMANDS; i++) {
            CommandId id = new CommandId(seed, random.nextInt(COMMANDS * 4));
            LoggedCommand command = new LoggedCommand(id, command(random, live));
            log.add(CommandCodec.write(command));
            Outcome outcome = Transition.apply(live, command);
            accepted += outcome.refusal() == null ? 1 : 0;
            checkInvariants(live, outcome);
            live = outcome.state();
        }
        assertThat(accepted).isBetween(COMMANDS / 4, COMMANDS - 1);
        byte[] bytes = SnapshotCodec.write(live);
        assertThat(SnapshotCodec.write(replay(PoolState.EMPTY, log))).isEqualTo(bytes);
        PoolState half = replay(PoolState.EMPTY, log.subList(0, COMMANDS / 2));
        PoolState reread = SnapshotCodec.read(new ByteArrayInputStream(SnapshotCodec.write(half)));
        assertThat(reread).isEqualTo(half);
        PoolState resumed = replay(reread, log.subList(COMMANDS / 2, COMMANDS));
        assertThat(SnapshotCodec.write(resumed)).isEqualTo(bytes);
    }

    @Test
    void everyCommandTypeIsGeneratedAndAcceptedAtLeastOnce() {
        Set<Class<?>> accepted = new LinkedHashSet<>();
        for (long seed = 1; seed <= SEEDS; seed++) {
            Random random = new Random(seed);
            PoolState state = PoolState.EMPTY;
            for (int i = 0; i < COMMANDS; i++) {
                Command command = command(random, state);
                Outcome outcome =
                        Transition.apply(state, new LoggedCommand(new CommandId(seed, i), command));
                if (outcome.refusal() == null) {
                    accepted.add(command.getClass());
                }
                state = outcome.state();
            }
        }
        assertThat(Command.class.getPermittedSubclasses())
                .filteredOn(type -> !accepted.contains(type))
                .as("ModerationPropertyTest has those")
                .containsExactly(Command.OfModeration.class, Command.SetProfileField.class);
    }

    /** Returns random commands, encoded as log entries. */
    public static List<byte[]> log(long seed) {
        Random random = new Random(seed);
        List<byte[]> log = new ArrayList<>();
        PoolState state = PoolState.EMPTY;
        for (int i = 0; i < COMMANDS; i++) {
            CommandId id = new CommandId(seed, random.nextInt(COMMANDS * 4));
            LoggedCommand command = new LoggedCommand(id, command(random, state));
            log.add(CommandCodec.write(command));
            state = Transition.apply(state, command).state();
        }
        return log;
    }

    public static PoolState replay(PoolState from, List<byte[]> log) {
        PoolState state = from;
        for (byte[] entry : log) {
            state = Transition.apply(state, CommandCodec.read(ByteBuffer.wrap(entry))).state();
        }
        return state;
    }

    private static void checkInvariants(PoolState before, Outcome outcome) {
        PoolState after = outcome.state();
        long generation = after.placement().generation();
        assertThat(generation - before.placement().generation()).isBetween(0L, 1L);
        assertThat(after.workers().keySet()).containsAll(after.placement().assignments().keySet());
        assertThat(after.ledger().sumMicros()).isZero();
        assertThat(after.governance().record().rootHash(before.governance().record().size()))
                .isEqualTo(before.governance().record().rootHash());
        assertThat(after.models().values())
                .extracting(ModelRecord::draftModelId)
                .allMatch(id -> id.isEmpty() || after.models().containsKey(id));
        assertThat(after.recent()).hasSizeLessThanOrEqualTo(Transition.MAX_RECENT);
        if (outcome.refusal() != null) {
            assertThat(after.workers()).isEqualTo(before.workers());
            assertThat(after.models()).isEqualTo(before.models());
            assertThat(after.placement()).isEqualTo(before.placement());
            assertThat(after.ticketKeys()).isEqualTo(before.ticketKeys());
            assertThat(after.policy()).isEqualTo(before.policy());
            assertThat(after.accounts()).isEqualTo(before.accounts());
            assertThat(after.ledger()).isEqualTo(before.ledger());
            assertThat(after.cluster()).isEqualTo(before.cluster());
            assertThat(after.members()).isEqualTo(before.members());
            assertThat(after.assembly()).isEqualTo(before.assembly());
            assertThat(after.governance()).isEqualTo(before.governance());
            assertThat(after.dashboard()).isEqualTo(before.dashboard());
        }
    }

    private static Command command(Random random, PoolState state) {
        String worker = "w" + random.nextInt(5);
        ModelManifest model = model(random);
        if (state.governance().hasRecord() && state.recent().size() % 16 == 0) {
            return towardsClaim(state);
        }
        if (random.nextInt(8) == 0) {
            return governance(random, state);
        }
        return switch (random.nextInt(40)) {
            case 0, 1 -> new RegisterWorker(Fixtures.worker(worker, random.nextInt(999), 1));
            case 2 -> new ForgetWorker(worker);
            case 3, 34 -> new PublishModel(model, List.of("http://h/f"), random.nextInt(4), 1);
            case 4 -> new WithdrawModel(model.id());
            case 5 -> new AddTicketKey(key(random));
            case 6 -> new SetPolicy(policy(random));
            case 7 -> new PutAccount(account(random));
            case 8 -> new AddKey(apiKey(random));
            case 9 -> new RevokeKey("key-" + random.nextInt(30), 1 + random.nextInt(9));
            case 10 -> new SetAccess(access(random));
            case 11 -> usageOrEvents(dayUsage(random), worker, state.recent().size());
            case 12, 13 -> new PostUsage(usage(random, state));
            case 14 -> new AnnounceCoordinator(coordinator(random));
            case 15 -> new ForgetCoordinator("c" + random.nextInt(4));
            case 16 -> new RaiseLevel(random.nextInt(FeatureLevel.SUPPORTED + 2));
            case 17 ->
                    new ScheduleWithdrawal(
                            model.id(), random.nextInt(9), 1_000L * random.nextInt(4));
            case 18 -> new IssueToken(token(random), random.nextInt(9));
            case 19, 20 ->
                    new EnrolNode(node(random), random.nextBoolean() ? "" : tokenHash(random));
            case 21 -> new RevokeNode(member(random), worker, random.nextInt(9), 1_000);
            case 22 -> changeAccount(random);
            case 23 -> changePolicy(random);
            case 24 -> new Barrier();
            case 25 -> new ExcludeWorker(new Exclusion(worker, "wrong", random.nextInt(9)));
            case 26 -> new ReadmitWorker(worker);
            case 27 -> new OpenProposal(proposal(random, state), Optional.empty());
            case 28, 29 -> vote(random, state);
            case 30 -> new CloseProposal(openProposalId(random, state), random.nextLong(1L << 30));
            case 31 -> draftModel(random, state);
            case 32 ->
                    random.nextBoolean()
                            ? draftModel(random, state)
                            : onDemand(random, model, state);
            case 33 -> modelSetting(model.id(), random.nextInt(3));
            case 36 -> new CreateInvitation(invitation(random));
            case 37 -> new RevokeInvitation("inv-" + random.nextInt(9));
            case 38, 39 -> signUp(random);
            default -> new AdoptPlacement(placement(random, state, worker, model));
        };
    }

    /** Starts the record part of the way through most runs, and then uses its commands. */
    private static Command governance(Random random, PoolState state) {
        int level =
                state.recent().size() > COMMANDS * 2 / 3
                        ? FeatureLevel.DEVICE_NAMES
                        : FeatureLevel.RECORD;
        if (state.cluster().level() < level && state.recent().size() > COMMANDS / 4) {
            return state.cluster().coordinators().values().stream()
                    .filter(known -> known.supportedLevel() < level)
                    .findFirst()
                    .<Command>map(old ->
                            new AnnounceCoordinator(
                                    new CoordinatorRecord(
                                            old.id(), old.gateway(), level, old.ticketKeyId())))
                    .orElse(new RaiseLevel(level));
        }
        List<ApiKey> keys = List.copyOf(state.accounts().keys().values());
        ApiKey key = keys.isEmpty() ? apiKey(random) : keys.get(random.nextInt(keys.size()));
        String name = state.accounts().nameOf(key.accountId());
        TestDevice device = new TestDevice(name);
        String statement =
                TestDevice.nextStatement(
                        state,
                        name,
                        new Statement.NewApiKey("%064x".formatted(100 + random.nextInt(9))));
        return switch (random.nextInt(8)) {
            case 7 -> nameDevice(state, keys);
            case 0, 1 ->
                    new Command.RegisterSigningKey(
                            key.id(), device.key(), random.nextInt(4) == 0, 1);
            case 2, 3 ->
                    new Command.SubmitStatement(
                            statement, device.sign(statement), 1, DeviceLabels.Kind.DEVICE);
            case 4 ->
                    new Command.Act(
                            new Actor(accountId(random), "leaked", "", 5, accountId(random)),
                            new RevokeKey(key.id(), 5));
            case 6 ->
                    new Command.SealRecord(
                            state.governance().record().sealedSize(),
                            random.nextInt(state.governance().record().size() + 2));
            default -> new Command.AdvanceRecord(random.nextLong(1L << 31));
        };
    }

    /** Picks a key whose account has a device, since a random one rarely does. */
    private static Command nameDevice(PoolState state, List<ApiKey> keys) {
        return keys.stream()
                .filter(key -> key.isActive() && key.isOwn())
                .flatMap(key ->
                        state.governance().member(key.accountId()).devices().stream()
                                .map(device ->
                                        new Command.NameDevice(key.id(), device.id(), "Phone")))
                .findFirst()
                .orElse(new Command.NameDevice("none", "none", ""));
    }

    /**
     * Returns the next step in which a worker enrols, earns, gets an owner, and has its credits
     * claimed.
     */
    private static Command towardsClaim(PoolState state) {
        NodeRecord node =
                new NodeRecord(
                        coop.sahkar.proto.tls.Role.WORKER,
                        "early",
                        99,
                        new Encoded(new byte[] {99}),
                        1);
        String hash = "ef".repeat(32);
        if (!state.members().nodes().containsKey(node.key())) {
            return new EnrolNode(node, "");
        }
        if (state.ledger().lastSequence("c9") == 0) {
            SortedMap<String, Work> work = new TreeMap<>(Map.of(node.id(), new Work(1, 1)));
            return new PostUsage(
                    new UsageBatch(
                            "c9",
                            1,
                            1,
                            1,
                            work,
                            work,
                            Work.NONE,
                            ActivityHistory.EMPTY,
                            new TreeMap<>()));
        }
        if (state.verifiedOwner(node.id()).isPresent() || state.governance().voters().isEmpty()) {
            return new Command.ClaimCredits(node.id());
        }
        return state.members().tokens().containsKey(hash)
                ? new EnrolNode(node, hash)
                : new IssueToken(
                        new JoinTokenRecord(
                                hash, node.role(), 1, 99, state.governance().voters().getFirst()),
                        1);
    }

    /** Returns one of three models of increasing size. */
    private static ModelManifest model(Random random) {
        int number = random.nextInt(3);
        return Fixtures.model("m" + number, 4 + number);
    }

    /** Usually pairs two published models, in any order. */
    private static SetDraftModel draftModel(Random random, PoolState state) {
        List<String> published = List.copyOf(state.models().keySet());
        if (published.isEmpty() || random.nextInt(5) == 0) {
            return new SetDraftModel(model(random).id(), "");
        }
        return new SetDraftModel(
                published.get(random.nextInt(published.size())),
                published.get(random.nextInt(published.size())));
    }

    private static Command usageOrEvents(DailyUsage usage, String worker, int step) {
        if (step % 3 == 0) {
            return new RecordDayUsage(usage);
        }
        PoolEvent.Type change = step % 2 == 0 ? PoolEvent.Type.JOINED : PoolEvent.Type.LEFT;
        return new Command.RecordEvents(
                step,
                new TreeMap<>(Map.of(worker, change)),
                List.of(new PoolEvent(step, PoolEvent.Type.REPAIRED, List.of(worker), 1)));
    }

    private static UsageBatch usage(Random random, PoolState state) {
        String coordinator = "c" + random.nextInt(2);
        long last = state.ledger().lastSequence(coordinator);
        Work work = new Work(random.nextInt(999), random.nextInt(999));
        SortedMap<String, Work> payers = new TreeMap<>();
        payers.put("p" + random.nextInt(3), work);
        SortedMap<String, Work> workers = new TreeMap<>();
        workers.put("w" + random.nextInt(5), work);
        boolean wrong = random.nextInt(8) == 0;
        return new UsageBatch(
                coordinator,
                random.nextInt(2),
                last + random.nextInt(3),
                random.nextLong(1L << 40),
                payers,
                workers,
                wrong ? work.plus(new Work(1, 1)) : Work.NONE,
                new ActivityHistory(
                        new TreeMap<>(Map.of(last / 2, new ActivityHistory.Bucket(1, 20, 3)))),
                new TreeMap<>(Map.of(workers.firstKey(), 20L)));
    }

    private static CoordinatorRecord coordinator(Random random) {
        int number = random.nextInt(4);
        String gateway = random.nextInt(5) == 0 ? "h".repeat(5000) : "h" + number + ":1";
        // Half are up to date, so that the newest level's commands are accepted too.
        int level = Math.min(FeatureLevel.SUPPORTED, random.nextInt(2 * FeatureLevel.SUPPORTED));
        return new CoordinatorRecord("c" + number, gateway, level, "k" + number);
    }

    private static coop.sahkar.proto.tls.Role member(Random random) {
        return random.nextBoolean()
                ? coop.sahkar.proto.tls.Role.WORKER
                : coop.sahkar.proto.tls.Role.COORDINATOR;
    }

    private static String tokenHash(Random random) {
        return (random.nextBoolean() ? "ab" : "cd").repeat(32);
    }

    private static JoinTokenRecord token(Random random) {
        return new JoinTokenRecord(
                tokenHash(random), member(random), random.nextInt(4), 5 + random.nextInt(99), "");
    }

    private static NodeRecord node(Random random) {
        int key = random.nextInt(9);
        return new NodeRecord(
                member(random),
                "w" + random.nextInt(5),
                100L + key,
                new Encoded(new byte[] {(byte) key}),
                random.nextInt(9));
    }

    private static TicketKeyRecord key(Random random) {
        byte[] bytes = {(byte) random.nextInt(2)};
        return new TicketKeyRecord("k" + random.nextInt(4), new Encoded(bytes));
    }

    private static Account account(Random random) {
        String tier = random.nextInt(3) == 0 ? "gold" : AccessPolicy.MEMBER;
        Role role = random.nextBoolean() ? Role.OPERATOR : Role.SERVICE;
        int number = random.nextInt(4);
        return new Account("acct-" + number, "n" + random.nextInt(5), role, tier, number);
    }

    private static Invitation invitation(Random random) {
        int number = random.nextInt(6);
        String creator = random.nextInt(4) == 0 ? accountId(random) : Invitation.BY_HOST;
        return new Invitation(
                "inv-" + number,
                "%064x".formatted(number),
                creator,
                Role.MEMBER,
                random.nextInt(4),
                1,
                8,
                false);
    }

    private static SignUp signUp(Random random) {
        int key = random.nextInt(30);
        return SignUpFixture.of(
                "%064x".formatted(random.nextInt(6)),
                "acct-" + random.nextInt(20),
                "n" + random.nextInt(20),
                "key-" + key,
                "%064x".formatted(key),
                random.nextInt(9));
    }

    private static ChangeAccount changeAccount(Random random) {
        Optional<Role> role = random.nextBoolean() ? Optional.of(Role.SERVICE) : Optional.empty();
        return new ChangeAccount(
                "acct-" + random.nextInt(6),
                "n" + random.nextInt(5),
                role,
                random.nextInt(3) == 0 ? "gold" : "",
                random.nextInt(9));
    }

    private static ChangePolicy changePolicy(Random random) {
        Setting tokens = new Setting("tiers.gold.tokens_per_day", "" + random.nextInt(3));
        Setting other =
                random.nextBoolean()
                        ? new Setting("pool.kv_positions", "" + (random.nextInt(9) << 10))
                        : new Setting("tiers.gold", "none");
        return new ChangePolicy(
                List.of(tokens, other), random.nextBoolean() ? List.of(tokens) : List.of());
    }

    private static ApiKey apiKey(Random random) {
        int number = random.nextInt(30);
        String account = "acct-" + random.nextInt(4);
        Optional<Role> role =
                number % 4 == 0
                        ? Optional.empty()
                        : Optional.of(List.of(Role.values()).get(number % 3));
        String hash = "%064x".formatted(number);
        return new ApiKey(
                "key-" + number, hash, account, "l", number, 0, role, "", List.of(), List.of());
    }

    private static DailyUsage dayUsage(Random random) {
        SortedMap<String, Long> tokens = new TreeMap<>();
        tokens.put("acct-" + random.nextInt(6), random.nextInt(11) - 1L);
        return new DailyUsage(random.nextInt(4), tokens);
    }

    private static AccessPolicy access(Random random) {
        SortedMap<String, Tier> tiers = new TreeMap<>();
        if (random.nextBoolean()) {
            tiers.put("gold", new Tier("gold", 1, 2, random.nextInt(9), 4, 5));
        }
        return new AccessPolicy(random.nextBoolean(), tiers)
                .withMembersInvite(random.nextBoolean())
                .withOpenSignup(random.nextBoolean())
                .withGuestMachines(random.nextInt(3));
    }

    private static Proposal proposal(Random random, PoolState state) {
        int price = random.nextInt(5);
        return new Proposal(
                proposalId(random),
                voterId(random, state),
                "why not",
                List.of(new Change("ledger.answer_price_micros", price == 0 ? "x" : "" + price)),
                9,
                state.assembly().rules(),
                new TreeMap<>(),
                Optional.empty(),
                Motion.POLICY,
                Optional.empty());
    }

    private static Command vote(Random random, PoolState state) {
        return new CastVote(
                openProposalId(random, state), voterId(random, state), random.nextBoolean(), 2);
    }

    /** Prefers a member who votes without a signature. */
    private static String voterId(Random random, PoolState state) {
        String any = accountId(random);
        return VoteRules.members(state).stream()
                .filter(id -> state.governance().member(id).devices().isEmpty())
                .findFirst()
                .orElse(any);
    }

    private static String openProposalId(Random random, PoolState state) {
        String any = proposalId(random);
        return state.assembly().openProposals().stream().map(Proposal::id).findFirst().orElse(any);
    }

    private static String accountId(Random random) {
        return "acct-" + random.nextInt(4);
    }

    private static String proposalId(Random random) {
        return "p" + random.nextInt(6);
    }

    private static Policy policy(Random random) {
        Policy p = Policy.DEFAULT;
        return new Policy(
                p.maxSessionPositions(),
                1 + random.nextInt(9),
                p.defaultMaxTokens(),
                p.ticketLifetimeMillis(),
                p.leaseMillis(),
                p.reportIntervalMillis(),
                p.detachGraceMillis(),
                p.kvPositions(),
                p.minKvPositions(),
                p.relayBytesPerSecond(),
                random.nextInt(9),
                p.maxWaitMillis(),
                random.nextInt(9),
                random.nextInt(3),
                random.nextInt(3),
                p.cacheOnDisk(),
                LedgerPolicy.DEFAULT);
    }

    private static Placement placement(
            Random random, PoolState state, String worker, ModelManifest model) {
        long parent = state.placement().generation() - (random.nextInt(4) == 0 ? 1 : 0);
        int first = random.nextInt(4);
        AssignedShard shard = new AssignedShard(model.id(), new Span(first, first + 1), 8);
        SortedMap<String, List<AssignedShard>> assignments = new TreeMap<>();
        assignments.put(worker, List.of(shard));
        return new Placement(parent + 1, parent, assignments);
    }

    private static Command modelSetting(String modelId, int value) {
        return value == 1
                ? new Command.ChangeDefaults(modelId, "file= top_k=20")
                : new SetContextLength(modelId, value * 200);
    }

    private static Command onDemand(Random random, ModelManifest model, PoolState state) {
        String incomplete =
                state.models().values().stream()
                        .filter(one -> one.phase().isIncomplete())
                        .map(ModelRecord::id)
                        .findFirst()
                        .orElse(model.id());
        return switch (random.nextInt(4)) {
            case 0 -> new SetPinned(model.id(), random.nextBoolean());
            case 1 ->
                    new UseModel(
                            model.id(),
                            random.nextInt(20_000),
                            random.nextInt(3) - 1,
                            random.nextBoolean());
            case 2 -> new CompletePublication(incomplete, 5);
            default ->
                    new PublishModel(
                            model,
                            List.of("sahkar://h:1"),
                            0,
                            4,
                            List.of(PublishModel.Naming.values()).get(random.nextInt(3)));
        };
    }
}
