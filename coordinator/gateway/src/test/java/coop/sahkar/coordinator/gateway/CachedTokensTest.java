package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.AccountUsage;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.CreateKeyRequest;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.SetPolicyRequest;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.UsageRequest;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What an agent's cached prompt tokens count in its limits and its credits. */
class CachedTokensTest {
    private static final int PROMPT_TOKENS = 40_000;

    /** Of the same size in the gateway's estimate. */
    private static final String TASK = "word".repeat(PROMPT_TOKENS);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ManagedChannel channel =
            NettyChannelBuilder.forAddress("127.0.0.1", fixture.gateway.port())
                    .usePlaintext()
                    .build();
    private final StringBuilder laterMessages = new StringBuilder();
    private String key = "";
    private volatile int reusedTokens;
    private volatile boolean finishes = true;

    @BeforeEach
    void anAgentAndAHead() {
        fixture.pool.sessionCacheMillis = 3_600_000;
        fixture.pool.contextLength = 1 << 18;
        fixture.pool.usage.cachedPromptPercent = 2;
        key =
                operator()
                        .createKey(CreateKeyRequest.newBuilder().setAccount("asha").build())
                        .getSecret();
        fixture.head(
                "w1",
                (_, call) -> {
                    call.started(Started.newBuilder().setPromptTokens(PROMPT_TOKENS));
                    call.token(PROMPT_TOKENS - ScriptedHead.PROMPT_TOKENS, "Done");
                    if (finishes) {
                        Finished.Builder end =
                                Finished.newBuilder()
                                        .setReason(FinishReason.FINISH_REASON_STOP)
                                        .setPromptTokens(PROMPT_TOKENS)
                                        .setReusedTokens(reusedTokens)
                                        .setCompletionTokens(1);
                        call.out.onNext(GenerationEvent.newBuilder().setFinished(end).build());
                        call.out.onCompleted();
                    }
                });
    }

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    @Test
    void fiftyMostlyCachedStepsCountAsTwoWholePrompts() {
        setLimit("tokens_per_day", 150_000);
        reusedTokens = PROMPT_TOKENS * 98 / 100;
        for (int i = 0; i < 50; i++) {
            assertThat(step().status()).as("step %d", i).isEqualTo(200);
        }
        awaitTokensToday(50 * (800 + 784 + 1));
        assertThat(fixture.pool.usage.promptTokens()).isBetween(79_200L, 80_500L);
    }

    @ParameterizedTest
    @CsvSource({"0, 40001", "40000, 801", "40001, 801"})
    void aHeadsReportIsBoundedByThePrompt(int reported, long counted) {
        reusedTokens = reported;
        assertThat(step().status()).isEqualTo(200);
        awaitTokensToday(counted);
    }

    @Test
    void aCachedTurnFitsTheRestOfALimitThatANewChatDoesNot() {
        setLimit("tokens_per_minute", 45_000);
        assertThat(step().status()).isEqualTo(200);
        awaitTokensToday(PROMPT_TOKENS + 1);

        assertThat(fixture.caller.send(request("another " + TASK, false)).status()).isEqualTo(429);
        Caller.Reply next = step();
        assertThat(next.status()).isEqualTo(200);
        assertThat(Long.parseLong(next.header("x-ratelimit-remaining-tokens")))
                .isBetween(4_000L, 4_200L);
    }

    @Test
    void aCancelledTurnCountsAsCachedAsItWasExpectedToBe() throws IOException {
        assertThat(step().status()).isEqualTo(200);
        awaitTokensToday(PROMPT_TOKENS + 1);
        finishes = false;

        var response =
                fixture.caller
                        .http()
                        .sendAsync(request(TASK, true), HttpResponse.BodyHandlers.ofInputStream());
        try (InputStream body = Caller.result(response).body()) {
            assertThat(body.read()).isPositive();
            await().until(() -> {
                fixture.jump(1_000);
                return fixture.pool.usage.completionTokens() == 2;
            });
        }
        await().until(() -> {
            fixture.jump(1_000);
            return tokensToday() > PROMPT_TOKENS + 1;
        });

        assertThat(tokensToday() - PROMPT_TOKENS).isBetween(800L, 900L);
        assertThat(fixture.pool.usage.promptTokens() - PROMPT_TOKENS).isBetween(800L, 900L);
    }

    private Caller.Reply step() {
        Caller.Reply reply = fixture.caller.send(request(TASK, false));
        laterMessages.append(
                ",{\"role\":\"assistant\",\"content\":\"Done\"},{\"role\":\"user\",\"content\":\"Go\"}");
        return reply;
    }

    private HttpRequest request(String task, boolean stream) {
        String body =
                """
                {"model":"%s","max_tokens":4,"stream":%s,"messages":[{"role":"user","content":"%s"}%s]}
                """
                        .formatted(ScriptedPool.NAME, stream, task, laterMessages);
        return HttpRequest.newBuilder(
                        fixture.caller.postRequest("/v1/chat/completions", body), (_, _) -> true)
                .header("authorization", "Bearer " + key)
                .build();
    }

    private void awaitTokensToday(long tokens) {
        await().untilAsserted(() -> assertThat(tokensToday()).isEqualTo(tokens));
    }

    private long tokensToday() {
        return operator().usage(UsageRequest.getDefaultInstance()).getAccountsList().stream()
                .mapToLong(AccountUsage::getTokensToday)
                .sum();
    }

    private void setLimit(String name, int value) {
        PolicySetting.Builder setting =
                PolicySetting.newBuilder()
                        .setName("tiers.member." + name)
                        .setValue(Integer.toString(value));
        operator().setPolicy(SetPolicyRequest.newBuilder().addSettings(setting).build());
    }

    private AccountsGrpc.AccountsBlockingStub operator() {
        Metadata headers = new Metadata();
        headers.put(
                Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER),
                "Bearer " + ScriptedPool.HOST_KEY);
        return AccountsGrpc.newBlockingStub(channel)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
    }
}
