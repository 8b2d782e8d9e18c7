package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Tier;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.net.InetAddress;
import java.net.http.HttpRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Several API keys (ten in campaign mode) each send many times their rate limit through the
 * gateway, in virtual time. The admitted requests are within 2 % of the limit, all others get 429,
 * and a retry after {@code Retry-After} succeeds.
 */
@StricterInCampaign
@SystemStage
class RateLimitAccuracyTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int KEYS = CAMPAIGN ? 10 : 3;
    private static final int OVERLOAD_FACTOR = CAMPAIGN ? 10 : 4;
    private static final int MINUTES = 2;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    /** With 25 requests a minute; or with 234 tokens, of which each request uses 9. */
    @ParameterizedTest
    @CsvSource({"25, 0", "0, 234"})
    void admittedRequestsMatchTheLimit(int requests, int tokens) {
        fixture.head("w1", ScriptedHead.replying("Hello", " there"));
        Tier tier = new Tier(AccessPolicy.MEMBER, requests, tokens, 0, 0, 0);
        fixture.pool.log.propose(
                new SetAccess(new AccessPolicy(false, new TreeMap<>(Map.of(tier.name(), tier)))));
        List<String> keys = keys();
        int perMinute = requests > 0 ? requests : tokens / (ScriptedHead.PROMPT_TOKENS + 2);
        long begin = fixture.time.unixMillis();
        int[] admitted = new int[KEYS];
        int attempts = MINUTES * perMinute * OVERLOAD_FACTOR;
        for (int i = 0; i < attempts; i++) {
            fixture.jump(
                    begin + i * 60_000L / perMinute / OVERLOAD_FACTOR - fixture.time.unixMillis());
            for (int key = 0; key < KEYS; key++) {
                if ((i + key) % 5 == 0) { // bursts of five, staggered by key
                    admitted[key] += burst(keys.get(key));
                }
            }
        }
        for (int key = 0; key < KEYS; key++) {
            assertThat(admitted[key])
                    .isBetween(MINUTES * perMinute * 98 / 100, MINUTES * perMinute * 102 / 100);
        }
        assertRetryAfterIsAccurate(keys.getFirst());
    }

    private int burst(String key) {
        int admitted = 0;
        for (int i = 0; i < 5; i++) {
            int status = chat(key).status();
            assertThat(status).isIn(200, 429);
            admitted += status == 200 ? 1 : 0;
        }
        return admitted;
    }

    private void assertRetryAfterIsAccurate(String key) {
        Caller.Reply reply = chat(key);
        while (reply.status() == 200) {
            reply = chat(key);
        }
        int seconds = Integer.parseInt(reply.header("retry-after"));
        assertThat(seconds).isBetween(1, 61);
        fixture.jump(seconds * 1_000L);
        assertThat(chat(key).status()).isEqualTo(200);
    }

    private Caller.Reply chat(String key) {
        return fixture.caller.send(
                HttpRequest.newBuilder(
                                fixture.caller.postRequest(
                                        "/v1/chat/completions",
                                        GatewayFixture.chat(",\"max_tokens\":2")),
                                (_, _) -> true)
                        .header("authorization", "Bearer " + key)
                        .build());
    }

    private List<String> keys() {
        AccountService accountService = fixture.pool.accessControl().accounts();
        ApiKeyAuthenticator.Result host =
                fixture.pool
                        .accessControl()
                        .authenticator()
                        .authenticate(
                                "Bearer " + ScriptedPool.HOST_KEY,
                                null,
                                InetAddress.getLoopbackAddress());
        List<String> keys = new ArrayList<>();
        for (int i = 0; i < KEYS; i++) {
            keys.add(
                    accountService
                            .createKey(
                                    ((ApiKeyAuthenticator.Result.Accepted) host).caller(),
                                    "member-" + i,
                                    "",
                                    "",
                                    "",
                                    Optional.empty())
                            .secret());
        }
        return keys;
    }
}
