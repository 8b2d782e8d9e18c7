package coop.sahkar.coordinator.gateway.prefix;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.testing.ManualTime;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is left of the index after a restart, and at another coordinator. */
class PrefixIndexRecoveryTest {
    private static final String QUESTION = "A private question. ".repeat(100);
    private static final int TTL_MILLIS = 7_200_000;
    private static final Ticket ROUTE =
            new Ticket(
                    new SessionId(0, 7),
                    3,
                    "m",
                    6,
                    List.of(new RouteStage("w", "host:1", new Span(0, 6))),
                    "scope",
                    100,
                    Long.MAX_VALUE,
                    1);

    @AutoClose private final ManualTime time = new ManualTime();
    private final PrefixCacheIndex first = new PrefixCacheIndex(8, 1);
    private final PrefixCacheIndex second = new PrefixCacheIndex(8, 2);
    private Path file;
    private PrefixIndexFile journal;

    @BeforeEach
    void finishATurn(@TempDir Path folder) {
        file = folder.resolve("prefix-index");
        journal = new PrefixIndexFile(file, first, time);
        journal.save();
        PrefixReuse turn = reuse(first, "account-a", QUESTION);
        turn.onEvent(
                GenerationEvent.newBuilder().setDelta(Delta.newBuilder().setText("Yes")).build());
        turn.onFinished(ROUTE, time.monotonicMillis());
        journal.save();
    }

    @Test
    void aRestartContinuesTheSessionForItsAccountAlone() throws IOException {
        restart();

        assertThat(nextTurn("account-b").prefer()).isEmpty();
        assertThat(nextTurn("account-b").cacheScope()).isNotEqualTo(ROUTE.account());
        RouteQuery next = nextTurn("account-a");
        assertThat(next.session()).isEqualTo(ROUTE.session());
        assertThat(next.epoch()).as("a later turn may not have been saved").isGreaterThan(100);
        assertThat(Files.readString(file, StandardCharsets.ISO_8859_1))
                .doesNotContain("private", "account-a");
    }

    @Test
    void anotherCoordinatorCopiesTheSessionAndAdoptsTheOlderKey() {
        assertThat(first.apply(second.changesSince(0, 1, time).update(), false, time)).isFalse();
        for (long sent = 0; sent < first.version(); ) {
            PrefixCacheIndex.Changes changes = first.changesSince(sent, 1, time);
            assertThat(changes.update().getEntriesCount()).isLessThanOrEqualTo(1);
            assertThat(second.apply(changes.update(), false, time)).isTrue();
            sent = changes.version();
        }

        RouteQuery next = nextTurn("account-a");
        assertThat(next.session())
                .as("the first coordinator may continue it at the same time")
                .isNull();
        assertThat(next.cacheScope()).isEqualTo(ROUTE.account());
        assertThat(next.prefer()).extracting(PreferredStage::workerId).containsExactly("w");
    }

    @Test
    void aFaultyWorkersCachesStayDiscarded() {
        first.discardCachesOf("w");
        journal.save();
        restart();

        assertThat(nextTurn("account-a").prefer()).isEmpty();
        assertThat(second.usableScope(ROUTE.account())).isNotEqualTo(ROUTE.account());
    }

    @Test
    void aDamagedEndLosesNothingBeforeIt() throws IOException {
        Files.write(file, new byte[] {100, 34, 90}, StandardOpenOption.APPEND);
        restart();

        assertThat(nextTurn("account-a").session()).isEqualTo(ROUTE.session());
    }

    @Test
    void expiredHashesLeaveTheDisk() throws IOException {
        time.advance(Duration.ofMillis(TTL_MILLIS));
        journal.save();

        assertThat(Files.size(file)).as("only the key").isLessThan(50);
    }

    private void restart() {
        new PrefixIndexFile(file, second, time).save();
    }

    private RouteQuery nextTurn(String account) {
        return reuse(second, account, QUESTION, "Yes", "Why?")
                .applyTo(RouteQuery.newSession("m", 100));
    }

    private PrefixReuse reuse(PrefixCacheIndex index, String account, String... messages) {
        GenerateRequest request = PrefixReuseTest.chat(messages);
        return PrefixReuse.of(
                index,
                account,
                PrefixHasher.of(index.key(), account, request),
                SharedPrefix.of(index.key(), SharedPrefixTest.caller(account, true), request),
                TTL_MILLIS,
                time.monotonicMillis());
    }
}
