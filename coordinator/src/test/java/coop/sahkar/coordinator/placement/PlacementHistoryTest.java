package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.ControlledPool.GB;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Maps;
import coop.sahkar.base.ModelFilter;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.SeededTest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/**
 * Random histories of a pool. No proposal may be refused, no wait may be overdue or renewed, and
 * once the events stop, every model must reach its target.
 */
class PlacementHistoryTest {

    private static final int HISTORIES_PER_SEED = 100;
    private static final int EVENTS = 10;
    private static final int MAX_MACHINES = 6;
    private static final int GUEST_HISTORIES_PER_SEED = 25;
    private static final int MAX_GUESTS = 4;
    private static final int WARM_UP_TICKS = 8;
    private static final long LAG_MILLIS = PlacementController.MAX_DEBOUNCE_MILLIS;

    private enum Event {
        JOIN,
        CRASH,
        LEAVE,
        RETURN,
        DISCONNECT,
        RESTART,
        BUSY,
        IDLE,
        TURNS,
        STALL,
        FAIL,
        HOURS_END,
        LEND_LESS,
        PUBLISH,
        REQUEST,
        SOURCE
    }

    private enum GuestEvent {
        JOIN,
        CRASH,
        LEAVE,
        RETURN,
        DISCONNECT,
        BUSY,
        STALL,
        FAIL,
        CLAIM_FILES,
        CLAIM_DEMAND,
        CLAIM_TIMES,
        CLAIM_SCHEDULE
    }

    @SeededTest(fixed = 10, campaign = 1_000)
    void everyStepIsSafeAndThePoolSettles(int seed) {
        for (int i = 0; i < HISTORIES_PER_SEED; i++) {
            run((long) seed * HISTORIES_PER_SEED + i);
        }
    }

    /**
     * Runs each history with and without guests. The members' shards must be the same at every
     * tick, until some model is too large for the members and may take their free memory.
     */
    @SeededTest(fixed = 6, campaign = 400)
    void guestsChangeNothingForMembers(int seed) {
        for (int i = 0; i < GUEST_HISTORIES_PER_SEED; i++) {
            runWithAndWithoutGuests((long) seed * GUEST_HISTORIES_PER_SEED + i);
        }
    }

    /** Donors change their choice of models between any two events. */
    @SeededTest(fixed = 4, campaign = 400)
    void noWorkerGetsAModelThatItsDonorRefuses(int seed) {
        for (int i = 0; i < GUEST_HISTORIES_PER_SEED; i++) {
            long number = (long) seed * GUEST_HISTORIES_PER_SEED + i;
            History history = new History(number);
            traced(number, history, () -> history.runWithRefusals(new SplittableRandom(~number)));
        }
    }

    @Test
    void theLastGuestsDepartureDoesNotChangeAMoveOfTheMembers() {
        runWithAndWithoutGuests(18_660_186_655L);
    }

    @Test
    void aMemberThatReturnsWithItsShardsEndsTheOverflow() {
        runWithAndWithoutGuests(1_925_056_962L);
    }

    @Test
    void aTargetWithoutDownloadsAwaitsNoWorker() {
        runWithAndWithoutGuests(16_808_484_554L);
    }

    @Test
    void anOverflowDoesNotRenewAWaitForResponses() {
        runWithAndWithoutGuests(2_409);
    }

    @Test
    void aLeaverIsNotReplacedByAWorkerThatOverflowShardsOvercommit() {
        runWithAndWithoutGuests(8_347);
    }

    @Test
    void aModelSwitchesToItsSpareChainToMakeRoomForAnother() {
        runWithAndWithoutGuests(1_470_767_861);
    }

    private static void runWithAndWithoutGuests(long number) {
        History alone = new History(number);
        History withGuests = new History(number);
        traced(number, alone, () -> alone.runWithGuests(null));
        traced(
                number,
                withGuests,
                () -> {
                    withGuests.runWithGuests(new SplittableRandom(~number));
                    assertThat(withGuests.membersShards.subList(0, alone.ticksWithoutShortfall))
                            .isEqualTo(alone.membersShards.subList(0, alone.ticksWithoutShortfall));
                });
    }

    static void run(long number) {
        History history = new History(number);
        traced(number, history, history::run);
    }

    private static void traced(long number, History history, Runnable body) {
        try {
            body.run();
        } catch (AssertionError | RuntimeException e) {
            String trace =
                    history.pool.trace.stream()
                            .map(Object::toString)
                            .collect(Collectors.joining("\n"));
            String text = "history %d: %s\n%s".formatted(number, e.getMessage(), trace);
            throw new AssertionError(
                    text.replaceAll("@\\w+|AssignedShard|modelId=|span=|kvCells=", ""), e);
        }
    }

    private static final class History {
        final ControlledPool pool = new ControlledPool();
        final SplittableRandom random;
        final Map<String, Long> waitingSince = new TreeMap<>();

        final List<Map<String, List<AssignedShard>>> membersShards = new ArrayList<>();
        int ticksWithoutShortfall;

        History(long number) {
            random = new SplittableRandom(number);
        }

        void run() {
            start();
            pool.settle();
            runEvents(seconds -> checkMoves(pool.tick(seconds)));
            calmAll();
            checkSettles();
        }

        /**
         * Runs the members' events, and between them those of guests, unless their source is null.
         */
        void runWithGuests(@Nullable SplittableRandom guestRandom) {
            start();
            IntConsumer tick =
                    seconds -> {
                        if (guestRandom != null) {
                            guestEvent(guestRandom);
                        }
                        checkMoves(pool.tick(seconds));
                        boolean fits =
                                pool.controller.shortfalls().isEmpty()
                                        && ticksWithoutShortfall == membersShards.size();
                        ticksWithoutShortfall += fits ? 1 : 0;
                        membersShards.add(
                                Maps.filterKeys(
                                        pool.placement.assignments(),
                                        id -> !pool.guests.contains(id)));
                    };
            IntStream.range(0, WARM_UP_TICKS).forEach(_ -> tick.accept(60));
            runEvents(tick);
            calmAll();
            // A model does not overflow while a member may be rebooting.
            pool.tick(1);
            pool.tick((int) (AbsenceGrace.MAX_MILLIS / 1000));
            checkSettles();
            checkMembersServeWhatTheyCanHold();
        }

        void runWithRefusals(SplittableRandom choices) {
            start();
            runEvents(seconds -> {
                if (choices.nextInt(3) == 0) {
                    Machine machine = pick(pool.members(), choices);
                    List<String> model = List.of(pick(pool.models.keySet(), choices));
                    machine.traits =
                            machine.traits.withModels(
                                    pick(
                                            List.of(
                                                    ModelFilter.ALL,
                                                    new ModelFilter(model, List.of()),
                                                    new ModelFilter(List.of(), model)),
                                            choices));
                    pool.trace.add(List.of(machine.id, machine.traits.models()));
                }
                checkMoves(pool.tick(seconds));
                checkNoneIsRefused();
            });
            calmAll();
            checkSettles();
            checkNoneIsRefused();
        }

        private void checkNoneIsRefused() {
            for (Machine machine : pool.members()) {
                if (machine.state == State.CONNECTED) {
                    assertThat(
                                    Stream.concat(
                                            pool.placement.of(machine.id).stream()
                                                    .map(AssignedShard::modelId),
                                            pool
                                                    .controller
                                                    .prefetches()
                                                    .getOrDefault(machine.id, List.of())
                                                    .stream()
                                                    .map(HeldShard::modelId)))
                            .as("the models of %s", machine.id)
                            .allMatch(machine.traits.models()::allows);
                }
            }
        }

        private void checkMembersServeWhatTheyCanHold() {
            PlanInput input = Objects.requireNonNull(pool.controller.lastInput());
            input =
                    input.withWorkers(
                            input.workers().stream()
                                    .filter(worker -> !pool.guests.contains(worker.id()))
                                    .toList());
            if (Target.of(input, LoadOrder.EMPTY, Target.NONE).shortfalls().isEmpty()) {
                pool.models.values().stream()
                        .filter(ModelRecord::pinned)
                        .forEach(model ->
                                assertThat(pool.context(model.id(), pool.members()))
                                        .as("the members' context of %s", model.id())
                                        .isPositive());
            }
        }

        private void guestEvent(SplittableRandom source) {
            GuestEvent event =
                    pool.guests.isEmpty()
                            ? GuestEvent.JOIN
                            : pick(List.of(GuestEvent.values()), source);
            Machine guest =
                    event == GuestEvent.JOIN && pool.guests.size() < MAX_GUESTS
                            ? pool.joinAsGuest(
                                    "g" + pool.guests.size(),
                                    pick(List.of(3, 6, 1_000_000), source),
                                    pick(List.of(1, 50, 1_000_000), source))
                            : Objects.requireNonNull(pool.machines.get(pick(pool.guests, source)));
            pool.trace.add(List.of(event, guest.id, guest.record.memoryBytes()));
            switch (event) {
                case JOIN ->
                        guest.traits = source.nextInt(3) == 0 ? WorkerTraits.NONE : guest.traits;
                case CRASH -> guest.stop();
                case LEAVE -> guest.state = guest.isOnline() ? State.LEAVING : guest.state;
                case RETURN -> guest.state = State.CONNECTED;
                case DISCONNECT -> guest.state = State.DISCONNECTED;
                case BUSY -> {
                    guest.sessions = 1;
                    guest.cachedTokens = 16_000;
                }
                case STALL -> guest.stalled = !guest.stalled;
                case FAIL -> guest.failing = !guest.failing;
                case CLAIM_FILES ->
                        pool.models.forEach((id, model) ->
                                guest.files.add(
                                        new HeldShard(
                                                id, new Span(0, model.manifest().blockCount()))));
                case CLAIM_DEMAND -> {
                    guest.rowsComputed += 1_000_000_000;
                    guest.finish(1_000, new Turn(0, 16_000, 1));
                }
                case CLAIM_TIMES -> {
                    guest.sessions = 1;
                    guest.layerNanos = 1e12;
                }
                case CLAIM_SCHEDULE ->
                        guest.traits = guest.traits.withSchedule(source.nextBoolean(), 1);
            }
        }

        private void start() {
            int regions = 1 + random.nextInt(3);
            pool.distances =
                    (from, to) ->
                            from.hashCode() % regions == to.hashCode() % regions ? 300 : 20_000;
            publish();
            IntStream.rangeClosed(0, random.nextInt(3)).forEach(_ -> join());
        }

        private void runEvents(IntConsumer tick) {
            for (int i = 0; i < EVENTS; i++) {
                happen(pick(List.of(Event.values())), pick(pool.members()));
                for (int ticks = random.nextInt(4); ticks > 0; ticks--) {
                    tick.accept(pick(List.of(2, 2, 30, 400)));
                }
            }
        }

        private void calmAll() {
            pool.trace.add("the events stop");
            pool.inOutage.clear();
            pool.machines.values().forEach(History::calm);
        }

        private void checkSettles() {
            pool.settle();
            for (ModelRecord model : pool.models.values()) {
                if (model.pinned()) {
                    assertThat(pool.context(model.id()) > 0)
                            .as("%s is served, unless a shortfall says why not", model.id())
                            .isNotEqualTo(pool.controller.shortfalls().containsKey(model.id()));
                }
            }
        }

        private static void calm(Machine machine) {
            machine.cachedTokens = 0;
            machine.sessions = 0;
            machine.stalled = false;
            machine.failing = false;
            if (machine.state == State.LEAVING) {
                machine.stop();
            } else if (machine.state == State.DISCONNECTED) {
                machine.state = State.CONNECTED;
            }
        }

        private void checkMoves(boolean changed) {
            Map<String, Move> moves = pool.controller.moves();
            moves.forEach((id, move) -> {
                switch (move.state()) {
                    case REFUSED -> throw new AssertionError("a step was refused");
                    case DOWNLOADING, LOADING -> assertThat(move.deadlineMillis()).isZero();
                    case ABSENT_WORKER ->
                            assertThat(move.deadlineMillis() - pool.now)
                                    .isBetween(-LAG_MILLIS, AbsenceGrace.MAX_MILLIS);
                    case RESPONSES, CACHED_CHATS -> {
                        long since = waitingSince.computeIfAbsent(id, _ -> pool.now);
                        long max =
                                move.state() == Move.State.RESPONSES
                                        ? StepBuilder.MAX_STOP_WAIT_MILLIS
                                        : StepBuilder.MAX_WAIT_MILLIS;
                        assertThat(move.deadlineMillis())
                                .isBetween(pool.now - LAG_MILLIS, since + max);
                    }
                    case OTHER_MODEL ->
                            assertThat(moves.values())
                                    .as("%s waits for a move", id)
                                    .anyMatch(other -> changed || other.state() != move.state());
                }
            });
            waitingSince.keySet().retainAll(moves.keySet());
        }

        private void happen(Event event, Machine machine) {
            String model = pick(pool.models.keySet());
            pool.trace.add(List.of(event, machine.id, model));
            switch (event) {
                case JOIN -> join();
                case CRASH -> {
                    machine.stop();
                    if (random.nextBoolean()) {
                        pool.inOutage.add(model);
                    }
                }
                case LEAVE -> machine.state = machine.isOnline() ? State.LEAVING : machine.state;
                case RETURN -> pool.members().forEach(one -> one.state = State.CONNECTED);
                case DISCONNECT -> machine.state = State.DISCONNECTED;
                case RESTART -> pool.restart();
                case BUSY -> {
                    machine.sessions = 1;
                    machine.cachedTokens = pick(List.of(0, 8_000));
                }
                case IDLE -> machine.sessions = 0;
                case TURNS -> machine.finish(20, new Turn(0, pick(List.of(50, 4_000)), 100));
                case STALL -> machine.stalled = !machine.stalled;
                case FAIL -> machine.failing = !machine.failing;
                case HOURS_END -> machine.traits = machine.traits.withSchedule(true, 0);
                case LEND_LESS ->
                        machine.gpu =
                                new GpuMemory(
                                        machine.gpu.bytes() / 2, machine.gpu.bytesPerSecond());
                case PUBLISH -> publish();
                case REQUEST ->
                        pool.models.put(
                                model,
                                pool.model(model)
                                        .withPinned(false)
                                        .withUsage(
                                                ModelUsage.NONE.after(
                                                        pool.now, ModelUsage.NO_KEEP_ALIVE, true)));
                case SOURCE -> {
                    if (!pool.withoutSource.remove(model)) {
                        pool.withoutSource.add(model);
                    }
                }
            }
        }

        private void join() {
            if (pool.members().size() == MAX_MACHINES) {
                return;
            }
            Machine machine =
                    pool.join(
                            "w" + pool.members().size(),
                            random.nextDouble(2, 12),
                            random.nextInt(20, 80));
            if (random.nextInt(3) == 0) {
                machine.gpu = new GpuMemory(random.nextLong(2, 12) * GB, 500 * GB);
            }
            machine.diskBytes = random.nextInt(3) == 0 ? random.nextLong(2 * GB, 12 * GB) : 0;
            boolean oldRelease = random.nextInt(8) == 0;
            machine.traits = oldRelease ? WorkerTraits.NONE : machine.traits;
            pool.trace.add(
                    List.of(
                            machine.id,
                            machine.record.memoryBytes(),
                            machine.gpu,
                            machine.diskBytes,
                            oldRelease));
        }

        private void publish() {
            int layers = random.nextInt(3, 9);
            int stages = pick(List.of(0, 0, 2, 3));
            pool.trace.add(
                    List.of(
                            pool.publish("m" + pool.models.size(), layers, stages),
                            layers,
                            stages));
        }

        private <T> T pick(Collection<T> some) {
            return pick(some, random);
        }

        private static <T> T pick(Collection<T> some, SplittableRandom source) {
            return List.copyOf(some).get(source.nextInt(some.size()));
        }
    }
}
