package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.accounts.SignupService.SignedUp;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.rules.GuestRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.testing.ManualTime;
import java.net.InetAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;

/** The account services of an open pool with TLS, on an in-memory log and a manual clock. */
abstract class OpenPoolFixture {
    static final Caller HOST = Caller.host();
    static final InetAddress HOME = InetAddresses.forString("192.0.2.7");
    static final InetAddress CAFE = InetAddresses.forString("198.51.100.9");
    private static final coop.sahkar.proto.tls.Role WORKER = coop.sahkar.proto.tls.Role.WORKER;

    @AutoClose final ManualTime time = new ManualTime(Instant.parse("2027-01-03T12:00:00Z"), 1);
    final FakeLog log = new FakeLog();
    final AccountService accounts = new AccountService(log, new Random(1), time::unixMillis);
    final ApiKeyAuthenticator authenticator = new ApiKeyAuthenticator(log, "", time::unixMillis);
    final SignupService signups = new SignupService(accounts, time);
    final PeopleService people = new PeopleService(accounts);
    final ModerationService moderation = accounts.moderation();
    private long sequence;

    OpenPoolFixture() {
        log.raiseFeatureLevel();
        apply(new Command.EnrolNode(node(coop.sahkar.proto.tls.Role.COORDINATOR, "c1"), ""));
        set("signup.open", "on");
    }

    final void set(String name, String value) {
        accounts.changePolicy(HOST, List.of(new Setting(name, value)), List.of());
    }

    final void apply(Command command) {
        assertThat(log.propose(command)).isEmpty();
    }

    final SignedUp guest(String name) {
        return signups.signUp(name, "", "", HOME);
    }

    final String member(String name) {
        return accounts.createKey(HOST, name, "member", "", "", Optional.empty()).secret();
    }

    final Caller caller(String key) {
        return caller(key, HOME);
    }

    final Caller caller(String key, InetAddress address) {
        ApiKeyAuthenticator.Result result = authenticator.authenticate(null, key, address);
        assertThat(result).isInstanceOf(ApiKeyAuthenticator.Result.Accepted.class);
        return ((ApiKeyAuthenticator.Result.Accepted) result).caller();
    }

    final boolean isRefused(String key) {
        return authenticator.authenticate(null, key, HOME)
                instanceof ApiKeyAuthenticator.Result.Refused;
    }

    final Account account(String name) {
        return log.state().accounts().findByName(name).orElseThrow();
    }

    final WorkerStandings standings() {
        return new WorkerStandings(log.state());
    }

    final void manage(Kind action, String name) {
        people.manage(
                HOST.withReason("why"),
                action,
                new Selection.Named(List.of(name)),
                action == Kind.SUSPEND ? "spam" : "",
                Duration.ZERO);
    }

    /** Issues an account's join token for a worker, and returns its hash. */
    final String issueToken(String name, String workerId) {
        String hash = ApiKeyFormat.hash(workerId);
        long now = time.unixMillis();
        apply(
                new Actor(account(name).id(), "", "", now)
                        .attribute(
                                new Command.IssueToken(
                                        new JoinTokenRecord(
                                                hash, WORKER, 1, now + 1, account(name).id()),
                                        now),
                                log.state()));
        return hash;
    }

    /** Enrols and registers a worker of an account. */
    final void lend(String name, String workerId) {
        apply(new Command.EnrolNode(node(WORKER, workerId), issueToken(name, workerId)));
        apply(new Command.RegisterWorker(Fixtures.worker(workerId, 1 << 30, 1)));
    }

    private NodeRecord node(coop.sahkar.proto.tls.Role role, String id) {
        return new NodeRecord(role, id, ++sequence, new Encoded(new byte[] {7}), time.unixMillis());
    }

    /** Posts work that a worker did for a ledger account. */
    final void use(String payer, String workerId) {
        Work work = new Work(100, 100);
        apply(
                new Command.PostUsage(
                        new UsageBatch(
                                "c1",
                                1,
                                ++sequence,
                                time.unixMillis(),
                                new TreeMap<>(Map.of(payer, work)),
                                new TreeMap<>(Map.of(workerId, work)),
                                Work.NONE,
                                ActivityHistory.EMPTY,
                                new TreeMap<>())));
    }

    /** Lets days pass, and does what the leader then does. */
    final void pass(int days) {
        time.advance(Duration.ofDays(days));
        if (GuestRules.isDue(log.state(), time.unixMillis())) {
            apply(new Command.ExpireGuests(time.unixMillis()));
        }
        apply(new Command.AdvanceRecord(time.unixMillis()));
    }

    final List<String> record() {
        MerkleLog record = log.state().governance().record();
        return IntStream.range(0, record.size()).mapToObj(record::entry).toList();
    }
}
