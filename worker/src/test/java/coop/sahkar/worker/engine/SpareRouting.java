package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.Routes;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * A fake coordinator for simulated rings. It keeps healthy stages and replaces the others with any
 * worker that has the same layers. It knows which workers are killed or leaving, but not which are
 * paused.
 */
public final class SpareRouting implements RouteProvider {
    private final RingSimulation ring;
    private final Random random;
    public int requestCount;

    /** Workers that accept no new sessions. */
    final Set<String> leaving = new LinkedHashSet<>();

    /** Selects the workers whose routes get no tail key. */
    Predicate<String> lacksTailKey = _ -> false;

    public SpareRouting(RingSimulation ring, Random random) {
        this.ring = ring;
        this.random = random;
    }

    /** Creates {@code replicas} spares for each stage of a route: w1 gets w1a, w1b, and so on. */
    public static List<RouteStage> spares(List<RouteStage> route, int replicas) {
        List<RouteStage> spares = new ArrayList<>();
        for (RouteStage stage : route) {
            for (int i = 0; i < replicas; i++) {
                String id = stage.workerId() + (char) ('a' + i);
                spares.add(new RouteStage(id, id + ":1", stage.span()));
            }
        }
        return spares;
    }

    @Override
    public void requestRoute(RouteRequest request, Consumer<RerouteResult> callback) {
        requestCount++;
        Ticket newest = request.newest().ticket();
        callback.accept(
                next(newest, request.lost(), request.preferred(), newest.epoch() + 1)
                        .<RerouteResult>map(RerouteResult.Found::new)
                        .orElseGet(() -> new RerouteResult.Unavailable(request.cause())));
    }

    /** The next route; empty when a lost stage has no spare. */
    public Optional<SealedTicket> next(Ticket current, Set<String> lost, int epoch) {
        return next(current, lost, List.of(), epoch);
    }

    private Optional<SealedTicket> next(
            Ticket current, Set<String> lost, List<String> preferred, int epoch) {
        List<RouteStage> stages = new ArrayList<>();
        for (RouteStage stage : current.stages()) {
            boolean healthy = !lost.contains(stage.workerId()) && ring.isAlive(stage.workerId());
            List<RouteStage> choice = healthy ? List.of(stage) : candidates(stage, lost);
            if (choice.isEmpty()) {
                return Optional.empty();
            }
            RouteStage any = choice.get(random.nextInt(choice.size()));
            stages.add(
                    choice.stream()
                            .filter(s -> preferred.contains(s.workerId()))
                            .findFirst()
                            .orElse(any));
        }
        SealedTicket next =
                Routes.ticket(
                        current.session().low(),
                        epoch,
                        stages,
                        current.maxPositions(),
                        current.account());
        boolean mixed = stages.stream().map(RouteStage::workerId).anyMatch(lacksTailKey);
        return Optional.of(mixed ? Routes.withoutTailKey(next) : Routes.withKv(next, current.kv()));
    }

    private List<RouteStage> candidates(RouteStage lostStage, Set<String> lost) {
        return ring.workers.values().stream()
                .map(worker -> worker.routeStage)
                .filter(routeStage -> routeStage.span().equals(lostStage.span()))
                .filter(routeStage -> !lost.contains(routeStage.workerId()))
                .filter(routeStage -> ring.isAlive(routeStage.workerId()))
                .filter(routeStage -> !leaving.contains(routeStage.workerId()))
                .toList();
    }
}
