package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.VotingRules;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** How the public record starts, and when the ledger is posted to it. */
class RecordRulesTest {
    private static final long MINUTE = 60_000;
    private static final long DAY = 1_440 * MINUTE;

    private final FakeLog log = new FakeLog();

    @ParameterizedTest
    @CsvSource({"1, 1", "3, 2", "5, 3", "20, 9", "100, 20", "1000, 64", "5000, 250"})
    void aNewPoolsQuorumSuitsItsSize(int members, int votes) {
        log.raiseFeatureLevel();

        assertThat(log.state().assembly().rules().votesNeeded(members)).isEqualTo(votes);
    }

    /** Coordinators of different releases must write the same bytes, so this pins them. */
    @Test
    void anUpgradeKeepsTheRulesAndHidesEarlierBallots() {
        accept(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.RECORD, "k1")));
        accept(new Command.RaiseLevel(FeatureLevel.SIGNUP));
        for (String name : List.of("asha", "bela", "chen")) {
            accept(
                    new Command.PutAccount(
                            new Account(name, name, Role.MEMBER, AccessPolicy.MEMBER, 1)));
            accept(
                    new Command.AddKey(
                            new ApiKey(
                                    "key-" + name,
                                    "%064x".formatted(name.hashCode()),
                                    name,
                                    "",
                                    1,
                                    0)));
        }
        accept(
                new Command.OpenProposal(
                        new Proposal(
                                "p1",
                                "asha",
                                "\"\u0938\u0939\" <b> \\ /",
                                List.of(new Proposal.Change("anonymous", "off")),
                                2,
                                VotingRules.DEFAULT,
                                new TreeMap<>(),
                                Optional.empty(),
                                Motion.POLICY,
                                Optional.empty()),
                        Optional.empty()));
        accept(new Command.CastVote("p1", "asha", true, 3));
        use(1);

        accept(new Command.RaiseLevel(FeatureLevel.RECORD));
        accept(new Command.CastVote("p1", "bela", true, 4));
        accept(new Command.CloseProposal("p1", 5));

        assertThat(log.state().assembly().rules()).isEqualTo(VotingRules.DEFAULT);
        assertThat(entries().getFirst()).contains("\"members\":[\"asha\",\"bela\",\"chen\"]");
        assertThat(String.join("\n", entries().subList(1, entries().size())).replace('"', '\''))
                .isEqualTo(
                        """
                        {'type':'proposal','at':2,'id':'p1','author':'asha','kind':'policy','changes':{'anonymous':'off'},\
                        'reason':'\\'\u0938\u0939\\' <b> \\\\ /','members':3,'closes_at':259200002,'quorum_percent':20,\
                        'quorum_scale':0,'approval_percent':50,'secret':true}
                        {'type':'posting','at':0,'earned':{'worker/w1':12},'spent':{'asha':12}}
                        {'type':'result','at':5,'proposal':'p1','outcome':'adopted','yes':2,'no':0,'members':3}
                        {'type':'action','at':5,'proposal':'p1','action':'policy','changes':{'anonymous':'off'},\
                        'before':{'anonymous':'on'},'overrides':[]}\
                        """);
    }

    @Test
    void aPostingSumsUpADay() {
        log.raiseFeatureLevel();
        use(1, 10 * DAY + MINUTE);
        use(2, 10 * DAY + 500 * MINUTE);
        accept(new Command.AdvanceRecord(11 * DAY - 1));
        assertThat(entries()).noneMatch(entry -> entry.contains("posting"));

        assertThat(RecordRules.isDue(log.state(), 11 * DAY)).isTrue();
        accept(new Command.AdvanceRecord(11 * DAY));
        assertThat(entries().getLast()).contains("{\"worker/w1\":24}", "{\"asha\":24}");

        use(3, 30 * DAY + MINUTE);
        assertThat(RecordRules.isDue(log.state(), 31 * DAY - 1)).as("after idle days").isFalse();
        assertThat(RecordRules.isDue(log.state(), 31 * DAY)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(longs = {0, 900})
    void aCoordinatorWithAWrongClockNeitherHastensNorStopsPostings(long wrongDay) {
        log.raiseFeatureLevel();
        use(1, 10 * DAY);
        accept(new Command.AdvanceRecord(11 * DAY));
        int size = entries().size();

        for (int sequence = 2; sequence < 5; sequence++) {
            use(sequence, wrongDay * DAY);
            accept(new Command.AdvanceRecord(11 * DAY + sequence * 100L * MINUTE));
        }
        assertThat(entries()).hasSize(size);

        accept(new Command.AdvanceRecord(12 * DAY));
        assertThat(entries().getLast()).contains("{\"asha\":36}");
    }

    @Test
    void belowLevel25APostingWaitsTwoMinutesPerAccount() {
        accept(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.DONORS, "k1")));
        accept(new Command.RaiseLevel(FeatureLevel.DONORS));
        use(1);
        accept(new Command.AdvanceRecord(10 * MINUTE));
        assertThat(RecordRules.isDue(log.state(), 99 * MINUTE)).isFalse();
        use(2);
        use(3);

        assertThat(RecordRules.isDue(log.state(), 14 * MINUTE - 1)).isFalse();
        assertThat(RecordRules.isDue(log.state(), 14 * MINUTE)).isTrue();
        accept(new Command.AdvanceRecord(14 * MINUTE));
        assertThat(entries())
                .hasSize(3)
                .last()
                .asString()
                .contains("{\"worker/w1\":24}", "{\"asha\":24}");
    }

    private void use(long sequence) {
        use(sequence, sequence);
    }

    private void use(long sequence, long atMillis) {
        Work work = new Work(1, 1);
        accept(
                new Command.PostUsage(
                        new UsageBatch(
                                "c1",
                                1,
                                sequence,
                                atMillis,
                                new TreeMap<>(Map.of("asha", work)),
                                new TreeMap<>(Map.of("w1", work)),
                                Work.NONE,
                                ActivityHistory.EMPTY,
                                new TreeMap<>())));
    }

    private List<String> entries() {
        MerkleLog record = log.state().governance().record();
        return IntStream.range(0, record.size()).mapToObj(record::entry).toList();
    }

    private void accept(Command command) {
        assertThat(log.propose(command)).as(command.toString()).isEmpty();
    }
}
