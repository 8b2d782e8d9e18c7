package coop.sahkar.coordinator.gateway.prefix;

import static java.util.Objects.requireNonNullElseGet;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.CacheOptions;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which requests share a prompt prefix, and the cache scope that their tickets get. */
class SharedPrefixTest {
    private static final HmacSecret KEY = new HmacSecret(new byte[] {1, 2, 3});
    private static final Caller ANNA = caller("anna", true);
    private static final String SHORT = "x".repeat(SharedPrefix.SHORT_BYTES);
    private static final String LONG = "x".repeat(SharedPrefix.LONG_BYTES);
    private static final String DOCUMENT = "x".repeat(40_000);

    private final PrefixCacheIndex conversations = new PrefixCacheIndex(4, 0);
    private int sessions;

    static Caller caller(String account, boolean keyed) {
        return new Caller(
                account, account, keyed, Role.SERVICE, Tier.unlimited(AccessPolicy.MEMBER));
    }

    private static GenerateRequest chat(String system, String question) {
        Chat.Builder chat = Chat.newBuilder();
        chat.addMessagesBuilder().setRole("system").setContent(system);
        chat.addMessages(ChatMessage.newBuilder().setRole("user").setContent(question));
        return GenerateRequest.newBuilder().setModel("m").setChat(chat).build();
    }

    private static String cacheScope(Caller caller, String system) {
        return SharedPrefix.of(KEY, caller, chat(system, "Why?")).cacheScope();
    }

    private static GenerateRequest turns(String... messages) {
        Chat.Builder chat = Chat.newBuilder();
        for (int i = 0; i < messages.length; i++) {
            chat.addMessagesBuilder()
                    .setRole(i % 2 == 0 ? "user" : "assistant")
                    .setContent(messages[i]);
        }
        return GenerateRequest.newBuilder().setModel("m").setChat(chat).build();
    }

    /** Runs a request to its end on a worker, with one token per byte, and returns its ticket. */
    private Ticket complete(Caller caller, GenerateRequest request, String worker, String output) {
        PrefixReuse reuse = turn(caller, request);
        RouteQuery query = reuse.applyTo(RouteQuery.newSession("m", 100));
        Ticket ticket =
                new Ticket(
                        requireNonNullElseGet(query.session(), () -> new SessionId(1, ++sessions)),
                        query.epoch() + 1,
                        "m@0",
                        6,
                        List.of(new RouteStage(worker, "host:1", new Span(0, 6))),
                        query.cacheScope(),
                        100,
                        9,
                        1);
        int tokens = SharedPrefix.of(KEY, caller, request).bytes();
        GenerationEvent.Builder event = GenerationEvent.newBuilder();
        reuse.onEvent(event.setStarted(Started.newBuilder().setPromptTokens(tokens)).build());
        reuse.onEvent(event.setDelta(Delta.newBuilder().setText(output)).build());
        reuse.onFinished(ticket, 0);
        return ticket;
    }

    private RouteQuery query(Caller caller, GenerateRequest request) {
        return turn(caller, request).applyTo(RouteQuery.newSession("m", 100));
    }

    private PrefixReuse turn(Caller caller, String system, String question) {
        return turn(caller, chat(system, question));
    }

    private PrefixReuse turn(Caller caller, GenerateRequest request) {
        return PrefixReuse.of(
                conversations,
                caller.account(),
                PrefixHasher.of(KEY, caller.account(), request),
                SharedPrefix.of(KEY, caller, request),
                1000,
                0);
    }

    private static Ticket ticket(RouteQuery query) {
        RouteStage stage = new RouteStage("w", "host:1", new Span(0, 6));
        return new Ticket(
                new SessionId(0, 7), 1, "m@0", 6, List.of(stage), query.cacheScope(), 100, 9, 1);
    }

    private RouteQuery secondQuery(String system) {
        RouteQuery fresh = RouteQuery.newSession("m", 100);
        PrefixReuse first = turn(ANNA, system, "What?");
        RouteQuery query = first.applyTo(fresh);
        assertThat(query.epoch()).isZero();
        first.onRoute(ticket(query), 0);
        return turn(ANNA, system, "And why?").applyTo(fresh);
    }

    @Test
    void aCacheScopeIsSharedOnlyByOneAccountWithTheSamePrefix() {
        assertThat(cacheScope(ANNA, SHORT + "one"))
                .isEqualTo(cacheScope(ANNA, SHORT + "two"))
                .hasSize(32);
        assertThat(cacheScope(ANNA, SHORT)).isNotEqualTo(cacheScope(ANNA, "y" + SHORT));
        assertThat(cacheScope(ANNA, SHORT)).isNotEqualTo(cacheScope(caller("berta", true), SHORT));
        assertThat(cacheScope(ANNA, SHORT))
                .isNotEqualTo(cacheScope(ANNA.withCache(new CacheOptions("salt", true)), SHORT));
        assertThat(cacheScope(ANNA, "short")).isNotEqualTo(cacheScope(ANNA, "short"));
    }

    @Test
    void callersWithoutAKeyShareNothingThoughTheirAddressIsTheSame() {
        Caller office = caller("192.0.2.7", false);
        assertThat(cacheScope(office, LONG)).isNotEqualTo(cacheScope(office, LONG));
        Ticket first = complete(office, chat(LONG, "Why?"), "w", "So.");
        RouteQuery again = query(office, chat(LONG, "Why?"));
        assertThat(again.cacheScope()).isNotEqualTo(first.account());
        assertThat(again.prefer()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aRegeneratedOrEditedTurnSharesAChatThatBeganWithHi(boolean keyed) {
        Caller caller = keyed ? ANNA : caller("127.0.0.1", false).asLocal();
        complete(caller, turns("Hi"), "w", "Hello");
        Ticket main = complete(caller, turns("Hi", "Hello", DOCUMENT + "Why?"), "w", "So.");
        complete(caller, turns("Hi", "Hello", LONG + "Another chat"), "elsewhere", "Yes.");

        for (String question : List.of("Why?", "How?")) {
            GenerateRequest request = turns("Hi", "Hello", DOCUMENT + question);
            RouteQuery query = query(caller, request);
            assertThat(query.session()).isNull();
            assertThat(query.epoch()).isOne();
            assertThat(query.cacheScope()).isEqualTo(main.account());
            assertThat(query.prefer().getFirst().workerId()).isEqualTo("w");
            assertThat(query.prefer().getFirst().cachedTokens()).isBetween(35_000, 40_000);
            assertThat(query(caller("berta", true), request).cacheScope())
                    .isNotEqualTo(main.account());
        }
    }

    @Test
    void aSideRequestWithOtherToolsOrVariablesLeavesTheSessionToTheChat() {
        Ticket main = complete(ANNA, turns(DOCUMENT), "w", "Read.");
        GenerateRequest.Builder withTool = turns(DOCUMENT, "Read.", "Title?").toBuilder();
        withTool.getChatBuilder().addToolsBuilder().setName("title");
        GenerateRequest.Builder withVariable = turns(DOCUMENT, "Read.", "Summary?").toBuilder();
        withVariable.getChatBuilder().putTemplateValues("reasoning_effort", "\"low\"");

        for (GenerateRequest.Builder request : List.of(withTool, withVariable)) {
            Ticket side = complete(ANNA, request.build(), "w", "Text");
            assertThat(side.session()).isNotEqualTo(main.session());
            assertThat(side.account()).isEqualTo(main.account());
        }
        assertThat(query(ANNA, turns(DOCUMENT, "Read.", "More")).session())
                .isEqualTo(main.session());
    }

    @Test
    void aChatSharesTheSessionThatASideRequestHasContinued() {
        complete(ANNA, turns("Hi"), "w", DOCUMENT);
        Ticket side = complete(ANNA, turns("Hi", DOCUMENT, "Title?"), "w", "Text");

        RouteQuery next = query(ANNA, turns("Hi", DOCUMENT, "More"));

        assertThat(next.cacheScope()).isEqualTo(side.account());
        assertThat(next.prefer()).extracting(PreferredStage::workerId).containsExactly("w");
    }

    @Test
    void manyShortRequestsDoNotEvictAnAgent() {
        Ticket agent = complete(ANNA, turns(DOCUMENT), "w", "Read.");
        for (int i = 0; i < 10; i++) {
            complete(ANNA, turns(i + SHORT), "w", "Yes.");
        }

        assertThat(query(ANNA, turns(DOCUMENT)).prefer()).isNotEmpty();
        assertThat(query(ANNA, turns(DOCUMENT, "Read.", "More")).session())
                .isEqualTo(agent.session());
    }

    @Test
    void theExpectedCachedShareIsKnownWithoutClaimingTheSession() {
        complete(ANNA, turns(DOCUMENT), "w", "Read.");
        GenerateRequest next = turns(DOCUMENT, "Read.", DOCUMENT);
        PrefixHasher hasher = PrefixHasher.of(KEY, ANNA.account(), next);

        double share =
                PrefixReuse.cachedShare(conversations, hasher, SharedPrefix.of(KEY, ANNA, next), 0);

        assertThat(share).isBetween(0.49, 0.51).isEqualTo(turn(ANNA, next).cachedShare());
        assertThat(turn(ANNA, turns(DOCUMENT)).cachedShare()).isBetween(0.88, 1.0);
        assertThat(turn(ANNA, turns("y" + DOCUMENT)).cachedShare()).isZero();
    }

    @Test
    void aGatewaySharesPrefixesOfKeylessCallersOnLoopback() {
        try (GatewayFixture fixture = new GatewayFixture()) {
            fixture.head("w", ScriptedHead.replying("So."));
            fixture.pool.sessionCacheMillis = 60_000;
            String body =
                    "{\"model\":\"%s\",\"messages\":[{\"role\":\"user\",\"content\":\"%s\"}]}"
                            .formatted(ScriptedPool.NAME, SHORT);
            fixture.caller.chat(body);
            fixture.caller.chat(body);

            assertThat(fixture.pool.selections)
                    .extracting(ScriptedPool.Selection::epoch)
                    .startsWith(0)
                    .endsWith(1);
        }
    }

    @Test
    void aNewChatPrefersWorkersThatCacheItsPrefix() {
        RouteQuery next = secondQuery(LONG);
        assertThat(next.session()).isNull();
        assertThat(next.epoch()).isEqualTo(1);
        assertThat(next.prefer()).extracting(PreferredStage::workerId).containsExactly("w");
        RouteQuery other =
                turn(caller("berta", true), LONG, "Why?").applyTo(RouteQuery.newSession("m", 100));
        assertThat(other.epoch()).isZero();
    }

    @Test
    void aShortPrefixIsSharedButDoesNotAffectRouting() {
        RouteQuery next = secondQuery(SHORT);
        assertThat(next.epoch()).isEqualTo(1);
        assertThat(next.prefer()).isEmpty();
    }
}
