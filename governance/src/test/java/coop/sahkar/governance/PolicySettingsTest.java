package coop.sahkar.governance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.vote.VotingRules;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Setting a policy value by name changes that value and nothing else. */
class PolicySettingsTest {
    private static final PolicySettings NEW_POOL =
            new PolicySettings(Policy.DEFAULT, AccessPolicy.DEFAULT, VotingRules.DEFAULT);

    /** Differs enough from the defaults that an accidental reset is visible. */
    private static final PolicySettings CUSTOMIZED =
            NEW_POOL.with("pool.max_wait_millis", "1234")
                    .with("ledger.prompt_price_micros", "3")
                    .with("ledger.cached_prompt_percent", "25")
                    .with("pool.cache_on_disk", "off")
                    .with("ledger.answer_price_micros", "30")
                    .with("ledger.usage_interval_millis", "5000")
                    .with("ledger.half_life_millis", "86400000")
                    .with("ledger.floor_weight", "4")
                    .with("ledger.most_weight", "64")
                    .with("ledger.steady_micros", "5000000000")
                    .with("tiers.gold.tokens_per_day", "77")
                    .with("anonymous", "off");

    /** These names are in the replicated log, so each must keep setting the same component. */
    @ParameterizedTest
    @CsvSource({
        "pool.max_session_positions, maxSessionPositions",
        "pool.max_concurrent_generations, maxConcurrentGenerations",
        "pool.default_answer_tokens, defaultMaxTokens",
        "pool.ticket_lifetime_millis, ticketLifetimeMillis",
        "pool.lease_millis, leaseMillis",
        "pool.report_interval_millis, reportIntervalMillis",
        "pool.detach_grace_millis, detachGraceMillis",
        "pool.kv_positions, kvPositions",
        "pool.min_kv_positions, minKvPositions",
        "pool.relay_bytes_per_second, relayBytesPerSecond",
        "pool.max_waiting_generations, maxWaitingGenerations",
        "pool.max_wait_millis, maxWaitMillis",
        "pool.resting_session_millis, prefixCacheMillis",
        "pool.withdrawal_notice_seconds, withdrawalNoticeSeconds",
        "pool.audit_interval_millis, auditIntervalMillis",
        "votes.open_minutes, openMinutes",
        "votes.quorum_percent, quorumPercent",
        "votes.approval_percent, approvalPercent"
    })
    void aSettingChangesOnlyItsOwnComponent(String name, String component) throws Exception {
        int value = Integer.parseInt(Objects.requireNonNull(NEW_POOL.all().get(name))) + 1;
        PolicySettings changed = NEW_POOL.with(name, Integer.toString(value));
        Record before = name.startsWith("pool.") ? NEW_POOL.policy() : NEW_POOL.votes();
        Record after = name.startsWith("pool.") ? changed.policy() : changed.votes();
        assertThat(after.getClass().getMethod(component).invoke(after)).isEqualTo(value);
        assertThat(after).usingRecursiveComparison().ignoringFields(component).isEqualTo(before);
    }

    @Test
    void theLedgerPolicyIsSetByName() {
        assertThat(CUSTOMIZED.policy().ledger())
                .isEqualTo(new LedgerPolicy(3, 25, 30, 5000, 86_400_000, 4, 64, 5_000_000_000L));
    }

    @Test
    void aPoolSettingLeavesTheLedgerPolicyUnchanged() {
        Policy after = CUSTOMIZED.with("pool.kv_positions", "4096").policy();
        assertThat(after).isEqualTo(CUSTOMIZED.policy().withKvPositions(4096));
        assertThat(after.ledger()).isEqualTo(CUSTOMIZED.policy().ledger());
    }

    @Test
    void everyListedSettingCanBeSetAndChangesNothingElse() {
        for (Map.Entry<String, String> setting : CUSTOMIZED.all().entrySet()) {
            assertThat(CUSTOMIZED.with(setting.getKey(), setting.getValue()))
                    .as(setting.getKey())
                    .isEqualTo(CUSTOMIZED);
        }
        PolicySettings copy = NEW_POOL;
        for (Map.Entry<String, String> setting : CUSTOMIZED.all().entrySet()) {
            copy = copy.with(setting.getKey(), setting.getValue());
        }
        assertThat(copy).isEqualTo(CUSTOMIZED);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    anonymous                       | OFF         | off
                    anonymous                       | No          | off
                    votes.members_decide            | true        | on
                    pool.max_wait_millis            | 20 s        | 20000
                    pool.withdrawal_notice_seconds  | 3 Days      | 259200
                    votes.open_minutes              | 2h          | 120
                    votes.open_minutes              | 90s         | 90s
                    pool.relay_bytes_per_second     | 8 MB/s      | 8388608
                    pool.kv_positions               | 8_192       | 8192
                    tiers.gold.tokens_per_day       | 2,000,000   | 2000000
                    tiers.gold.tokens_per_day       | 20,00,000   | 2000000
                    tiers.gold.tokens_per_day       | 2.5         | 2.5
                    tiers.gold.tokens_per_day       | 20s         | 20s
                    tiers.gold                      | None        | none
                    pool.max_wait_millis            | soon        | soon
                    """)
    void humanReadableValuesAreNormalized(String name, String input, String normalized) {
        assertThat(PolicySettings.normalize(name, input)).isEqualTo(normalized);
    }

    @Test
    void listedValuesAreAlreadyNormalized() {
        CUSTOMIZED
                .all()
                .forEach((name, value) ->
                        assertThat(PolicySettings.normalize(name, value)).isEqualTo(value));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    ledger.answer_price_micros   | dear          | is a whole number, not
                    ledger.answer_price_micros   | -1            | ledger.answer_price_micros lies
                    ledger.answer_price_micros   | 99999999999   | answer_price_micros is
                    ledger.usage_interval_millis | 99            | must lie between 100 and
                    ledger.floor_weight          | 0             | floor_weight is 0 but must lie
                    ledger.floor_weight          | 65            | most_weight is 64 but must lie
                    ledger.half_life_millis      | 1             | must lie between 60000 and
                    ledger.interest              | 1             | there is no setting
                    pool.lease_millis            | 1             | lease_millis is 1 but must lie
                    """)
    void invalidSettingsAreRejectedWithAMessage(String name, String value, String message) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> CUSTOMIZED.with(name, value))
                .withMessageContaining(message);
    }
}
