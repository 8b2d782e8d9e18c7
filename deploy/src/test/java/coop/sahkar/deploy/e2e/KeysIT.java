package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.testing.SystemStage;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** API keys from creation to revocation, in a pool that refuses anonymous callers. */
@SystemStage
class KeysIT extends WithPool {
    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(1);
    }

    @BeforeAll
    void requireKeys() {
        pool().run("policy", "set", "anonymous=off", "tiers.trial.tokens_per_day=1");
        pool().time().pause();
    }

    @Test
    void aRequestNeedsAValidKeyOverHttpAndGrpc() throws Exception {
        String key = pool().createKey("asha");
        assertThat(chat("none").statusCode()).isEqualTo(401);
        assertThat(chat("sk-sahkar-" + "0".repeat(48)).statusCode()).isEqualTo(401);
        assertThat(chat(key).statusCode()).isEqualTo(200);

        InferenceRequest request = Questions.tiny(pool().model(), "What is a worker?");
        assertThatThrownBy(() -> pool().client().complete(request))
                .isInstanceOf(InferenceException.Unauthorized.class);
        try (InferenceClient asha = pool().client(key)) {
            assertThat(asha.complete(request).text()).isNotBlank();
        }
        assertThat(pool().run("usage")).contains("asha", "member");
    }

    @Test
    void aRevokedKeyIsRefusedAtOnce() throws Exception {
        String key = pool().createKey("bela");
        assertThat(chat(key).statusCode()).isEqualTo(200);
        String list = pool().run("keys", "list");
        assertThat(list).doesNotContain(key);
        String row = list.lines().filter(line -> line.contains("bela")).findFirst().orElseThrow();
        assertThat(row).contains("active");

        pool().run("keys", "revoke", row.substring(0, row.indexOf(' ')));

        assertThat(chat(key).statusCode()).isEqualTo(401);
    }

    @Test
    void aDailyLimitEndsAtMidnightUtc() throws Exception {
        String key = pool().createKey("chen", "--tier", "trial");
        assertThat(chat(key).statusCode()).isEqualTo(200);
        var now = pool().time().now();
        var midnight = now.truncatedTo(ChronoUnit.DAYS).plus(Duration.ofDays(1));

        pool().skip(Duration.between(now, midnight).minusSeconds(1));
        HttpResponse<String> refused = chat(key);
        assertThat(refused.statusCode()).as(refused.body()).isEqualTo(429);
        assertThat(refused.headers().firstValue("retry-after")).hasValue("1");
        assertThat(refused.headers().firstValue("x-should-retry")).hasValue("false");

        pool().time().advance(Duration.ofSeconds(1));
        assertThat(chat(key).statusCode()).isEqualTo(200);
    }

    private HttpResponse<String> chat(String key) throws Exception {
        return new Http(pool().address()).chat(pool().model(), key);
    }
}
