package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.FairCache;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.coordinator.replay.ReplaySchedule.Charge;
import coop.sahkar.coordinator.replay.ReplayVerdict;
import coop.sahkar.coordinator.replay.SuspectRouter;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import java.security.SecureRandom;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replays guests' responses on members' workers, as idle-only work, and stores what it finds. It
 * holds the other responses for a while, in case their callers report them. Thread-safe.
 */
public final class Replayer {
    private static final Logger LOG = LoggerFactory.getLogger(Replayer.class);

    /** The replays that run or wait for idle workers; further ones are dropped. */
    private static final int MAX_REPLAYS = 32;

    private static final int MAX_HELD_BYTES = 32 << 20;
    private static final int BYTES_PER_RESPONSE = 2_048;
    private static final int BYTES_PER_TOKEN = 32;

    private final GenerationRunner runner;
    private final GatewayPool pool;
    private final ReplaySchedule schedule = new ReplaySchedule(new SecureRandom());
    private final Semaphore slots = new Semaphore(MAX_REPLAYS);
    private final FairCache<String, Response> held;

    /**
     * A response that has ended, and the Unix time of its request, which chat templates may use.
     */
    record Response(
            Caller caller,
            GenerateRequest request,
            long requestedAtMillis,
            ReplaySchedule.Size size,
            ResponseRecorder recorded) {}

    Replayer(GenerationRunner runner) {
        this.runner = runner;
        this.pool = runner.pool();
        this.held = new FairCache<>(MAX_HELD_BYTES, GatewayLimits.REPLAY_MILLIS, runner.time());
    }

    private PoolState state() {
        return pool.accessControl().accounts().localState();
    }

    ReplaySchedule schedule() {
        return schedule;
    }

    SuspectRouter suspects() {
        return new SuspectRouter(schedule, pool.routes(), state(), pool.standings());
    }

    /** True if a guest may serve this request, and its response could then be replayed. */
    boolean appliesTo(GenerateRequest request) {
        return state().cluster().replaysResponses()
                && pool.standings().allowsGuests(request.getServedByList())
                && WorkerStandings.allowsAllMembers(request.getServedByList())
                && ReplayRequests.isReplayable(request);
    }

    /**
     * Decides about a response, however it has ended.
     *
     * @param key identifies it for {@link #onReported}; empty if it cannot be reported
     */
    void onEnded(Response response, String key) {
        ResponseRecorder recorded = response.recorded();
        if (!recorded.isReplayable(ReplayRequests.isGreedy(response.request()))) {
            schedule.onServed(response.size());
            return;
        }
        Optional<Charge> charge = schedule.select(recorded.guests().all(), response.size());
        if (charge.isPresent()) {
            replay(response, charge.get());
        } else if (!key.isEmpty() && response.caller().cache().enabled()) {
            long bytes =
                    BYTES_PER_RESPONSE
                            + 2L * (response.request().getSerializedSize() + recorded.textLength())
                            + (long) BYTES_PER_TOKEN * recorded.tokens().size();
            if (bytes <= MAX_HELD_BYTES / 2) {
                held.put(response.caller().account(), key, response, (int) bytes);
                held.evictOnTime(runner.timer());
            }
        }
    }

    /** Replays a response that its caller has reported, if it is still held. */
    public void onReported(String key) {
        Response response = held.take(key);
        if (response != null) {
            schedule.selectReported(response.size()).ifPresent(charge -> replay(response, charge));
        }
    }

    private void replay(Response response, Charge charge) {
        ResponseRecorder served = response.recorded();
        if (served.tokens().isEmpty()) {
            ReplayVerdict.Output sent = served.output();
            var empty =
                    new ReplayVerdict.Output(
                            sent.promptTokens(), 0, sent.format(), "", false, sent.releases());
            conclude(response, empty, List.of()); // still charged, which limits such findings
        } else if (slots.tryAcquire()) {
            runner.startReplay(
                    ReplayRequests.of(response.request(), served.tokens()),
                    response.requestedAtMillis(),
                    new Listener(response, charge));
        } else {
            charge.refund();
        }
    }

    private void conclude(Response response, ReplayVerdict.Output replayed, List<Float> margins) {
        ResponseRecorder served = response.recorded();
        ReplayVerdict verdict =
                ReplayVerdict.of(served.guests(), served.output(), replayed, margins);
        schedule.onVerdict(verdict);
        if (verdict.finding().isPresent() && !verdict.donors().isEmpty()) {
            Thread.startVirtualThread(() -> store(response, verdict));
        }
    }

    /** Blocks on the Raft log. */
    private void store(Response response, ReplayVerdict verdict) {
        try {
            pool.accessControl()
                    .accounts()
                    .moderation()
                    .reportReplay(
                            response.caller(), verdict.finding().orElseThrow(), verdict.donors());
        } catch (RuntimeException e) {
            LOG.warn("cannot store the finding of a replay: {}", e.getMessage());
        }
        response.recorded().guestWorkers().stream()
                .filter(id -> pool.standings().suspension(id).isPresent())
                .forEach(runner::discardCachesOf);
    }

    /** A replay that fails shows nothing about the guests. */
    private final class Listener implements GenerationListener {
        private final Response response;
        private final Charge charge;
        private @Nullable GenerationRun run;
        private boolean computed;

        Listener(Response response, Charge charge) {
            this.response = response;
            this.charge = charge;
        }

        @Override
        public void onBegin(GenerationRun begun) {
            run = begun;
            begun.requestNext();
        }

        @Override
        public void onEvent(GenerationEvent event) {
            GenerationRun current = Objects.requireNonNull(run);
            if (event.hasFinished()) {
                slots.release();
                ResponseRecorder replayed = Objects.requireNonNull(current.recorded());
                conclude(response, replayed.output(), replayed.margins());
            } else if (event.hasFailed()) {
                slots.release();
                if (!computed) {
                    charge.refund();
                }
            } else {
                computed |= event.hasStarted();
                current.requestNext();
            }
        }

        @Override
        public void onWaiting(long millis, String reason) {}
    }
}
