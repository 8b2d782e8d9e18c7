package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.base.Release;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.replay.ReplayVerdict;
import coop.sahkar.coordinator.replay.SuspectRouter;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Collects what the heads of one generation sent, and who took part, for comparing a response with
 * its replay. Donors are resolved at once, since a guest can remove a machine later. Confined to
 * one thread until the generation has ended.
 */
final class ResponseRecorder {
    /** Later text is not compared. */
    private static final int MAX_TEXT_CHARS = 1 << 20;

    private final GatewayPool pool;
    private final SortedMap<String, String> donorsByGuestWorker = new TreeMap<>();
    private final Set<String> guestHeads = new TreeSet<>();
    private final Set<String> headReleases = new TreeSet<>();
    private final List<Integer> tokens = new ArrayList<>();
    private final List<Float> margins = new ArrayList<>();
    private final StringBuilder text = new StringBuilder();
    private Started started = Started.getDefaultInstance();
    private @Nullable Ticket latest;
    private boolean cached;
    private boolean gumbel = true;
    private boolean engine;
    private boolean stopped;

    ResponseRecorder(GatewayPool pool) {
        this.pool = pool;
    }

    /** Records a route; the latest one may be repeated. */
    void onRoute(Ticket route, boolean isEngine) {
        boolean newSession = latest == null || !latest.session().equals(route.session());
        if (route.equals(latest)) {
            return;
        }
        latest = route;
        cached |= newSession && SuspectRouter.mayUseCache(route);
        gumbel &= route.required().contains(Capability.GUMBEL_SAMPLING);
        engine |= isEngine;
        WorkerStandings standings = pool.standings();
        route.stages().stream()
                .map(RouteStage::workerId)
                .filter(standings::isStranger)
                .forEach(id -> donorsByGuestWorker.putIfAbsent(id, standings.donor(id)));
        String head = route.head().workerId();
        if (donorsByGuestWorker.containsKey(head)) {
            guestHeads.add(donorsByGuestWorker.get(head));
        }
        headReleases.add(releaseOf(head));
    }

    /** Builds after a release keep its version, so a capability tells them from it. */
    private String releaseOf(String workerId) {
        WorkerRecord worker = pool.accessControl().accounts().localState().workers().get(workerId);
        return worker == null
                ? ""
                : "%s %s %s"
                        .formatted(
                                new Release(worker.software()).version(),
                                worker.release(),
                                pool.routes().supports(workerId, Capability.MARGINS));
    }

    /** Records an event that the client has received. */
    void onEvent(GenerationEvent event) {
        if (event.hasStarted()) {
            started = event.getStarted();
        } else if (event.hasDelta()) {
            String added = event.getDelta().getText();
            text.append(added, 0, Math.min(added.length(), MAX_TEXT_CHARS - text.length()));
            tokens.addAll(event.getDelta().getTokensList());
            event.getDelta().getChancesList().stream()
                    .filter(entry -> entry.getChancesCount() > 0)
                    .forEach(entry -> margins.add(entry.getChances(0).getMargin()));
        } else if (event.hasFinished()) {
            stopped = event.getFinished().getReason() != FinishReason.FINISH_REASON_LENGTH;
        }
    }

    /** True if guests' shards produced output, by a rule of selection that a replay can repeat. */
    boolean isReplayable(boolean greedy) {
        return !donorsByGuestWorker.isEmpty()
                && !engine
                && (gumbel || greedy)
                && (stopped || !tokens.isEmpty() || !text.isEmpty());
    }

    Set<String> guestWorkers() {
        return donorsByGuestWorker.keySet();
    }

    ReplayVerdict.Guests guests() {
        return new ReplayVerdict.Guests(
                donorsByGuestWorker.values().stream().distinct().toList(),
                List.copyOf(guestHeads),
                cached);
    }

    ReplayVerdict.Output output() {
        String format = started.getCallSyntaxValue() + " " + started.getThoughts();
        return new ReplayVerdict.Output(
                started.getPromptTokens(),
                tokens.size(),
                format,
                text.toString(),
                stopped,
                headReleases);
    }

    int textLength() {
        return text.length();
    }

    List<Integer> tokens() {
        return tokens;
    }

    List<Float> margins() {
        return margins;
    }
}
