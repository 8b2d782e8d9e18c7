package coop.sahkar.deploy.lab.history;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.lab.history.Linearizability.Verdict;
import coop.sahkar.deploy.lab.history.RegisterAction.Read;
import coop.sahkar.deploy.lab.history.RegisterAction.Swap;
import coop.sahkar.deploy.lab.history.RegisterAction.Write;
import coop.sahkar.testing.StricterInCampaign;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

@StricterInCampaign
class LinearizabilityTest {
    private static final long MAX_STEPS = 10_000_000;
    private static final long NEVER = Operation.NEVER;

    private static Operation op(RegisterAction action, long called, long returned) {
        return new Operation("c", action, called, returned);
    }

    private static Verdict check(Operation... operations) {
        return Linearizability.check("0", List.of(operations), MAX_STEPS);
    }

    @Test
    void anEmptyHistoryAndAReadOfTheInitialValueAreLinearizable() {
        assertThat(check()).isEqualTo(Verdict.YES);
        assertThat(check(op(new Read("0"), 1, 2))).isEqualTo(Verdict.YES);
        assertThat(check(op(new Read("1"), 1, 2))).isEqualTo(Verdict.NO);
    }

    @Test
    void aReadAfterAnAcknowledgedWriteMustSeeIt() {
        Operation write = op(new Write("1"), 1, 2);
        assertThat(check(write, op(new Read("1"), 3, 4))).isEqualTo(Verdict.YES);
        assertThat(check(write, op(new Read("0"), 3, 4))).isEqualTo(Verdict.NO);
        assertThat(check(write, op(new Read("0"), 2, 4)))
                .as("concurrent with the write")
                .isEqualTo(Verdict.YES);
    }

    @Test
    void readsConcurrentWithAWriteMaySeeEitherValueButNotGoBack() {
        Operation write = op(new Write("1"), 1, 10);
        Operation early = op(new Read("1"), 2, 3);
        assertThat(check(write, early, op(new Read("1"), 4, 5))).isEqualTo(Verdict.YES);
        assertThat(check(write, early, op(new Read("0"), 4, 5))).isEqualTo(Verdict.NO);
        assertThat(check(write, early, op(new Read("0"), 3, 5))).isEqualTo(Verdict.YES);
    }

    @Test
    void oneOfTwoConflictingSwapsWins() {
        Operation first = op(new Swap("0", "1"), 1, 10);
        assertThat(check(first, op(new Swap("0", "2"), 1, 10))).isEqualTo(Verdict.NO);
        assertThat(check(first, op(new Swap("1", "2"), 1, 10))).isEqualTo(Verdict.YES);
        assertThat(check(first, op(new Swap("1", "0"), 1, 10), op(new Swap("0", "2"), 1, 10)))
                .isEqualTo(Verdict.YES);
    }

    @Test
    void anUnacknowledgedOperationTakesEffectAtMostOnce() {
        Operation lost = op(new Write("1"), 1, NEVER);
        Operation other = op(new Write("2"), 2, 3);
        Operation seesOther = op(new Read("2"), 4, 5);
        Operation seesLost = op(new Read("1"), 6, 7);
        assertThat(check(lost, other, seesOther)).as("never").isEqualTo(Verdict.YES);
        assertThat(check(lost, other, seesOther, seesLost)).as("late").isEqualTo(Verdict.YES);
        Operation again = op(new Read("2"), 8, 9);
        assertThat(check(lost, other, seesOther, seesLost, again))
                .as("twice")
                .isEqualTo(Verdict.NO);
        assertThat(check(op(new Write("1"), 8, NEVER), op(new Read("1"), 1, 2)))
                .as("before it was called")
                .isEqualTo(Verdict.NO);
        assertThat(check(op(new Swap("0", "1"), 1, NEVER), other, seesOther, seesLost))
                .as("a swap requires its expected value")
                .isEqualTo(Verdict.NO);
        assertThat(
                        check(
                                op(new Swap("2", "3"), 1, NEVER),
                                op(new Write("2"), 1, NEVER),
                                op(new Read("3"), 6, 7)))
                .as("two in a row")
                .isEqualTo(Verdict.YES);
    }

    @Test
    void isUndecidedWhenTheStepLimitIsReached() {
        assertThat(
                        Linearizability.check(
                                "0", List.of(op(new Write("1"), 1, 2), op(new Read("0"), 3, 4)), 1))
                .isEqualTo(Verdict.UNDECIDED);
    }

    /**
     * Generates a history of concurrent clients of a correct register: each operation takes effect
     * between its call and its response.
     */
    private static List<Operation> randomHistory(long seed, int clients, int operationsPerClient) {
        Random random = new Random(seed);
        record LinearizationPoint(long at, int client, long called, long returned) {}
        List<LinearizationPoint> points = new ArrayList<>();
        for (int client = 0; client < clients; client++) {
            long now = random.nextInt(50);
            for (int i = 0; i < operationsPerClient; i++) {
                long at = now + random.nextInt(40);
                long returned = at + random.nextInt(40);
                points.add(new LinearizationPoint(at, client, now, returned));
                now = returned + 1 + random.nextInt(20);
            }
        }
        Collections.shuffle(points, random);
        points.sort((a, b) -> Long.compare(a.at(), b.at()));
        List<Operation> operations = new ArrayList<>();
        String value = "0";
        int written = 0;
        for (LinearizationPoint point : points) {
            boolean acknowledged = random.nextInt(20) != 0;
            RegisterAction action = new Read(value);
            int kind = random.nextInt(3);
            if (kind > 0) {
                String next = Integer.toString(++written);
                action = kind == 1 ? new Write(next) : new Swap(value, next);
                boolean happens = acknowledged || random.nextBoolean();
                value = happens ? next : value;
            }
            if (acknowledged || kind > 0) {
                long returned = acknowledged ? point.returned() : NEVER;
                operations.add(
                        new Operation("c" + point.client(), action, point.called(), returned));
            }
        }
        return operations;
    }

    static LongStream seeds() {
        return LongStream.rangeClosed(1, Boolean.getBoolean("sahkar.campaign") ? 40 : 3);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void acceptsALongCorrectHistoryAndFindsOneStaleRead(long seed) {
        List<Operation> history = randomHistory(seed, 9, 400);
        assertThat(Linearizability.check("0", history, MAX_STEPS)).isEqualTo(Verdict.YES);

        List<Operation> stale = withAStaleRead(history);
        assertThat(Linearizability.check("0", stale, MAX_STEPS)).isEqualTo(Verdict.NO);

        List<Operation> core = HistoryShrinker.shrink("0", stale, MAX_STEPS);
        assertThat(core).hasSizeLessThanOrEqualTo(12);
        assertThat(core).anyMatch(one -> one.client().equals("stale"));
        assertThat(Linearizability.check("0", core, MAX_STEPS)).isEqualTo(Verdict.NO);
        assertThat(HistoryShrinker.format(core)).contains("stale reads ");
    }

    /** Adds a read of a value that an acknowledged swap had replaced before the read was called. */
    private static List<Operation> withAStaleRead(List<Operation> history) {
        List<Operation> acknowledged =
                history.stream()
                        .filter(Operation::acknowledged)
                        .filter(one -> one.action() instanceof Swap)
                        .toList();
        Operation swap = acknowledged.get(acknowledged.size() / 2);
        String before = ((Swap) swap.action()).expected();
        List<Operation> stale = new ArrayList<>(history);
        stale.add(
                new Operation(
                        "stale",
                        new Read(before),
                        swap.returnedNanos() + 1,
                        swap.returnedNanos() + 2));
        return stale;
    }
}
