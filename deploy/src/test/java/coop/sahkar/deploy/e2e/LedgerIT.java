package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.testing.SystemStage;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** The tokens of a real completion, from the gateway's meter to the ledger. */
@SystemStage
class LedgerIT extends WithPool {
    private static final String PROMPT = "Members lend their machines,";

    /** The ledger counts a prompt by its length, not by what a worker reports. */
    private static final int PROMPT_TOKENS = 1 + PROMPT.length() / 4;

    private static final long PROMPT_PRICE = 30;
    private static final long COMPLETION_PRICE = 300;

    /** Audits are paid for too, and come at random times. */
    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.run("policy", "set", "pool.audit_interval_millis=0");
        empty.serve(STAGES);
    }

    @Test
    void theCallerPaysForItsTokensAndTheWorkersOfItsRouteEarnThem() {
        pool().run(
                        "policy",
                        "set",
                        "ledger.prompt_price_micros=" + PROMPT_PRICE,
                        "ledger.answer_price_micros=" + COMPLETION_PRICE);
        String key = pool().createKey("asha");
        Completion completion;
        try (InferenceClient asha = pool().client(key)) {
            completion =
                    asha.complete(
                            InferenceRequest.prompt(pool().model(), PROMPT)
                                    .with(
                                            GenerationOptions.builder()
                                                    .temperature(0)
                                                    .maxTokens(12)
                                                    .build()));
        }
        long perLayer =
                PROMPT_TOKENS * PROMPT_PRICE
                        + completion.usage().completionTokens() * COMPLETION_PRICE;
        long cost = perLayer * pool().status().getModels(0).getBlockCount();

        pool().time().advance(Duration.ofSeconds(10));
        await("the usage to be posted")
                .untilAsserted(() ->
                        assertThat(pool().ledger().getHead().getEarnedMicros()).isEqualTo(cost));

        LedgerPart ledger = pool().ledger();
        assertThat(ledger.getHead().getSumMicros()).isZero();
        assertThat(ledger.getAccountsList())
                .filteredOn(account -> account.getBalanceMicros() < 0)
                .singleElement()
                .satisfies(payer -> {
                    assertThat(payer.getName()).endsWith("asha");
                    assertThat(payer.getBalanceMicros()).isEqualTo(-cost);
                });
        assertThat(ledger.getAccountsList())
                .filteredOn(account -> account.getBalanceMicros() > 0)
                .extracting(LedgerAccount::getName)
                .hasSameElementsAs(
                        completion.answering().route().stream()
                                .map(stage -> "worker/" + stage.workerId())
                                .toList());
        assertThat(pool().run("ledger")).contains("asha", "2 % of that if cached");
    }
}
