package coop.sahkar.deploy.lab.faults;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.coordinator.control.LedgerPages;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.coordinator.usage.SparePay;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerRequest;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Runs the checker on ledgers that the coordinator's own classes produce. */
class UsageCheckerTest {
    private static final Span LAYERS = new Span(0, 6);
    private static final int COMPLETIONS = 100;
    private static final int TOKENS = 60 * COMPLETIONS;
    private static final int PROMPT_TOKENS = 11 * COMPLETIONS;

    private final UsageChecker checker = new UsageChecker(LAYERS.length());

    @Test
    void sparePayIsNotCountedAsTheClientsUsage() {
        LedgerPart ledger = ledger(UsageChecker.ACCOUNT, TOKENS);

        UsageChecker.Comparison comparison = checker.compare(ledger, COMPLETIONS, TOKENS, 0);

        assertThat(ledger.getHead().getEarnedMicros()).isEqualTo(373_200 + 37_320);
        assertThat(comparison.postedMicros()).isEqualTo(373_200);
        assertThat(comparison.generatedMicros()).isEqualTo(373_200);
        assertThat(comparison.failures()).isEmpty();
    }

    @Test
    void oneTokenBeyondThoseInFlightFails() {
        LedgerPart ledger = ledger(UsageChecker.ACCOUNT, TOKENS + 33);

        assertThat(checker.compare(ledger, COMPLETIONS, TOKENS + 1, 1).failures()).isEmpty();
        assertThat(checker.compare(ledger, COMPLETIONS, TOKENS, 1).failures())
                .containsExactly(
                        "the clients were charged 375180 micro-credits, but received 373200, and at most 1920 were in flight");
    }

    @Test
    void usageChargedToAnotherAccountFails() {
        assertThat(failures(ledger(AccountName.COMMONS, TOKENS)))
                .containsExactly(
                        "other accounts were charged 410520 micro-credits, more than the spares' share of the clients' 0");
    }

    @Test
    void aBatchThatChangesFails() {
        checker.recordPostings(ledger(UsageChecker.ACCOUNT, TOKENS - 10));

        assertThat(failures(ledger(UsageChecker.ACCOUNT, TOKENS)))
                .containsExactly(
                        "1 batches were seen with two contents",
                        "the batches add up to 409860 micro-credits, but the ledger's total is 410520");
    }

    private List<String> failures(LedgerPart ledger) {
        return checker.compare(ledger, COMPLETIONS, TOKENS, 0).failures();
    }

    /** Returns the ledger after one batch, during which a spare was idle. */
    private static LedgerPart ledger(String payer, int tokens) {
        UsageBuffer buffer =
                new UsageBuffer("c1", 1, _ -> List.of(new SparePay.ReadyShard("spare", LAYERS)));
        List<RouteStage> route = List.of(new RouteStage("busy", "h:1", LAYERS));
        buffer.record(new UsageEvent(payer, "m", LAYERS.length(), 1, route, PROMPT_TOKENS, tokens));
        PostUsage post = new PostUsage(buffer.nextBatch(0, 1).orElseThrow());
        PoolState state =
                Transition.apply(PoolState.EMPTY, new LoggedCommand(new CommandId(0, 1), post))
                        .state();
        LedgerPart.Builder ledger = LedgerPart.newBuilder();
        new LedgerPages(
                        state,
                        LedgerRequest.newBuilder().setPostings(true).build(),
                        Viewer.OPERATOR,
                        0)
                .forEach(ledger::mergeFrom);
        return ledger.build();
    }
}
