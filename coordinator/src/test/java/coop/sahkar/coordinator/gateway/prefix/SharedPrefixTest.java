package coop.sahkar.coordinator.gateway.prefix;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.HmacSecret;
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
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests which requests share a prompt prefix, and the cache scope that their tickets get. */
class SharedPrefixTest {
    private static final HmacSecret KEY = new HmacSecret(new byte[] {1, 2, 3});
    private static final Caller ANNA = caller("anna", true);
    private static final String SHORT = "x".repeat(SharedPrefix.SHORT_BYTES);
    private static final String LONG = "x".repeat(SharedPrefix.LONG_BYTES);

    private final PrefixCacheIndex conversations = new PrefixCacheIndex(4);

    private static Caller caller(String account, boolean keyed) {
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

    private PrefixReuse turn(Caller caller, String system, String question) {
        GenerateRequest request = chat(system, question);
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
        assertThat(cacheScope(ANNA, "short")).isNotEqualTo(cacheScope(ANNA, "short"));
    }

    @Test
    void callersWithoutAKeyShareNothingThoughTheirAddressIsTheSame() {
        Caller office = caller("192.0.2.7", false);
        assertThat(cacheScope(office, LONG)).isNotEqualTo(cacheScope(office, LONG));
        assertThat(SharedPrefix.of(KEY, office, chat(LONG, "Why?")).hashes()).isEmpty();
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
