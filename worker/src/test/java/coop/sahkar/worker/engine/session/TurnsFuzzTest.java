package coop.sahkar.worker.engine.session;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.boundarylog.PrivateFile;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.SpareRouting;
import coop.sahkar.worker.engine.StageCore;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Simulates multi-turn chats in rings with small KV caches. Chats share prefixes, messages are
 * edited, and stages are swapped, restarted and killed at random. Each turn's tokens must match the
 * unsharded model, and no resources may leak.
 */
class TurnsFuzzTest {
    private static final int SEEDS = 100;
    private static final int MAX_TOKENS = 20;
    private static final int TURNS = 12;
    private static final int END_OF_MESSAGE = 0;
    private static final int CACHE_TTL_MILLIS = 300_000;
    private static final long AMPLE_DISK = 1L << 30;
    private static final long TOO_LARGE_TO_OFFLOAD = PrefixCache.MIN_BYTES + 1;

    /** The state of a chat across its turns. */
    private static final class Chat {
        final long session;
        int[] tokens = new int[0];
        String account = "one";
        int epoch;
        int cachedSessions;

        Chat(long session) {
            this.session = session;
        }
    }

    @Test
    @SystemStage
    void eachTurnsTokensAreThoseOfTheWholeModel() {
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                runScenario(seed);
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
        }
    }

    @SeededTest(fixed = 20, campaign = 4_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    @Test
    void theNextTurnComputesOnlyWhatIsNew() {
        RingSimulation ring = ring(1, 100_000).with(Routes.even(3), 1000, 4);
        Chat chat = new Chat(6); // this seed's output does not repeat, so no draft tokens are used
        runTurn(ring, chat, Routes.even(3), Routes.prompt(400, 5));
        assertThat(ring.worker("w1").stats().cachedSessions()).isEqualTo(1);
        assertThat(ring.worker("w1").stats().sessions()).isZero();
        assertThat(ring.worker("w1").stats().kvReserved()).isZero();
        List<Integer> before = computed(ring);
        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, chat, Routes.even(3), next);
        int rows = 1 + 7 + sink.tokens.size() - 1;
        assertThat(computed(ring)).isEqualTo(before.stream().map(n -> n + rows).toList());
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
        assertThat(ring.worker("w1").stats().rowsReused()).isEqualTo(next.length - 8);
    }

    @Test
    void aStageThatLostItsCacheIsRefilled() {
        RingSimulation ring = ring(2, 100_000).with(Routes.even(3), 1000, 4);
        Chat chat = new Chat(5);
        runTurn(ring, chat, Routes.even(3), Routes.prompt(100, 5));
        int head = ring.worker("w0").stage.computedRows();
        ring.worker("w1").restart();
        runTurn(ring, chat, Routes.even(3), concat(chat.tokens, Routes.prompt(7, 6)));
        assertThat(ring.worker("w1").stage.computedRows()).isGreaterThan(107);
        assertThat(ring.worker("w0").stage.computedRows() - head).isLessThan(60);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void aWorkerThatDiedBetweenTwoTurnsIsReplacedAndOnlyItsSuccessorComputes(String dead) {
        List<RouteStage> route = Routes.even(3);
        RingSimulation ring =
                ring(2, 100_000).with(route, 1000, 4).with(SpareRouting.spares(route, 1), 1000, 4);
        ring.routing = new SpareRouting(ring, new Random(4));
        Chat chat = new Chat(5);
        runTurn(ring, chat, route, Routes.prompt(100, 5));
        Map<String, Integer> before = computedBy(ring);
        ring.kill(dead);
        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        // The loss is not detected yet, so the route still includes the dead worker.
        RecordingSink sink = runTurn(ring, chat, route, next);
        int fed = 1 + 7 + sink.tokens.size() - 1;
        int all = next.length + sink.tokens.size() - 1;
        for (RouteStage stage : sink.routes.getLast().stages()) {
            String id = stage.workerId();
            int rows = ring.worker(id).stage.computedRows() - before.getOrDefault(id, 0);
            int minRows = route.contains(stage) ? fed : all;
            assertThat(rows).as(id).isBetween(minRows, minRows + 8);
        }
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
        ring.workers.remove(dead);
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @ValueSource(longs = {1, TOO_LARGE_TO_OFFLOAD})
    void aNewChatReusesASharedPrefix(long offloadBytes) {
        RingSimulation ring =
                ring(1, 100_000).withOffloadBytes(offloadBytes).with(Routes.even(3), 1000, 4);
        int[] instructions = Routes.prompt(200, 5);
        for (int session = 2; session < 12; session += 2) { // non-repeating seeds
            Chat chat = new Chat(session);
            chat.epoch = 1;
            List<Integer> before = computed(ring);
            int[] prompt = concat(instructions, new int[] {session, 7, 8, 9});
            RecordingSink sink = runTurn(ring, chat, Routes.even(3), prompt);
            int reused = session == 2 ? 0 : 200;
            int rows = prompt.length - reused + sink.tokens.size() - 1;
            assertThat(computed(ring)).isEqualTo(before.stream().map(n -> n + rows).toList());
            assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(reused);
        }
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w0", "w1", "w2"})
    void aStageWithoutTheSharedPrefixIsFedFromTheLog(String restarted) {
        RingSimulation ring = ring(2, 100_000).with(Routes.even(3), 1000, 4);
        int[] instructions = Routes.prompt(200, 5);
        runTurn(ring, new Chat(2), Routes.even(3), instructions);
        ring.worker(restarted).restart();
        Chat chat = new Chat(4);
        chat.epoch = 1;
        int[] prompt = concat(instructions, new int[] {7, 8, 9});
        RecordingSink sink = runTurn(ring, chat, Routes.even(3), prompt);
        assertThat(Objects.requireNonNull(sink.end).reusedTokens())
                .isEqualTo(restarted.equals("w0") ? 0 : 200);
    }

    @Test
    void aSharedPrefixIsCopiedFromASessionOnTheSameRoute() {
        List<RouteStage> route = Routes.even(2);
        List<RouteStage> other = List.of(route.getFirst(), SpareRouting.spares(route, 1).getLast());
        RingSimulation ring = ring(2, 100_000).with(route, 1000, 4);
        ring.with(other.subList(1, 2), 1000, 4);
        runTurn(ring, newChat(2), route, sharedPrompt(2));
        runTurn(ring, newChat(4), other, sharedPrompt(4));
        runTurn(ring, newChat(6), route, sharedPrompt(6));
        assertThat(ring.worker("w1").stats().rowsReused()).isEqualTo(200);
    }

    @Test
    void aSharedPrefixIsNotCopiedFromASessionThatHasItOnlyAtTheHead() {
        RingSimulation ring = ring(2, 100_000).with(Routes.even(3), 1000, 4);
        runTurn(ring, newChat(2), Routes.even(3), sharedPrompt(2));
        int before = computed(ring).getFirst();
        startTurn(ring, new Chat(4), Routes.even(3), sharedPrompt(4)); // epoch 1 copies nothing
        while (computed(ring).getFirst() < before + 200 && ring.step()) {}
        runTurn(ring, newChat(6), Routes.even(3), sharedPrompt(6));
        assertThat(ring.workers.values())
                .allSatisfy(worker -> assertThat(worker.stats().rowsReused()).isEqualTo(200));
    }

    private static Chat newChat(long session) {
        Chat chat = new Chat(session);
        chat.epoch = 1;
        return chat;
    }

    /** Returns 200 tokens that all such prompts share, followed by the session's own. */
    private static int[] sharedPrompt(int session) {
        return concat(Routes.prompt(200, 5), new int[] {session, 7, 8, 9});
    }

    @Test
    void prefixesAreNotSharedAcrossAccounts() {
        RingSimulation ring = ring(2, 100_000).with(Routes.even(3), 1000, 4);
        int[] instructions = Routes.prompt(200, 5);
        for (String account : List.of("one", "another", "", "")) {
            Chat chat = new Chat(ring.sent.size());
            chat.account = account;
            chat.epoch = 1;
            RecordingSink sink = runTurn(ring, chat, Routes.even(3), instructions);
            assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isZero();
        }
        assertThat(ring.worker("w1").stats().rowsReused()).isZero();
    }

    @Test
    void aCachedSessionIsNotReusedByAnotherAccount() {
        RingSimulation ring = ring(1, 100_000).with(Routes.even(3), 1000, 4);
        Chat chat = new Chat(5);
        runTurn(ring, chat, Routes.even(3), Routes.prompt(100, 5));
        List<Integer> before = computed(ring);
        chat.account = "another";
        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, chat, Routes.even(3), next);
        int all = next.length + sink.tokens.size() - 1;
        assertThat(computed(ring)).isEqualTo(before.stream().map(n -> n + all).toList());
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isZero();
        assertThat(ring.worker("w1").stats().rowsReused()).isZero();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRetryContinuesWhereACancelledPrefillStopped(boolean recurrent) {
        RingSimulation ring = ring(1, 100_000);
        ring.recurrent = recurrent;
        ring.with(Routes.even(3), 1000, 4);
        Chat chat = new Chat(6);
        int[] prompt = Routes.prompt(400, 5);
        RecordingSink cancelled = startTurn(ring, chat, Routes.even(3), prompt);
        while (cancelled.prefilled.isEmpty() || cancelled.prefilled.getLast() < 200) {
            assertThat(ring.step()).isTrue();
        }
        ring.worker("w0").core.cancel(new SessionId(0, chat.session), chat.epoch);
        ring.settle();

        RecordingSink retry = runTurn(ring, chat, Routes.even(3), prompt);

        assertThat(Objects.requireNonNull(retry.end).reusedTokens()).isGreaterThanOrEqualTo(200);
        int once = prompt.length + retry.tokens.size() - 1;
        // Hybrid stages repeat the chunks that had not reached the tail.
        int inFlight = recurrent ? 64 : 0;
        assertThat(computed(ring))
                .allSatisfy(rows -> assertThat(rows).isBetween(once, once + inFlight));
    }

    @Test
    void aHybridModelResumesAtAMessageBoundary() {
        RingSimulation ring = ring(1, 100_000);
        ring.recurrent = true;
        ring.with(Routes.even(3), 1000, 4);
        int[] system = message(200, 5);
        int[] history = concat(system, message(50, 6));
        Chat chat = new Chat(2);
        runTurn(ring, chat, Routes.even(3), concat(history, Routes.prompt(3, 7)));

        // The template drops the reasoning, so the response is not part of the next prompt.
        history = concat(history, message(10, 8));
        assertReuses(ring, chat, concat(history, Routes.prompt(30, 9)), 250);
        assertReuses(ring, chat, concat(history, Routes.prompt(30, 10)), 260);
        Chat second = new Chat(4);
        second.epoch = 1;
        assertReuses(
                ring, second, concat(system, concat(Routes.prompt(5, 6), message(9, 11))), 200);

        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    private static int[] message(int length, int salt) {
        return concat(Routes.prompt(length - 1, salt), new int[] {END_OF_MESSAGE});
    }

    private static void assertReuses(RingSimulation ring, Chat chat, int[] prompt, int reused) {
        List<Integer> before = computed(ring);
        RecordingSink sink = runTurn(ring, chat, Routes.even(3), prompt);
        int rows = prompt.length - reused + sink.tokens.size() - 1;
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(reused);
        assertThat(computed(ring)).isEqualTo(before.stream().map(n -> n + rows).toList());
    }

    @Test
    void anyNumberOfTinySessionsLeavesALongChatCached() {
        RingSimulation ring = ring(1, 100_000).with(Routes.even(1), 1000, 4);
        Chat chat = new Chat(6);
        runTurn(ring, chat, Routes.even(1), Routes.prompt(400, 5));
        for (int i = 0; i < 2 * PrefixCache.MAX_SESSIONS; i++) {
            startTurn(ring, new Chat(100 + i), Routes.even(1), Routes.prompt(5, i));
            ring.settle();
        }
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(PrefixCache.MAX_SESSIONS);

        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, chat, Routes.even(1), next);
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
    }

    @Test
    void anAccountWithManyCachedChatsLosesItsOwnFirst() {
        RingSimulation ring =
                ring(3, 100_000)
                        .withOffloadBytes(PrefixCache.MIN_BYTES / 250)
                        .with(Routes.even(1), 1000, 4);
        Chat modest = new Chat(2);
        runTurn(ring, modest, Routes.even(1), Routes.prompt(100, 2));
        for (int i = 0; i < 4; i++) {
            Chat busy = new Chat(10 + i);
            busy.cachedSessions = 1 + i;
            runTurn(ring, busy, Routes.even(1), Routes.prompt(100, 10 + i));
        }

        int[] next = concat(modest.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, modest, Routes.even(1), next);
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
    }

    @Test
    void aNewSessionEvictsACachedOne() {
        RingSimulation ring =
                ring(3, 100_000)
                        .withOffloadBytes(TOO_LARGE_TO_OFFLOAD)
                        .with(Routes.even(2), 200, 1);
        Chat first = new Chat(1);
        runTurn(ring, first, Routes.even(2), Routes.prompt(50, 1));
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(1);
        runTurn(ring, new Chat(2), Routes.even(2), Routes.prompt(50, 2));
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(1);
        assertThat(ring.worker("w0").stage.usedCells()).isLessThan(100);
        runTurn(ring, first, Routes.even(2), concat(first.tokens, Routes.prompt(3, 3)));
    }

    @Test
    void offloadedSessionsUseNoKvCellsOrSequences() {
        RingSimulation ring = ring(3, 100_000).with(Routes.even(2), 200, 1);
        List<Chat> chats = List.of(new Chat(2), new Chat(4), new Chat(6)); // non-repeating seeds
        for (Chat chat : chats) {
            runTurn(ring, chat, Routes.even(2), Routes.prompt(100, chat.session));
        }
        StageStats stats = ring.worker("w1").stats();
        assertThat(stats.cachedSessions()).isEqualTo(3);
        assertThat(stats.cachedCells()).isGreaterThan(300);
        assertThat(stats.cachedBytes()).isEqualTo(stats.cachedCells() * 3L * Long.BYTES);
        assertThat(ring.worker("w1").stage.usedCells()).isZero();
        for (Chat chat : chats) {
            int[] next = concat(chat.tokens, Routes.prompt(7, 6));
            RecordingSink sink = runTurn(ring, chat, Routes.even(2), next);
            assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
        }
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void offloadMemoryIsBoundedAndTheOldestSessionIsEvictedWhenCellsAreNeeded() {
        RingSimulation ring =
                ring(3, 100_000)
                        .withOffloadBytes(PrefixCache.MIN_BYTES / 250)
                        .with(Routes.even(2), 200, 4);
        List<Chat> chats = List.of(new Chat(2), new Chat(4), new Chat(6), new Chat(8));
        for (Chat chat : chats) {
            runTurn(ring, chat, Routes.even(2), Routes.prompt(100, chat.session));
            assertThat(ring.worker("w0").stats().cachedBytes())
                    .isLessThanOrEqualTo(PrefixCache.MIN_BYTES);
        }
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(3);
        assertNextTurnIsCached(ring, chats.getLast(), Routes.even(2));
        Chat first = chats.getFirst();
        RecordingSink sink =
                runTurn(ring, first, Routes.even(2), concat(first.tokens, Routes.prompt(7, 6)));
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isZero();
    }

    /** Runs a turn, and asserts that every stage computes only its new rows. */
    private static void assertNextTurnIsCached(
            RingSimulation ring, Chat chat, List<RouteStage> route) {
        List<Integer> before = computed(ring);
        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, chat, route, next);
        int rows = 1 + 7 + sink.tokens.size() - 1;
        assertThat(Objects.requireNonNull(sink.end).reusedTokens()).isEqualTo(next.length - 8);
        assertThat(computed(ring)).isEqualTo(before.stream().map(n -> n + rows).toList());
    }

    /** Three stages with 1,000 cells each, and no memory to offload a chat to. */
    private static RingSimulation tightRing(long diskBytes, boolean recurrent) {
        RingSimulation ring =
                ring(1, 1_000).logs(1_000, 1_000, 160).withOffloadBytes(PrefixCache.MIN_BYTES / 20);
        ring.cacheDiskBytes = diskBytes;
        ring.recurrent = recurrent;
        return ring.with(Routes.even(3), 1000, 4);
    }

    private static Chat startChat(RingSimulation ring, long session, int tokens) {
        Chat chat = new Chat(session);
        runTurn(ring, chat, Routes.even(3), Routes.prompt(tokens, session));
        return chat;
    }

    @ParameterizedTest
    @ValueSource(longs = {0, AMPLE_DISK})
    void chatsThatFitTheKvCacheStayThere(long diskBytes) {
        RingSimulation ring = tightRing(diskBytes, false);
        Chat one = startChat(ring, 2, 310);
        Chat other = startChat(ring, 4, 310);
        assertNextTurnIsCached(ring, one, Routes.even(3));
        assertNextTurnIsCached(ring, other, Routes.even(3));
        assertThat(ring.worker("w1").diskCache.stats().writtenBytes()).isZero();
        assertNextTurnIsCached(ring, startChat(ring, 6, 610), Routes.even(3));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void chatsThatDoNotFitTogetherTakeTurnsOnDisk(boolean recurrent) {
        RingSimulation ring = tightRing(AMPLE_DISK, recurrent);
        List<Chat> chats = List.of(startChat(ring, 2, 610), startChat(ring, 4, 610));
        for (int turn = 0; turn < 4; turn++) {
            assertNextTurnIsCached(ring, chats.get(turn % 2), Routes.even(3));
        }
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void aChatIsNotEvictedFromDiskToMakeRoomForItsOwnTurn() {
        RingSimulation ring = tightRing(PrivateFile.PAGE_BYTES, false);
        Chat onDisk = startChat(ring, 2, 610);
        startChat(ring, 4, 610);
        assertNextTurnIsCached(ring, onDisk, Routes.even(3));
    }

    @ParameterizedTest
    @CsvSource({"0, false", AMPLE_DISK + ", true"})
    void aSideRequestSharesALongChatWithoutDroppingIt(long diskBytes, boolean sourceOnDisk) {
        RingSimulation ring = tightRing(diskBytes, false);
        Chat main = startChat(ring, 2, 610);
        if (sourceOnDisk) {
            startChat(ring, 4, 610);
        }
        for (int session = 6; session <= 8; session += 2) {
            Chat side = new Chat(session);
            side.epoch = 1;
            assertReuses(
                    ring,
                    side,
                    concat(Arrays.copyOf(main.tokens, 600), new int[] {END_OF_MESSAGE, session}),
                    session == 6 ? 600 : 601);
        }
        assertNextTurnIsCached(ring, main, Routes.even(3));
    }

    @ParameterizedTest
    @ValueSource(strings = {"full", "truncated", "off"})
    void aDiskFaultCostsOnlyThatStagesRecomputation(String fault) {
        RingSimulation ring = tightRing(AMPLE_DISK, false);
        RingSimulation.Worker middle = ring.worker("w1");
        middle.cacheDisk.full = fault.equals("full");
        Chat chat = startChat(ring, 2, 610);
        startChat(ring, 4, 610);
        middle.diskCache.setEnabled(!fault.equals("off"));
        if (fault.equals("truncated")) {
            middle.cacheDisk.truncateFiles();
        } else {
            assertThat(middle.cacheDisk.files).isEmpty();
        }
        assertOnlyRecomputes(ring, chat, "w1");
        assertThat(middle.diskCache.stats().failures() > 0).isEqualTo(!fault.equals("off"));
    }

    private static void assertOnlyRecomputes(RingSimulation ring, Chat chat, String stage) {
        Map<String, Integer> before = computedBy(ring);
        int cached = chat.tokens.length;
        runTurn(ring, chat, Routes.even(3), concat(chat.tokens, Routes.prompt(7, 6)));
        computedBy(ring)
                .forEach((id, rows) ->
                        assertThat(rows - before.getOrDefault(id, 0) > cached / 2)
                                .as(id)
                                .isEqualTo(id.equals(stage)));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aChatAndItsLogOutliveTheUnloadingOfItsShards(boolean recurrent) {
        RingSimulation ring = tightRing(AMPLE_DISK, recurrent);
        int[] history = message(600, 5);
        Chat chat = new Chat(2);
        runTurn(ring, chat, Routes.even(3), concat(history, Routes.prompt(3, 7)));
        for (RingSimulation.Worker worker : ring.workers.values()) {
            worker.unload();
            assertThat(worker.logs.usedBytes()).isZero();
            worker.load();
        }
        // An edit, for which a hybrid model needs its checkpoint.
        assertReuses(ring, chat, concat(history, Routes.prompt(30, 9)), 600);
        ring.worker("w2").restart();
        assertOnlyRecomputes(ring, chat, "w2");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anEditBeforeAPrunedWindowResumesAtACheckpoint(boolean onDisk) {
        RingSimulation ring = ring(1, 100_000).withOffloadBytes(onDisk ? TOO_LARGE_TO_OFFLOAD : 8);
        ring.cacheDiskBytes = onDisk ? AMPLE_DISK : 0;
        ring.prunes = true;
        ring.with(Routes.even(3), 2000, 4);
        int[] history = message(600, 5);
        Chat chat = new Chat(2);
        runTurn(ring, chat, Routes.even(3), concat(history, Routes.prompt(300, 7)));

        assertReuses(ring, chat, concat(history, Routes.prompt(30, 9)), 600);

        assertThat(ring.worker("w1").diskCache.stats().writtenBytes() > 0).isEqualTo(onDisk);
    }

    @Test
    void aChatExpiresWhileItsShardIsUnloaded() {
        RingSimulation ring = tightRing(AMPLE_DISK, false);
        startChat(ring, 2, 100);
        RingSimulation.Worker head = ring.worker("w0");
        head.unload();
        assertThat(head.shardCache.unloadedSessions()).isEqualTo(1);
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        head.load();
        ring.settle();
        assertThat(head.stats().cachedSessions()).isZero();
        GenerationRingTest.assertAllFree(ring);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w1", "w2"})
    void theLogOfASharedPrefixRefillsALostStage(String lost) {
        RingSimulation ring = tightRing(0, false);
        Chat source = startChat(ring, 2, 300);
        Chat chat = new Chat(4);
        chat.epoch = 1;
        assertReuses(
                ring,
                chat,
                concat(Arrays.copyOf(source.tokens, 290), new int[] {END_OF_MESSAGE}),
                290);
        ring.worker(lost).restart();
        assertOnlyRecomputes(ring, chat, lost);
    }

    @Test
    void spareMemoryEnlargesThePrefixCacheUntilAShardNeedsIt() {
        RingSimulation ring =
                ring(3, 100_000)
                        .withOffloadBytes(PrefixCache.MIN_BYTES / 250)
                        .with(Routes.even(1), 1000, 4);
        StageCore core = ring.worker("w0").core;
        core.setSpareBytes(2 * PrefixCache.MIN_BYTES);
        for (int session = 1; session <= 4; session++) {
            runTurn(ring, new Chat(session), Routes.even(1), Routes.prompt(100, session));
        }
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(4);
        core.setSpareBytes(-1);
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(strings = {"w0", "w1", "w2"})
    void aSessionThatCannotBeRestoredIsRecomputed(String stage) {
        RingSimulation ring = ring(2, 100_000).with(Routes.even(3), 1000, 4);
        Chat chat = new Chat(5);
        runTurn(ring, chat, Routes.even(3), Routes.prompt(100, 5));
        Map<String, Integer> before = computedBy(ring);
        ring.worker(stage).stage.failsRestore = true;
        int[] next = concat(chat.tokens, Routes.prompt(7, 6));
        RecordingSink sink = runTurn(ring, chat, Routes.even(3), next);
        int fed = 1 + 7 + sink.tokens.size() - 1;
        int all = next.length + sink.tokens.size() - 1;
        computedBy(ring)
                .forEach((id, rows) ->
                        assertThat(rows - before.getOrDefault(id, 0))
                                .as(id)
                                .isBetween(
                                        id.equals(stage) ? all : fed,
                                        id.equals(stage) ? all + 8 : fed + 8));
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    @Test
    void cachedSessionsSurviveADrainAndAreDroppedOnExpiry() {
        RingSimulation ring = ring(4, 100_000).with(Routes.even(2), 200, 4);
        runTurn(ring, new Chat(1), Routes.even(2), Routes.prompt(50, 1));
        ring.worker("w0").core.drain();
        assertThat(ring.worker("w0").stats().cachedSessions()).isEqualTo(1);
        assertThat(ring.worker("w1").stats().cachedSessions()).isEqualTo(1);
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    private static void runScenario(int seed) {
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(1 + random.nextInt(5));
        List<RouteStage> spares = SpareRouting.spares(route, 1);
        long logBytes = List.of(0L, 100L, 400L, 100_000L).get(random.nextInt(4));
        int cells = 400 + random.nextInt(800);
        int sequences = 1 + random.nextInt(3);
        RingSimulation ring = ring(seed, logBytes);
        ring.recurrent = seed % 4 == 3;
        ring.prunes = seed % 4 == 1;
        ring.uploadsWeights = stage -> seed % 5 == 4 && !stage.span().isHead();
        ring.distant = seed % 3 == 1;
        long fitsPartly = PrefixCache.MIN_BYTES / (1 + random.nextInt(200));
        List<Long> offloadSizes = List.of(8L, fitsPartly, TOO_LARGE_TO_OFFLOAD);
        ring.withOffloadBytes(offloadSizes.get(random.nextInt(3)));
        ring.cacheDiskBytes = seed % 5L * PrivateFile.PAGE_BYTES;
        ring.logs(logBytes, seed % 2 * 40, 160);
        ring.with(route, cells, sequences).with(spares, cells, sequences);
        ring.routing = new SpareRouting(ring, random);
        int deadStage = random.nextInt(route.size());
        int deadTurn = deadStage == 0 ? TURNS : random.nextInt(TURNS);
        int[] instructions = Routes.prompt(random.nextInt(150), seed);
        List<Chat> chats = new ArrayList<>();
        for (int turn = 0; turn < TURNS; turn++) {
            if (chats.size() < 3 || random.nextInt(4) == 0) {
                chats.add(chatWithSharedPrefix(chats.size(), instructions, random));
            }
            Chat chat = chats.get(random.nextInt(chats.size()));
            if (random.nextInt(5) == 0) {
                List<String> all = List.copyOf(ring.workers.keySet());
                ring.worker(all.get(random.nextInt(all.size()))).restart();
            }
            RingSimulation.Worker reloaded = ring.worker(route.get(turn % route.size()).workerId());
            if ((seed + turn) % 3 == 0) {
                reloaded.unload();
                reloaded.load();
            }
            boolean edited = random.nextInt(4) == 0;
            int kept = edited ? random.nextInt(chat.tokens.length + 1) : chat.tokens.length;
            int[] message = Routes.prompt(1 + random.nextInt(8), random.nextInt(50));
            if (message.length > 2) {
                message[message.length - 2] = END_OF_MESSAGE;
            }
            int[] prompt = concat(Arrays.copyOf(chat.tokens, kept), message);
            RecordingSink sink =
                    startTurn(ring, chat, routeWithSomeSpares(route, spares, random), prompt);
            if (turn == deadTurn) {
                for (int steps = random.nextInt(100); steps > 0 && ring.step(); steps--) {}
                ring.kill(route.get(deadStage).workerId());
            }
            finishTurn(ring, chat, prompt, sink);
        }
        if (deadTurn < TURNS) {
            ring.workers.remove(route.get(deadStage).workerId());
        }
        ring.advance(CACHE_TTL_MILLIS + 1_000);
        GenerationRingTest.assertAllFree(ring);
    }

    /** Creates a chat that starts with all or half of the shared instructions. */
    private static Chat chatWithSharedPrefix(long session, int[] instructions, Random random) {
        Chat chat = new Chat(session);
        chat.epoch = random.nextInt(4) == 0 ? 0 : 1;
        chat.account = random.nextInt(8) == 0 ? "another" : "one";
        int kept = random.nextBoolean() ? instructions.length : instructions.length / 2;
        chat.tokens = Arrays.copyOf(instructions, kept);
        return chat;
    }

    /** Returns the route with a few stages replaced by spares at random. */
    private static List<RouteStage> routeWithSomeSpares(
            List<RouteStage> route, List<RouteStage> spares, Random random) {
        List<RouteStage> stages = new ArrayList<>();
        for (int i = 0; i < route.size(); i++) {
            stages.add(random.nextInt(6) == 0 ? spares.get(i) : route.get(i));
        }
        return stages;
    }

    /** Runs one turn to completion. */
    private static RecordingSink runTurn(
            RingSimulation ring, Chat chat, List<RouteStage> route, int[] prompt) {
        RecordingSink sink = startTurn(ring, chat, route, prompt);
        finishTurn(ring, chat, prompt, sink);
        return sink;
    }

    private static RecordingSink startTurn(
            RingSimulation ring, Chat chat, List<RouteStage> route, int[] prompt) {
        chat.epoch++;
        RecordingSink sink = new RecordingSink();
        int maxPositions = prompt.length + MAX_TOKENS;
        GenerationStart start =
                Routes.start(
                        Routes.withKv(
                                Routes.ticket(
                                        chat.session,
                                        chat.epoch,
                                        route,
                                        maxPositions,
                                        chat.account),
                                new KvTerms(0, 1, chat.cachedSessions)),
                        chat.session,
                        prompt,
                        MAX_TOKENS,
                        sink);
        ring.start(
                GenerationStartFixture.of(
                        start.ticket(),
                        start.sampling(),
                        start.prompt(),
                        start.committed(),
                        start.maxTokens(),
                        start.assembler(),
                        start.sink(),
                        chat.epoch,
                        CACHE_TTL_MILLIS));
        return sink;
    }

    private static void finishTurn(
            RingSimulation ring, Chat chat, int[] prompt, RecordingSink sink) {
        ring.settle();
        ring.advance(EngineLimits.DEFAULT.stallMillis() * 3 / 4);
        assertThat(sink.problem).isNull();
        assertThat(sink.tokens).isEqualTo(Routes.expected(prompt, chat.session, MAX_TOKENS));
        chat.tokens = concat(prompt, sink.tokens.stream().mapToInt(Integer::intValue).toArray());
        if (!sink.routes.isEmpty()) {
            chat.epoch = sink.routes.getLast().epoch();
        }
    }

    private static List<Integer> computed(RingSimulation ring) {
        return ring.workers.values().stream().map(worker -> worker.stage.computedRows()).toList();
    }

    private static Map<String, Integer> computedBy(RingSimulation ring) {
        Map<String, Integer> rows = new TreeMap<>();
        ring.workers.forEach((id, worker) -> rows.put(id, worker.stage.computedRows()));
        return rows;
    }

    private static int[] concat(int[] one, int[] other) {
        int[] both = Arrays.copyOf(one, one.length + other.length);
        System.arraycopy(other, 0, both, one.length, other.length);
        return both;
    }

    private static RingSimulation ring(int seed, long logBytes) {
        EngineLimits limits =
                EngineLimits.builder()
                        .mailboxMessages(100)
                        .queueBytes(1 + 8 * logBytes)
                        .idleMillis(30_000)
                        .resendRetryMillis(200)
                        .retryAfterMillis(1)
                        .closeTimeoutMillis(1)
                        .build();
        return new RingSimulation(seed, limits, new BatchPolicy(8, 3)).logs(logBytes, 0, 160);
    }
}
