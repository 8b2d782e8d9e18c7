package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * What a session requires of its stages, for selection and repair alike. A worker that has not
 * reported yet can only be a stage that the session already has, and is trusted. Pure.
 *
 * @param allowed the model, and the workers that may be used
 * @param holders the model's workers
 * @param required the capabilities that every worker of the route must have
 */
record RouteRequirements(
        AllowedWorkers allowed,
        SortedMap<String, WorkerPresence> holders,
        Set<Capability> required,
        KvTerms kv,
        EngineCriteria engines) {
    private static final int MAX_NAMED_WORKERS = 3;
    static final int RETRY_MILLIS = 1000;

    PoolState state() {
        return allowed.state();
    }

    ModelRecord model() {
        return allowed.model();
    }

    /** Returns the shards in this phase that {@code served_by} allows, capable or not. */
    List<StageOffer> candidates(ShardStatus.Phase phase) {

        return StageOffers.of(state(), model(), holders, phase, kv.flex()).stream()
                .filter(offer -> mayUse(offer.workerId()))
                .toList();
    }

    /** True if {@code served_by} allows the worker, and the request its external engine. */
    boolean mayUse(String workerId) {
        return allowed.contains(workerId)
                && engine(workerId)
                        .map(report -> engines.allows(workerId, report.engine()))
                        .orElse(true);
    }

    /** Returns the report of the external engine with which a worker serves the model. */
    Optional<ShardStatus> engine(String workerId) {
        return Optional.ofNullable(holders.get(workerId))
                .flatMap(worker -> worker.engine(model().id()));
    }

    RouteRequirements withEngines(EngineCriteria criteria) {
        return new RouteRequirements(allowed, holders, required, kv, criteria);
    }

    /** Returns the candidates that have every required capability. */
    List<StageOffer> capable(List<StageOffer> candidates) {
        return candidates.stream().filter(o -> problem(o.workerId(), o.span()).isEmpty()).toList();
    }

    /** True if a stage of the current route may stay. */
    boolean allows(String workerId, Span span) {
        return mayUse(workerId) && problem(workerId, span).isEmpty();
    }

    /** True if the offers form a route that has this many positions free. */
    boolean hasRoute(List<StageOffer> offers, int positions) {
        RouteCriteria terms = RouteCriteria.capacityOnly(positions);
        int blocks = model().manifest().blockCount();
        return Router.route(blocks, offers, terms, LinkCosts.NONE).isPresent();
    }

    /** Returns the layers that neither the kept stages nor the offers cover. */
    List<Span> missing(List<RouteStage> kept, List<StageOffer> offers) {
        Stream<Span> spans =
                Stream.concat(
                        kept.stream().map(RouteStage::span), offers.stream().map(StageOffer::span));
        return Coverage.missing(model().manifest().blockCount(), spans.toList());
    }

    /**
     * Finds a route. A growing session needs room only for its present length.
     *
     * @param search finds a route whose new stages have {@code maxPositions} free
     */
    <R> Optional<R> route(
            List<StageOffer> offers,
            int maxPositions,
            Function<List<StageOffer>, Optional<R>> search) {
        int unreserved = maxPositions - kv.reservation(kv.expectedTokens(), maxPositions);
        return search.apply(
                offers.stream()
                        .map(o ->
                                engine(o.workerId()).isPresent()
                                        ? forSlot(o, maxPositions)
                                        : o.plusReserved(unreserved))
                        .toList());
    }

    /**
     * A free slot also takes a session that may outgrow it, and then moves. A session of one
     * position only tokenizes, which needs no slot.
     */
    private StageOffer forSlot(StageOffer engine, int maxPositions) {
        return maxPositions == 1 || (engine.hasCapacity(1) && engines.startsIn(engine.kvCells()))
                ? engine.withoutLimit()
                : engine;
    }

    /** Explains which required capability leaves the candidates without a route, if one does. */
    Optional<Problem> unsupported(List<StageOffer> candidates) {
        if (required.isEmpty() || !hasRoute(candidates, 0)) {
            return Optional.empty();
        }
        List<StageOffer> left = candidates;
        for (Capability needed : required.stream().sorted().toList()) {
            MarkedText advice = advice(left);
            left =
                    left.stream()
                            .filter(o -> problem(needed, o.workerId(), o.span()).isEmpty())
                            .toList();
            if (!hasRoute(left, 0)) {
                return Optional.of(refusal(needed, advice));
            }
        }
        return Optional.empty();
    }

    private Problem refusal(Capability lacking, MarkedText advice) {
        String lack =
                lacking == Capability.IMAGE_ROWS
                        ? "serve only text"
                        : "do not support " + lacking.description();
        MarkedText message =
                MarkedText.format(
                        "The workers of %s %s now.%s", model().manifest().name(), lack, advice);
        return new Problem(Problem.Kind.MODEL_INCOMPLETE, message, "", RETRY_MILLIS);
    }

    /** Names some of the candidates that are not capable, each with its remedy. */
    MarkedText advice(List<StageOffer> candidates) {
        List<MarkedText> lines = new ArrayList<>();
        for (StageOffer offer : candidates) {
            MarkedText worker = MarkedText.worker(offer.workerId());
            problem(offer.workerId(), offer.span())
                    .ifPresent(why -> lines.add(MarkedText.format(" Worker %s: %s.", worker, why)));
        }
        return MarkedText.join("", lines.stream().distinct().limit(MAX_NAMED_WORKERS).toList());
    }

    /** Returns the workers that serve a model's last layer. */
    static Stream<WorkerPresence> tails(
            ModelRecord model, SortedMap<String, WorkerPresence> holders) {
        return holders.values().stream()
                .filter(worker ->
                        worker.shards().stream()
                                .anyMatch(shard ->
                                        shard.serving()
                                                && !shard.isEngine()
                                                && shard.modelId().equals(model.id())
                                                && shard.span()
                                                        .isTail(model.manifest().blockCount())));
    }

    /**
     * Only a tail samples. If no tail with Gumbel noise is left, the response continues on another
     * with the same distribution, rather than fail.
     */
    private boolean binds(Capability needed, Span span) {
        return needed != Capability.GUMBEL_SAMPLING
                || (span.isTail(model().manifest().blockCount())
                        && tails(model(), holders).anyMatch(tail -> tail.traits().has(needed)));
    }

    private Optional<MarkedText> problem(String workerId, Span span) {
        return required.stream()
                .sorted()
                .flatMap(c -> problem(c, workerId, span).stream())
                .findFirst();
    }

    private Optional<MarkedText> problem(Capability needed, String workerId, Span span) {
        if (engine(workerId).isPresent()) {
            return Optional.empty(); // its head declines what it lacks
        }
        WorkerPresence worker = holders.get(workerId);
        if (worker != null && !worker.traits().has(needed) && binds(needed, span)) {
            String text = "it is too old for %s; %s";
            return Optional.of(MarkedText.format(text, needed.description(), needed.remedy()));
        }
        if (worker == null || needed != Capability.IMAGE_ROWS || !span.isHead()) {
            return Optional.empty();
        }
        ShardStatus.Projector projector =
                worker.shards().stream()
                        .filter(shard ->
                                shard.modelId().equals(model().id()) && shard.span().equals(span))
                        .map(ShardStatus::projector)
                        .findFirst()
                        .orElse(ShardStatus.Projector.NONE);
        if (projector.loaded()) {
            return Optional.empty();
        }
        String forVisitors = "it cannot load the projector; its donor can see why";
        return Optional.of(
                projector.problem().isEmpty()
                        ? MarkedText.of("it has not loaded the projector; restart it")
                        : MarkedText.from(workerId, projector.problem(), forVisitors));
    }

    /**
     * Explains why {@code served_by} leaves no route; empty if it is not the cause.
     *
     * @param missing empty if the allowed shards merely do not line up
     */
    Optional<Problem> restriction(List<Span> missing) {
        if (allowed.namesAccounts()) {
            return Optional.of(notServedBy(missing));
        }
        return allowed.needsAnyone(holders) ? Optional.of(onlyWithGuests()) : Optional.empty();
    }

    private Problem onlyWithGuests() {
        return new Problem(
                Problem.Kind.MODEL_INCOMPLETE,
                ("Only guests' machines complete %s now, and this request may use only members' machines (served_by @members). "
                                + "served_by @anyone allows guests, who can then read the prompt and alter the response, including its tool calls. Otherwise choose another model, or ask members to lend more memory.")
                        .formatted(model().manifest().name()),
                "served_by",
                RETRY_MILLIS);
    }

    private Problem notServedBy(List<Span> missing) {
        return new Problem(
                Problem.Kind.MODEL_INCOMPLETE,
                "The workers that served_by allows (%s) do not serve %s of %s now. Start more workers that joined with those accounts, or allow more accounts."
                        .formatted(
                                String.join(", ", allowed.servedBy()),
                                missing.isEmpty() ? "a complete route" : Coverage.describe(missing),
                                model().manifest().name()),
                "served_by",
                RETRY_MILLIS);
    }

    /** Returns the model's workers that the session may use. */
    SortedMap<String, WorkerPresence> usable() {
        SortedMap<String, WorkerPresence> usable = allowed.among(holders);
        usable.keySet().removeIf(id -> !mayUse(id));
        return usable;
    }

    /** Returns a sentence with a leading space if asking by name would give the request a route. */
    String ownCopyHint() {
        boolean helps =
                engines.weights() == EngineCriteria.Weights.PUBLISHED
                        && allowed.among(holders).keySet().stream()
                                .flatMap(id -> engine(id).stream())
                                .anyMatch(
                                        report -> report.serving() && report.engine().ownWeights());
        return helps
                ? " A donor's own copy serves the name %s, but not the id."
                        .formatted(model().manifest().name())
                : "";
    }
}
