package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.deploy.lab.simulate.ScheduledDonor.Shard;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One conversation of a {@link WeekSimulation}, with at most one request at a time. It is idle
 * between turns, waits for a route, and runs. A running request that loses a stage waits again.
 */
final class WeekChat {
    private static final long SECOND = 1_000;
    private static final WeekScenario.Range PAUSE_SECONDS = new WeekScenario.Range(5, 90);
    private static final int LONG_RESPONSE_ONE_IN = 20;
    private static final int LONG_RESPONSE_FACTOR = 6;

    /** How much faster a machine with a GPU computes a prompt. */
    private static final int GPU_PREFILL_FACTOR = 10;

    private enum State {
        IDLE,
        WAITING,
        RUNNING
    }

    final WeekScenario.Clients clients;
    final WeekScenario.Model model;

    private final SeededRandom random;
    private State state = State.IDLE;
    private int turnsLeft;
    private int promptTokens;
    private int outputTokens;
    private int cachedTokens;
    private long askedAtMillis;
    private long waitedMillis;
    private long stateSinceMillis;

    /** When the next turn starts, or the running one ends. */
    private long dueMillis;

    private double rowsPerSecond;
    private @Nullable Ticket ticket;

    /** The stages that run or cache it. */
    private List<Shard> route = List.of();

    WeekChat(WeekScenario.Clients clients, SeededRandom random, long nowMillis) {
        this.clients = clients;
        this.random = random;
        this.model = random.pick(clients.models());
        this.turnsLeft = clients.turns().sample(random);
        this.promptTokens = clients.firstPromptTokens().sample(random);
        this.outputTokens = sampleOutputTokens();
        this.dueMillis = nowMillis;
    }

    private int sampleOutputTokens() {
        return clients.outputTokens().sample(random)
                * (random.below(LONG_RESPONSE_ONE_IN) == 0 ? LONG_RESPONSE_FACTOR : 1);
    }

    String modelId() {
        return model.manifest().id();
    }

    /** The length at the end of the current turn. */
    int tokens() {
        return promptTokens + outputTokens;
    }

    int cachedTokens() {
        return cachedTokens;
    }

    List<Shard> route() {
        return route;
    }

    boolean isIdle() {
        return state == State.IDLE;
    }

    boolean isWaiting() {
        return state == State.WAITING;
    }

    boolean isRunning() {
        return state == State.RUNNING;
    }

    long askedAtMillis() {
        return askedAtMillis;
    }

    long stateSinceMillis() {
        return stateSinceMillis;
    }

    long waitedSeconds() {
        return waitedMillis / SECOND;
    }

    long dueMillis() {
        return isWaiting() ? Long.MAX_VALUE : dueMillis;
    }

    void ask(long nowMillis) {
        askedAtMillis = nowMillis;
        waitedMillis = 0;
        awaitRoute(nowMillis);
    }

    void awaitRoute(long nowMillis) {
        state = State.WAITING;
        stateSinceMillis = nowMillis;
    }

    RouteQuery query() {
        RouteQuery query = RouteQuery.newSession(modelId(), tokens());
        return ticket == null
                ? query
                : query.resuming(
                        ticket.session(),
                        ticket.epoch(),
                        PreferredStage.fromRoute(ticket, cachedTokens));
    }

    /** Starts the response. Unless every stage has it cached, the whole prompt is computed. */
    void run(Ticket newTicket, List<Shard> stages, ModelFootprint footprint, long nowMillis) {
        cachedTokens = stages.equals(route) ? cachedTokens : 0;
        ticket = newTicket;
        route = stages;
        waitedMillis += nowMillis - stateSinceMillis;
        state = State.RUNNING;
        stateSinceMillis = nowMillis;
        int promptRows = promptTokens - cachedTokens;
        double seconds = promptRows * prefillSeconds() + outputTokens * decodeSeconds(footprint);
        dueMillis = nowMillis + (long) (seconds * SECOND);
        rowsPerSecond = (promptRows + outputTokens) / seconds;
    }

    /** A prompt is pipelined, so the slowest stage or uplink sets its pace. Rows are sent as Q8. */
    private double prefillSeconds() {
        double seconds =
                route.size() == 1
                        ? 0
                        : (double) model.manifest().width() / RealSize.UPLINK_BYTES_PER_SECOND;
        for (Shard shard : route) {
            double cpuSeconds = shard.instance.key().span().length() * model.prefillMicros() / 1e6;
            seconds =
                    Math.max(
                            seconds,
                            cpuSeconds
                                    / (shard.donor.machine.gpu().bytes() > 0
                                            ? GPU_PREFILL_FACTOR
                                            : 1));
        }
        return seconds;
    }

    private double decodeSeconds(ModelFootprint footprint) {
        double seconds = route.size() * RealSize.ONE_WAY_MILLIS / 1e3;
        for (Shard shard : route) {
            WeekScenario.Donor machine = shard.donor.machine;
            long bytes = footprint.decodeBytes(shard.instance.key().span());
            long gpuBytes = Math.min(bytes, machine.gpu().bytes());
            seconds += model.activeShare() * (bytes - gpuBytes) / machine.hostBytesPerSecond();
            seconds += model.activeShare() * gpuBytes / Math.max(1, machine.gpu().bytesPerSecond());
        }
        return seconds;
    }

    void compute(int seconds) {
        route.forEach(shard -> shard.rowsComputed += Math.round(seconds * rowsPerSecond));
    }

    /** Ends the response; returns whether another turn follows. */
    boolean finish(long nowMillis) {
        ShardStatus.TurnCounts old = route.getFirst().turns;
        route.getFirst().turns =
                new ShardStatus.TurnCounts(
                        old.turns() + 1,
                        old.cachedTokens() + cachedTokens,
                        old.promptTokens() + promptTokens - cachedTokens,
                        old.responseTokens() + outputTokens);
        state = State.IDLE;
        cachedTokens = tokens();
        promptTokens = cachedTokens + clients.turnTokens().sample(random);
        outputTokens = sampleOutputTokens();
        dueMillis = nowMillis + PAUSE_SECONDS.sample(random) * SECOND;
        return --turnsLeft > 0 && tokens() <= clients.maxTokens();
    }
}
