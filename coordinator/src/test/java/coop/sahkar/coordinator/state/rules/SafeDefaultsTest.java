package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.record.MerkleLog;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What happens to a pool's settings when it reaches {@link FeatureLevel#SAFE_DEFAULTS}. */
class SafeDefaultsTest {
    private final FakeLog log = new FakeLog();

    @Test
    void responsesAreUnlimitedOnlyOnceEveryCoordinatorIsUpgraded() {
        assertThat(Policy.DEFAULT.defaultMaxTokens()).isZero();
        raise(FeatureLevel.DONORS);
        assertThat(log.propose(change("pool.default_answer_tokens=0"))).isPresent();
        assertThat(log.propose(change("pool.default_answer_tokens=0 pool.default_answer_tokens=5")))
                .isPresent();

        raise(FeatureLevel.SAFE_DEFAULTS);

        apply(change("pool.default_answer_tokens=5"));
        apply(change("pool.default_answer_tokens=0"));
        assertThat(log.state().policy().defaultMaxTokens()).isZero();
    }

    /** Every other setting stays: a change would delete data, retain prompts or alter rights. */
    @ParameterizedTest
    @ValueSource(ints = {FeatureLevel.SIGNUP, FeatureLevel.MODEL_DEFAULTS})
    void anOpenPoolChangesOnlyItsUnsafeDefaults(int level) {
        raise(level);
        apply(change("signup.open=on"));
        Map<String, String> expected = log.state().settings().all();
        expected.putAll(Map.of("guests.need_consent", "on", "pool.default_answer_tokens", "0"));

        raise(FeatureLevel.SAFE_DEFAULTS);

        assertThat(log.state().settings().all())
                .isEqualTo(expected)
                .containsEntry("guests.idle_days", "0")
                .containsEntry("guests.tokens_per_day", "0")
                .containsEntry("pool.max_session_positions", "8192")
                .containsEntry("pool.resting_session_millis", "300000")
                .containsEntry("pool.cache_on_disk", "off")
                .containsEntry("ledger.cached_prompt_percent", "100")
                .doesNotContainKey("tiers.guest.tokens_per_day");
    }

    /** The settings are changed first in 0.3.0, and then in 0.4.0; a semicolon ends a command. */
    @ParameterizedTest
    @CsvSource(
            textBlock =
                    """
                    anonymous=off,                   anonymous=on,                                   off, 0
                    signup.open=on,                  guests.idle_days=90,                            on,  0
                    signup.open=on;signup.open=off,  anonymous=off,                                  on,  0
                    signup.open=on,                  guests.need_consent=on;guests.need_consent=off, off, 0
                    anonymous=off,                   guests.idle_days=90 signup.open=on,             off, 0
                    pool.default_answer_tokens=500,  anonymous=off,                                  off, 500
                    pool.default_answer_tokens=500,  pool.default_answer_tokens=2048,                off, 2048
                    """)
    void anOperatorsChoiceStays(String first, String second, String consent, String tokens) {
        raise(FeatureLevel.MODEL_DEFAULTS);
        Stream.of(first.split(";")).forEach(settings -> apply(change(settings)));
        raise(FeatureLevel.DONORS);
        Stream.of(second.split(";")).forEach(settings -> apply(change(settings)));

        raise(FeatureLevel.SAFE_DEFAULTS);

        assertThat(log.state().settings().all())
                .containsEntry("guests.need_consent", consent)
                .containsEntry("pool.default_answer_tokens", tokens);
    }

    @Test
    void aClosedPoolWithGuestsNeedsConsentEvenIfItsRecordIsSealed() {
        raise(FeatureLevel.MODEL_DEFAULTS);
        apply(change("signup.open=on"));
        apply(new Command.PutAccount(new Account("g", "ravi", Role.GUEST, AccessPolicy.MEMBER, 0)));
        apply(change("signup.open=off"));
        apply(new Command.SealRecord(0, log.state().governance().record().size()));

        raise(FeatureLevel.SAFE_DEFAULTS);

        assertThat(log.state().accounts().access().guests().needConsent()).isTrue();
        MerkleLog record = log.state().governance().record();
        assertThat(record.entry(record.size() - 1))
                .isEqualTo(
                        """
                        {"type":"action","at":0,"reason":"safe defaults after an upgrade","action":"policy",\
                        "changes":{"guests.need_consent":"on","pool.default_answer_tokens":"0"},\
                        "before":{"guests.need_consent":"off","pool.default_answer_tokens":"2048"},\
                        "overrides":[]}\
                        """);
    }

    private void raise(int level) {
        apply(new Command.AnnounceCoordinator(new CoordinatorRecord("c1", "c1:1", level, "k1")));
        apply(new Command.RaiseLevel(level));
    }

    private void apply(Command command) {
        assertThat(log.propose(command)).isEmpty();
    }

    private static Command change(String settings) {
        return new Command.ChangePolicy(
                Stream.of(settings.split(" "))
                        .map(setting -> setting.split("=", 2))
                        .map(parts -> new Command.Setting(parts[0], parts[1]))
                        .toList(),
                List.of());
    }
}
