package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.Ticket;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The workload and the faults of a {@link RealSize} scenario. An agent's context grows in turns,
 * beside another client's short chats. During two late turns, a worker of the agent's route is
 * killed and another is drained. Each fault leaves a spare, so every request must succeed.
 */
final class VirtualAgent {
    static final String ACCOUNT = "agent";

    private static final int TURNS = 6;
    private static final int RESPONSE_TOKENS = 24;
    private static final int CHAT_PROMPT_TOKENS = 20;
    private static final long POLL_MILLIS = 1000;
    private static final long MAX_THINK_TIME_MILLIS = 5000;

    /** The placement counts as settled after this long without a change. */
    private static final long SETTLED_MILLIS = 15_000;

    /** A turn hangs if it takes longer than this many passes of the context through all stages. */
    private static final int MAX_PASSES_PER_TURN = 10;

    private final World world;
    private final RealSize size;
    private final SeededRandom random;
    private final String modelId;
    private final int killTurn;
    private final int drainTurn;
    private int turn;
    private int lastFaultTurn;
    private long deadlineMillis;
    private long placement;
    private long placedMillis;

    VirtualAgent(World world, RealSize size, SeededRandom random) {
        this.world = world;
        this.size = size;
        this.random = random;
        this.modelId = size.manifest().id();
        boolean killsFirst = random.happens(0.5);
        this.killTurn = killsFirst ? TURNS - 1 : TURNS;
        this.drainTurn = killsFirst ? TURNS : TURNS - 1;
    }

    void start() {
        resetDeadline();
        whenSettled(() -> {
            chat();
            nextTurn(null, null);
        });
    }

    /** Returns true once the last turn has finished; throws if a turn hangs. */
    boolean checkDone() {
        if (turn <= TURNS && world.nowMillis() > deadlineMillis) {
            throw new InvariantViolation("the agent's turn %d does not end".formatted(turn));
        }
        return turn > TURNS;
    }

    private void resetDeadline() {
        double linkMillis = 1000.0 * size.width() * Float.BYTES / RealSize.UPLINK_BYTES_PER_SECOND;
        double passMillis = size.tokens() * RealSize.STAGES * (size.rowMillis() + linkMillis);
        deadlineMillis =
                world.nowMillis()
                        + TimeUnit.MINUTES.toMillis(10)
                        + (long) (MAX_PASSES_PER_TURN * passMillis);
    }

    /** Runs the action once every stage has two replicas, and the placement has settled. */
    private void whenSettled(Runnable action) {
        long current = world.log().committed().placement().generation();
        if (current != placement) {
            placement = current;
            placedMillis = world.nowMillis();
        }
        boolean ready =
                world.workers().size() == RealSize.WORKERS
                        && world.workers().stream().allMatch(VirtualAgent::isServing)
                        && everySpanHasASpare();
        if (ready && world.nowMillis() - placedMillis >= SETTLED_MILLIS) {
            action.run();
        } else {
            world.scheduler().after(POLL_MILLIS, () -> whenSettled(action));
        }
    }

    /** A new worker may take another span while the planner still awaits the one it replaces. */
    private boolean everySpanHasASpare() {
        return world.workers().stream()
                .flatMap(worker -> worker.shards().stream())
                .collect(Collectors.groupingBy(shard -> shard.key, Collectors.counting()))
                .values()
                .stream()
                .allMatch(replicas -> replicas > 1);
    }

    private static boolean isServing(VirtualWorker worker) {
        return worker.isAvailableAndStaying()
                && !worker.shards().isEmpty()
                && worker.shards().stream().allMatch(VirtualShard::isServing);
    }

    private void nextTurn(@Nullable VirtualRequest previous, @Nullable Ticket cachedRoute) {
        if (++turn > TURNS) {
            return;
        }
        resetDeadline();
        int[] history = previous == null ? new int[0] : previous.history();
        int newTokens = Math.max(1, size.tokens() * turn / TURNS - history.length);
        VirtualRequest request = request(history, newTokens);
        world.trace()
                .log(
                        "agent",
                        "starts turn %d with %d tokens".formatted(turn, request.prompt().length));
        Consumer<Ticket> onFinished =
                route ->
                        world.scheduler()
                                .after(
                                        random.between(1, MAX_THINK_TIME_MILLIS),
                                        () -> whenSettled(() -> nextTurn(request, route)));
        VirtualGeneration generation =
                world.workload().submitScripted(request, ACCOUNT, cachedRoute, onFinished);
        if (turn == killTurn || turn == drainTurn) {
            int faultTurn = turn;
            Runnable fault = () -> injectFault(generation.workers(), faultTurn);
            // At the latest with the first token, so that the fault cannot fall into the next turn.
            generation.onFirstToken(fault);
            if (random.happens(0.5)) {
                world.scheduler()
                        .after(
                                random.between(1, newTokens / 2 * (long) size.rowMillis() + 1),
                                fault);
            }
        }
    }

    private void injectFault(List<String> route, int faultTurn) {
        if (faultTurn <= lastFaultTurn) {
            return;
        }
        lastFaultTurn = faultTurn;
        VirtualWorker worker = Objects.requireNonNull(world.worker(random.pick(route)));
        world.resetGapTimers(worker);
        if (faultTurn == killTurn) {
            world.faults().killAndReplace(worker);
        } else {
            world.faults().drainAndReplace(worker);
        }
    }

    private void chat() {
        if (turn <= TURNS) {
            // Pauses keep the number of chats small in a run of many hours.
            long pauseMillis = random.between(1, (long) size.tokens() * size.rowMillis() / 20 + 1);
            var _ =
                    world.workload()
                            .submitScripted(
                                    request(new int[0], CHAT_PROMPT_TOKENS),
                                    "chat",
                                    null,
                                    _ -> world.scheduler().after(pauseMillis, this::chat));
        }
    }

    private VirtualRequest request(int[] history, int newTokens) {
        int blocks = world.footprint(modelId).blockCount();
        return VirtualRequest.random(
                modelId, blocks, history, newTokens, RESPONSE_TOKENS, true, random);
    }
}
