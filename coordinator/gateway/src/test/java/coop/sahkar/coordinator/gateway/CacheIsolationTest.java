package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.RunRequest;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests the parameters that separate or disable the prefix cache, in every API. */
class CacheIsolationTest {
    private static final String MESSAGES = "'messages':[{'role':'user','content':'TEXT'}]";
    private static final String CHAT = "/v1/chat/completions " + MESSAGES + ",FIELDS";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("Yes"));
    private final String text = UUID.randomUUID().toString().repeat(40);

    static Stream<String> requests() {
        return Stream.of(
                CHAT,
                "/v1/completions 'prompt':'TEXT',FIELDS",
                "/completion 'prompt':'TEXT',FIELDS",
                "/v1/responses 'input':'TEXT',FIELDS",
                "/v1/responses 'input':'TEXT','extra_params':{FIELDS}",
                "/v1/messages " + MESSAGES + ",FIELDS",
                "/v1/messages " + MESSAGES + ",'extra_params':{FIELDS}",
                "/api/chat " + MESSAGES + ",FIELDS",
                "/api/generate 'prompt':'TEXT','options':{FIELDS}");
    }

    @BeforeEach
    void enableTheCache() throws NoSuchAlgorithmException {
        fixture.pool.signer = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        fixture.pool.sessionCacheMillis = 3_600_000;
    }

    @ParameterizedTest
    @MethodSource("requests")
    void onlyRequestsWithTheSameSaltShareACache(String request) {
        List<String> salts =
                List.of(
                        "'cache_salt':null",
                        "'cache_salt':'a'",
                        "'cache_salt':'b'",
                        "'prompt_cache_key':'a'",
                        "'prompt_cache_key':'b'",
                        "'cache_salt':'a','prompt_cache_key':'b'");

        for (String salt : salts) {
            assertThat(reusesCache(run(request, salt))).as(salt).isFalse();
            assertThat(reusesCache(run(request, salt))).as(salt).isTrue();
        }
    }

    @Test
    void anEmptySaltAndAUserSeparateNothing() {
        run(CHAT, "'user':'a'");

        assertThat(reusesCache(run(CHAT, "'cache_salt':'','user':'b'"))).isTrue();
    }

    @Test
    void aChatContinuesItsSessionOnlyWithTheSameSalt() {
        // Too short for a shared prefix, so only its own session can be reused.
        String firstTurn = CHAT.replace("TEXT", "Hi");
        String nextTurn =
                firstTurn.replace(
                        "}]",
                        "},{'role':'assistant','content':'Yes'},{'role':'user','content':'So?'}]");
        run(firstTurn, "'cache_salt':'a'");

        for (String other : List.of("'cache_salt':'b'", "'cache_salt':'a','cache_prompt':false")) {
            assertThat(reusesCache(run(nextTurn, other))).isFalse();
        }
        assertThat(reusesCache(run(nextTurn, "'cache_salt':'a'"))).isTrue();
    }

    @ParameterizedTest
    @MethodSource("requests")
    void withoutCachePromptNothingIsReusedOrCached(String request) {
        assertThat(run(request, "'cache_prompt':true").getRestMillis()).isPositive();

        RunRequest uncached = run(request, "'cache_prompt':false");

        assertThat(reusesCache(uncached)).isFalse();
        assertThat(uncached.getRestMillis()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"cache_salt, 7", "prompt_cache_key, []", "cache_prompt, \"false\""})
    void aValueOfTheWrongTypeIsRejected(String name, String value) {
        Caller.Reply reply = post(CHAT, "'%s':%s".formatted(name, value));

        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").asString()).isEqualTo(name);
    }

    private RunRequest run(String request, String fields) {
        Caller.Reply reply = post(request, fields);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return head.requests.getLast();
    }

    private Caller.Reply post(String request, String fields) {
        String[] parts = request.replace("TEXT", text).replace("FIELDS", fields).split(" ", 2);
        String body = "{'model':'%s',%s}".formatted(ScriptedPool.NAME, parts[1]);
        return fixture.caller.post(parts[0], body.replace('\'', '"'));
    }

    /** Workers look for cached tokens only after the first epoch. */
    private boolean reusesCache(RunRequest run) {
        return Objects.requireNonNull(fixture.pool.verifyTicket(run.getTicket())).epoch() > 1;
    }
}
