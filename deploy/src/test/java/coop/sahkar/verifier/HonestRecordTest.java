package coop.sahkar.verifier;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Whatever the state machine accepts must verify, in a new pool and in upgraded ones. */
class HonestRecordTest {
    private static final int STEPS = 400;
    private static final int STEPS_PER_RUN = 50;
    private static final long DAY_MILLIS = Duration.ofDays(1).toMillis();
    private static final long START = Instant.parse("2027-01-01T00:00:00Z").toEpochMilli();
    private static final List<String> NAMES = List.of("ann", "ben", "cem", "dev", "eva");
    private static final List<String> SETTINGS =
            List.of(
                    "votes.members_decide=yes",
                    "votes.members_decide=off",
                    "votes.members_decide=false",
                    "votes.quorum_percent=+010",
                    "votes.open_minutes=90",
                    "about.name= Forest ",
                    "about.name=",
                    "aliases.default=tiny",
                    "aliases.default=none",
                    "models.min_keep_alive_seconds=60",
                    "tiers.gold.tokens_per_day=7",
                    "tiers.gold=none",
                    "tiers.gold.context_tokens=99999999999",
                    "tiers.member.tokens_per_day=none");

    private final Random random = new Random(Long.getLong("sahkar.test.seed", 1));
    @TempDir private Path folder = Path.of("");

    @Test
    void onlyAnUpgradeSetsSafeDefaultsWithoutAVote() throws IOException {
        PoolState state = TestRecord.released(3);
        for (Command command :
                List.of(
                        new Command.AnnounceCoordinator(
                                new CoordinatorRecord("alpha", "", FeatureLevel.DONORS, "")),
                        new Command.RaiseLevel(FeatureLevel.DONORS),
                        new Command.ChangePolicy(
                                List.of(new Command.Setting("votes.members_decide", "on")),
                                List.of()))) {
            CommandId id = new CommandId(1, random.nextLong());
            state = Transition.apply(state, new LoggedCommand(id, command)).state();
        }
        assertThat(state.membersGovern()).isTrue();
        PoolHistory pool = new PoolHistory(state, START);
        assertThat(pool.state().accounts().access().guests().needConsent()).isTrue();
        assertThat(problems(new TestRecord(pool))).isEmpty();

        TestRecord otherValue = new TestRecord(pool);
        otherValue.alter("action", "'pool.default_answer_tokens':'0'", "'anonymous':'off'");
        TestRecord repeated = new TestRecord(pool);
        repeated.entries.add(repeated.entries.getLast());

        for (TestRecord record : List.of(otherValue, repeated)) {
            assertThat(problems(record)).singleElement().asString().contains("only a vote");
        }
    }

    private List<String> problems(TestRecord record) throws IOException {
        return record.verify(Files.createTempDirectory(folder, "")).findings().problems().stream()
                .map(String::valueOf)
                .toList();
    }

    @Test
    @SystemStage
    void randomHistoriesVerifyAndEveryEntryHasADescription() throws IOException {
        List<PoolState> states = new ArrayList<>(List.of(PoolState.EMPTY));
        for (int format = 1; format <= 8; format++) {
            states.add(TestRecord.released(format));
        }
        ModelRecord model = states.get(4).models().firstEntry().getValue();
        Set<String> events = new TreeSet<>();
        int secretVotes = 0;
        for (PoolState initial : states) {
            PoolHistory pool = new PoolHistory(initial, START);
            Path resumed = Files.createTempDirectory(folder, "");
            NAMES.forEach(pool::addAccount);
            for (int step = 0; step < STEPS; step++) {
                step(pool, "id-" + step, model);
                if (step % STEPS_PER_RUN == 0) {
                    assertThat(new TestRecord(pool).verify(resumed).findings().problems())
                            .isEmpty();
                }
            }
            MerkleLog record =
                    RecordRules.restored(pool.state(), pool.nowMillis()).governance().record();
            Findings findings = verifyRestored(pool, record, resumed);
            secretVotes += findings.count(Findings.Count.SECRET_VOTES);
            for (int i = 0; i < record.size(); i++) {
                LogEntry entry = LogEntry.parse(i, record.entry(i));
                events.add(entry.event() + (entry.has("proposal") ? " by vote" : ""));
                assertThat(EntryText.describe(record.entry(i)))
                        .doesNotContain("malformed", "performed", "of type");
            }
        }
        assertThat(secretVotes).isGreaterThanOrEqualTo(3);
        assertThat(events)
                .contains(
                        "pinned",
                        "device_removed",
                        "replacement_completed",
                        "api_key_recovered",
                        "posting");
        assertThat(
                        List.of(
                                "policy",
                                "publish",
                                "withdraw",
                                "cancel_withdrawal",
                                "member_joined",
                                "member_left",
                                "appoint",
                                "recall",
                                "overturn",
                                "revoke_key",
                                "change_tier",
                                "readmit_worker",
                                "replacement_approved",
                                "replacement_cancelled"))
                .allSatisfy(event -> assertThat(events).contains(event + " by vote"));
    }

    /** A resumed run must find exactly what a full run finds. */
    private Findings verifyRestored(PoolHistory pool, MerkleLog record, Path resumed)
            throws IOException {
        TestRecord restored = new TestRecord(pool);
        restored.entries.add(record.entry(record.size() - 1));
        IncrementalVerifier.Result result = restored.verify(resumed);
        Findings findings = result.findings();
        assertThat(result.resumedSize()).isPositive();
        assertThat(findings)
                .usingRecursiveComparison()
                .isEqualTo(restored.verify(Files.createTempDirectory(folder, "")).findings());
        result.verifier().ledger().compare(RecordVerifierTest.liveLedger(pool), findings);
        result.verifier().comparePolicy(pool.state().settings().all(), record.size(), findings);

        assertThat(findings.problems()).isEmpty();
        return findings;
    }

    private void step(PoolHistory pool, String id, ModelRecord model) {
        String name = pick(NAMES);
        int size = pool.record().size();
        switch (random.nextInt(8)) {
            case 0 -> pool.advance(Duration.ofHours(random.nextInt(120)));
            case 1 -> pool.postUsage(Map.of(name, new Work(5, 7)), Map.of("w-one", new Work(5, 7)));
            case 2 ->
                    pool.attempt(
                            random.nextInt(3) == 0
                                    ? issuedReplacement(pool, id, name)
                                    : deviceCommand(pool, name));
            case 3, 4 -> vote(pool, id, motion(pool, name, model));
            default ->
                    pool.attempt(
                            new Command.Act(
                                    new Actor(pick(NAMES), "urgent", "", pool.nowMillis()),
                                    operatorCommand(pool, id, name, model)));
        }
        // As the leader's WithdrawalLoop does.
        pool.state().models().values().stream()
                .filter(published -> published.isWithdrawn(pool.nowMillis() - DAY_MILLIS))
                .forEach(due -> pool.apply(new Command.WithdrawModel(due.id())));
        if (pool.record().size() > size && random.nextInt(3) == 0) {
            vote(pool, "undo-" + id, new Motion(Motion.Kind.OVERTURN, "0" + size));
        }
    }

    private Motion motion(PoolHistory pool, String name, ModelRecord model) {
        Motion.Kind kind = pick(List.of(Motion.Kind.values()));
        return switch (kind) {
            case POLICY, OVERTURN -> Motion.POLICY;
            case PUBLISH, REPLACE, WITHDRAW -> new Motion(kind, model.id());
            case APPROVE_KEY ->
                    new Motion(
                            kind,
                            pool.state().governance().members().entrySet().stream()
                                    .flatMap(member ->
                                            member.getValue().replacement().stream()
                                                    .filter(Member.Replacement::needsApproval)
                                                    .map(pending ->
                                                            KeyApproval.subject(
                                                                    member.getKey(),
                                                                    pending.key().id())))
                                    .findFirst()
                                    .orElse(name));
            case ADMIT -> new Motion(kind, name + "," + pick(NAMES));
            case EXPEL, APPOINT, RECALL -> new Motion(kind, name);
        };
    }

    private void vote(PoolHistory pool, String id, Motion motion) {
        Proposal.Change[] changes =
                Stream.generate(this::setting)
                        .limit(motion.equals(Motion.POLICY) ? 2 : 0)
                        .map(setting -> new Proposal.Change(setting.name(), setting.value()))
                        .toArray(Proposal.Change[]::new);
        if (pool.attempt(pool.proposal(id, pick(NAMES), motion, changes)).isEmpty()) {
            for (String voter : pool.state().governance().voters()) {
                if (random.nextInt(4) > 0) {
                    pool.attempt(pool.ballot(voter, id, random.nextInt(8) > 0));
                }
            }
            pool.advance(Duration.ZERO);
        }
    }

    private Command issuedReplacement(PoolHistory pool, String id, String name) {
        String issuer = NAMES.get((NAMES.indexOf(name) + 1) % NAMES.size());
        long now = pool.nowMillis();
        pool.attempt(issuedKey(id, name, Role.MEMBER, issuer, now));
        return new Command.RegisterSigningKey(id, pool.newDevice(), true, now);
    }

    private Command deviceCommand(PoolHistory pool, String name) {
        List<SigningKey> devices = pool.state().governance().member(name).devices();
        return switch (devices.isEmpty() ? 0 : random.nextInt(4)) {
            case 0 -> pool.registration(name, !devices.isEmpty() || random.nextBoolean());
            case 1 -> pool.statement(name, new Statement.AddDevice(pool.newDevice()));
            case 2 -> pool.statement(name, new Statement.RemoveDevice(pick(devices).id()));
            default -> pool.statement(name, new Statement.NewApiKey(keyHash()));
        };
    }

    private Command operatorCommand(PoolHistory pool, String id, String name, ModelRecord model) {
        long now = pool.nowMillis();
        return switch (random.nextInt(12)) {
            case 0 -> new Command.ChangePolicy(List.of(setting()), List.of());
            case 1 -> new Command.PublishModel(model.manifest(), model.sources(), 0, now);
            case 2 ->
                    new Command.ScheduleWithdrawal(
                            model.id(), now, random.nextBoolean() ? 0 : now + 1);
            case 3 -> new Command.WithdrawModel(model.id());
            case 4 -> new Command.ExcludeWorker(new Exclusion("w-one", "wrong results", now));
            case 5 -> new Command.ReadmitWorker("w-one");
            case 6 -> new Command.RevokeKey(name, now);
            case 7 ->
                    new Command.ChangeAccount(
                            "",
                            name,
                            Optional.empty(),
                            pick(List.of("member", "guest", "gold")),
                            now);
            case 8 -> issuedKey(id, name, Role.OPERATOR, pick(NAMES), now);
            case 9 -> new Command.SetPinned(model.id(), random.nextBoolean());
            default -> new Command.AddKey(new ApiKey(id, keyHash(), name, "", now, 0));
        };
    }

    private Command issuedKey(String id, String name, Role role, String issuer, long now) {
        return new Command.AddKey(
                new ApiKey(
                        id,
                        keyHash(),
                        name,
                        "",
                        now,
                        0,
                        Optional.of(role),
                        issuer,
                        List.of(),
                        List.of()));
    }

    private Command.Setting setting() {
        String[] pair = pick(SETTINGS).split("=", -1);
        return new Command.Setting(pair[0], pair[1]);
    }

    private String keyHash() {
        return "%064x".formatted(random.nextLong());
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
