package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.SignUpFixture;
import coop.sahkar.proto.tls.Role;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class OwnershipRulesTest {
    private static final String GUEST = "acct-1";
    private static final Command OPEN_SIGNUP =
            new ChangePolicy(List.of(new Setting("signup.open", "on")), List.of());

    private final FakeLog log = new FakeLog();

    @BeforeEach
    void signUpAGuest() {
        log.raiseFeatureLevel();
        accept(OPEN_SIGNUP);
        accept(SignUpFixture.of("", GUEST, "asha", "key-1", hash(0), 1));
    }

    @Test
    void aVerifiedOwnerOverridesAClaimAndIsInBackups() {
        issue(1, GUEST);
        issue(2, "");
        for (int worker = 1; worker <= 2; worker++) {
            assertThat(enrol(worker)).isEmpty();
            accept(
                    new RegisterWorker(
                            new WorkerRecord("w" + worker, "h:1", "", "", 1, 1, 1, 1, "bela", "")));
        }
        issue(3, GUEST);
        assertThat(log.state().verifiedOwner("w1")).contains("asha");
        assertThat(log.state().accountOf("w1")).isEqualTo(GUEST);
        assertThat(log.state().accountOf("w2")).isEqualTo("bela");
        assertThat(log.state().verifiedOwner("w2")).isEmpty();
        assertThat(PoolBackup.read(PoolBackup.write(log.state(), 1))).isEqualTo(log.state());
    }

    @Test
    void aGuestCannotExceedTheMachineLimitWithTokensObtainedEarlier() {
        for (int token = 1; token <= 3; token++) {
            issue(token, GUEST);
        }
        assertThat(enrol(1)).isEmpty();
        assertThat(enrol(2)).isEmpty();
        assertThat(enrol(3).orElseThrow().message()).contains("may have 2 machines");
    }

    @Test
    void aNewTokenReplacesTheAccountsOldest() {
        issue(100, "");
        for (int token = 1; token <= OwnershipRules.MAX_TOKENS_PER_ACCOUNT + 1; token++) {
            issue(token, GUEST);
        }
        assertThat(log.state().members().tokens())
                .hasSize(OwnershipRules.MAX_TOKENS_PER_ACCOUNT + 1)
                .containsKey(hash(100))
                .doesNotContainKey(hash(1));
    }

    @Test
    void anOlderLogThatNamesANewSettingReplaysWithTheSameRefusal() {
        assertThat(new FakeLog().propose(OPEN_SIGNUP).orElseThrow().message())
                .isEqualTo("there is no setting 'signup.open'; 'sahkar policy' lists them");
    }

    @Test
    void aGuestsMachinesInheritAnExclusionButOnlyAwaitACheckAfterAQuarantine() {
        for (int worker = 1; worker <= 3; worker++) {
            issue(worker, worker < 3 ? GUEST : "");
            assertThat(enrol(worker)).isEmpty();
        }
        accept(new RegisterWorker(new WorkerRecord("w1", "h:1", "", "", 1, 1, 1, 1, "", "")));
        accept(new Command.ExcludeWorker(Exclusion.quarantine("w1", "a test", 5)));
        WorkerStandings standings = new WorkerStandings(log.state());
        assertThat(List.of("w1", "w2", "w3"))
                .noneMatch(id -> standings.refusal(id).isPresent())
                .filteredOn(standings::needsFirstCheck)
                .containsExactly("w1", "w2");

        accept(new Command.ExcludeWorker(new Exclusion("w1", "garbled output", 5)));
        accept(new Command.ForgetWorker("w1"));
        WorkerStandings restored =
                new WorkerStandings(PoolBackup.read(PoolBackup.write(log.state(), 1)));
        assertThat(List.of("w1", "w2", "w3"))
                .filteredOn(id -> restored.refusal(id).isPresent())
                .containsExactly("w1", "w2");
    }

    private void issue(int number, String owner) {
        accept(
                new IssueToken(
                        new JoinTokenRecord(hash(number), Role.WORKER, 1, 100 + number, owner), 1));
    }

    private Optional<Refusal> enrol(int number) {
        Encoded key = new Encoded(new byte[] {(byte) number});
        return log.propose(
                new EnrolNode(
                        new NodeRecord(Role.WORKER, "w" + number, number, key, 1), hash(number)));
    }

    private void accept(Command command) {
        assertThat(log.propose(command)).isEmpty();
    }

    private static String hash(int number) {
        return "%064x".formatted(number);
    }
}
