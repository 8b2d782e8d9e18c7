package coop.sahkar.worker.external;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.ModelNames;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.EngineReport;
import coop.sahkar.worker.external.ModelMatcher.Match;
import coop.sahkar.worker.external.api.Completer;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.external.api.EngineModel;
import coop.sahkar.worker.external.api.ExternalEngine;
import coop.sahkar.worker.headservice.HeadHost;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the models of a donor's engine attached to the pool. The donor uses the engine too, and may
 * restart it or switch its models at any time. So the host polls it, and attaches each model that
 * matches one of the pool's and passes an {@link EngineProbe}. A model is withdrawn when it changes
 * or fails, and attached again with a backoff; its running generations end by themselves.
 *
 * <p>Polling and attaching run on one thread and may block. A timer ends what hangs.
 */
public final class EngineHost implements HeadHost, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(EngineHost.class);
    private static final long TICK_MILLIS = 500;
    private static final long ENGINE_POLL_MILLIS = 5_000;

    /** How often the pool's models are listed; at each poll while nothing serves. */
    private static final long POOL_POLL_MILLIS = 30_000;

    private static final Backoff RETRY = new Backoff(TICK_MILLIS, 60_000);

    /** Fewer may be the requests' own: Ollama breaks off a response that repeats one token. */
    private static final int MAX_FAULTS_IN_A_ROW = 3;

    private final EngineOptions options;
    private final PoolModels pool;
    private final Predicate<String> allowed;
    private final Runnable reportNow;
    private final Consumer<EngineStatus> onChange;
    private final Time time;
    private final EngineActivity activity;
    private final Thread poller =
            Thread.ofPlatform().name("engine-host").daemon().unstarted(this::run);

    /** With the withdrawn ones whose generations still run. */
    private final List<Attachment> attachments = new CopyOnWriteArrayList<>();

    private volatile EngineStatus status = new EngineStatus("", "", List.of(), 0, 0);
    private volatile boolean leaving;
    private volatile long nextPollMillis = Long.MIN_VALUE;
    private volatile boolean probing;
    private volatile boolean closed;
    private volatile @Nullable Future<?> watchdog;

    // The fields below belong to the polling thread.
    private final ModelMatcher matcher;
    private final Map<EngineModel, Failure> failures = new HashMap<>();
    private @Nullable ExternalEngine engine;
    private List<String> poolIds = List.of();
    private long nextListMillis = Long.MIN_VALUE;

    private record Failure(String problem, int count, long atMillis) {}

    /**
     * Creates a host; call {@link #start} to run it.
     *
     * @param allowed whether the donor lends for the pool's model of this name
     * @param reportNow called when {@link #reports} has gained or lost a model
     * @param onChange called when the status has changed in more than its counters
     */
    public EngineHost(
            EngineOptions options,
            PoolModels pool,
            Predicate<String> allowed,
            Runnable reportNow,
            Consumer<EngineStatus> onChange,
            Time time) {
        this.options = options;
        this.pool = pool;
        this.allowed = allowed;
        this.reportNow = reportNow;
        this.onChange = onChange;
        this.time = time;
        this.activity = new EngineActivity(time);
        this.matcher = new ModelMatcher(pool, options.models());
    }

    public void start() {
        poller.start();
        watchdog =
                time.timer()
                        .scheduleWithFixedDelay(
                                this::endHang, TICK_MILLIS, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    @Override
    public boolean isExternal() {
        return true;
    }

    @Override
    public Optional<HeadModel> find(String modelId, Span span) {
        return offered().stream()
                .filter(one -> one.match.modelId().equals(modelId) && one.span.equals(span))
                .<HeadModel>map(one -> one.head)
                .findFirst();
    }

    private List<Attachment> offered() {
        return attachments.stream().filter(one -> !one.withdrawn).toList();
    }

    public List<EngineReport> reports() {
        return offered().stream().map(Attachment::report).toList();
    }

    public EngineStatus status() {
        EngineStatus last = status;
        return new EngineStatus(
                last.product(), last.problem(), last.models(), sessions(), activity.tokens());
    }

    public int sessions() {
        return attachments.stream().mapToInt(one -> one.head.sessions()).sum();
    }

    /** Accepts no more generations, and asks the gateways to move the running ones. */
    public void leave() {
        leaving = true;
        attachments.forEach(one -> one.head.leave());
        endProbe();
    }

    /** Waits until no generation runs; false on timeout. */
    public boolean awaitIdle(long millis) throws InterruptedException {
        return activity.awaitIdle(millis);
    }

    private void endHang() {
        long seconds = activity.hangSeconds();
        if (seconds > 0) {
            String reason = "it has sent nothing for %d s".formatted(seconds);
            for (Attachment one : attachments) {
                one.withdraw(reason);
                one.head.failAll(reason);
            }
            endProbe();
        }
    }

    private void endProbe() {
        if (probing) {
            poller.interrupt();
        }
    }

    private void run() {
        while (!closed) {
            try {
                tick();
                time.sleep(TICK_MILLIS, TimeUnit.MILLISECONDS);
            } catch (InterruptedException _) {
                // The host is closed, or a probe has ended just before its interrupt.
            }
        }
    }

    private void tick() throws InterruptedException {
        try {
            attachments.stream().filter(one -> one.withdrawn).forEach(this::release);
            if (!leaving && time.monotonicMillis() >= nextPollMillis) {
                nextPollMillis = time.monotonicMillis() + ENGINE_POLL_MILLIS;
                poll();
            }
        } catch (RuntimeException e) {
            LOG.error("internal error in the engine host", e);
        }
    }

    private void release(Attachment one) {
        if (!one.fault.isEmpty()) {
            recordFailure(one.model, failed(one.fault));
            one.fault = "";
        }
        if (one.head.closeIfIdle()) {
            attachments.remove(one);
            one.tokenizer.release().run();
        }
    }

    private void recordFailure(EngineModel model, String problem) {
        Failure last = failures.get(model);
        int count = last == null ? 1 : last.count + 1;
        failures.put(model, new Failure(problem, count, time.monotonicMillis()));
    }

    private static String failed(String reason) {
        return "The engine has failed: %s. The worker keeps trying.".formatted(reason);
    }

    private void poll() throws InterruptedException {
        long tokens = activity.tokens();
        try {
            ExternalEngine current =
                    engine == null ? ExternalEngine.connect(options.address()) : engine;
            engine = current;
            List<EngineModel> models = current.models();
            offered().stream()
                    .filter(one -> !models.contains(one.model))
                    .forEach(one -> one.withdraw(""));
            failures.keySet().retainAll(models);
            reconcile(current, models);
        } catch (EngineException e) {
            // The engine may be too busy to answer. If it is lost, its requests fail by themselves.
            if (activity.tokens() == tokens && activity.isIdle()) {
                onEngineLost(String.valueOf(e.getMessage()));
            }
        } catch (IOException e) {
            LOG.debug("the pool's models cannot be listed: {}", e.getMessage());
        }
    }

    /** Another product may listen at the address next. */
    private void onEngineLost(String reason) {
        for (Attachment one : attachments) {
            one.withdraw("");
            one.head.failAll(reason);
        }
        Optional.ofNullable(engine).ifPresent(ExternalEngine::close);
        engine = null;
        failures.clear();
        nextPollMillis = time.monotonicMillis() + 2 * TICK_MILLIS;
        publish(
                status.product(),
                "The engine at %s cannot be used: %s. The worker attaches when it answers."
                        .formatted(options.address(), reason),
                List.of());
    }

    private void reconcile(ExternalEngine current, List<EngineModel> models)
            throws IOException, InterruptedException {
        if (offered().isEmpty() || time.monotonicMillis() >= nextListMillis) {
            poolIds = pool.ids();
            nextListMillis = time.monotonicMillis() + POOL_POLL_MILLIS;
        }
        Map<EngineModel, Match> matches = match(models);
        offered().stream()
                .filter(one -> !one.match.equals(matches.get(one.model)))
                .forEach(one -> one.withdraw(""));
        publish(current, matches);
        for (var entry : matches.entrySet()) {
            if (entry.getValue().problem().isEmpty()
                    && attachment(entry.getKey()).isEmpty()
                    && isDue(entry.getKey())) {
                attach(current, entry.getKey(), entry.getValue());
                publish(current, matches);
            }
        }
    }

    /** One of the engine's models serves each of the pool's, if possible with its file. */
    private Map<EngineModel, Match> match(List<EngineModel> models)
            throws IOException, InterruptedException {
        matcher.retain(models, poolIds);
        Map<EngineModel, Match> matches = new LinkedHashMap<>();
        for (EngineModel model : models) {
            matches.put(model, matcher.match(model, poolIds));
        }
        Set<String> taken = new HashSet<>();
        List<Map.Entry<EngineModel, Match>> found = new ArrayList<>(matches.entrySet());
        found.removeIf(entry -> entry.getValue().modelId().isEmpty());
        found.sort(
                Comparator.comparing((Map.Entry<EngineModel, Match> e) -> e.getValue().ownWeights())
                        .thenComparing(entry -> entry.getKey().name()));
        for (Map.Entry<EngineModel, Match> entry : found) {
            String problem = take(entry.getValue().modelId(), taken);
            if (!problem.isEmpty()) {
                entry.setValue(new Match("", true, problem));
            }
        }
        return matches;
    }

    /** Adds a model to those that the engine serves, or returns why it cannot. */
    private String take(String modelId, Set<String> taken) {
        String name = ModelNames.of(modelId);
        if (!allowed.test(name)) {
            return "Your choice of models excludes %s; see 'sahkar limits'.".formatted(name);
        }
        if (taken.size() >= Limits.MAX_ASSIGNED_SHARDS) {
            return "The engine serves too many models to add %s.".formatted(name);
        }
        return taken.add(modelId)
                ? ""
                : "Another of the engine's models serves %s.".formatted(name);
    }

    private Optional<Attachment> attachment(EngineModel model) {
        return offered().stream().filter(one -> one.model.equals(model)).findFirst();
    }

    private boolean isDue(EngineModel model) {
        Failure last = failures.get(model);
        long due = last == null ? Long.MIN_VALUE : last.atMillis + RETRY.millis(last.count);
        nextPollMillis = last == null ? nextPollMillis : Math.min(nextPollMillis, due);
        return time.monotonicMillis() >= due;
    }

    private void attach(ExternalEngine current, EngineModel model, Match match)
            throws InterruptedException {
        PoolModels.@Nullable Tokenizer unused = null;
        try {
            Span span = new Span(0, pool.manifest(match.modelId()).blockCount());
            Completer completer = current.open(model);
            PoolModels.Tokenizer tokenizer = pool.tokenizer(match.modelId(), model.file());
            unused = tokenizer;
            OpenModel open =
                    new OpenModel(
                            completer,
                            tokenizer.vocabulary(),
                            tokenizer.template(),
                            new TextCodec(tokenizer.vocabulary()));
            attachments.add(
                    new Attachment(current, model, match, span, tokenizer, open, probe(open)));
            unused = null;
            failures.remove(model);
            if (leaving) {
                leave();
            }
            reportNow.run();
        } catch (EngineException e) {
            recordFailure(model, failed(String.valueOf(e.getMessage())));
        } catch (IOException e) {
            recordFailure(model, "Its tokenizer cannot be loaded: %s.".formatted(e.getMessage()));
        } finally {
            if (unused != null) {
                unused.release().run();
            }
        }
    }

    private int probe(OpenModel model) throws EngineException, InterruptedException {
        try (var _ = activity.begin(1)) {
            probing = true;
            return new EngineProbe(model, time).run();
        } catch (InterruptedException e) {
            if (leaving) {
                throw e;
            }
            throw new EngineException(EngineException.Kind.UNAVAILABLE, "it generates nothing");
        } finally {
            probing = false;
        }
    }

    private void publish(ExternalEngine current, Map<EngineModel, Match> matches) {
        List<EngineStatus.Model> models = new ArrayList<>();
        matches.forEach((model, match) -> models.add(status(model, match)));
        String problem = models.isEmpty() ? "The engine has no model; load or pull one." : "";
        publish(current.product(), problem, models);
    }

    private EngineStatus.Model status(EngineModel model, Match match) {
        Failure failure = failures.get(model);
        String waiting = failure == null ? EngineStatus.TESTING : failure.problem;
        return attachment(model)
                .map(one ->
                        new EngineStatus.Model(
                                model.name(),
                                match.modelId(),
                                match.ownWeights(),
                                one.head.contextLength(),
                                one.head.slots(),
                                ""))
                .orElseGet(() ->
                        new EngineStatus.Model(
                                model.name(),
                                "",
                                true,
                                0,
                                0,
                                match.problem().isEmpty() ? waiting : match.problem()));
    }

    private void publish(String product, String problem, List<EngineStatus.Model> models) {
        EngineStatus next = new EngineStatus(product, problem, List.copyOf(models), 0, 0);
        if (!leaving && !next.equals(status)) {
            status = next;
            onChange.accept(status());
        }
    }

    /** Fails the running generations. */
    @Override
    public void close() {
        Optional.ofNullable(watchdog).ifPresent(task -> task.cancel(false));
        leaving = true;
        closed = true;
        poller.interrupt();
        try {
            poller.join(ENGINE_POLL_MILLIS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        for (Attachment one : attachments) {
            one.head.failAll("the worker has stopped");
            one.tokenizer.release().run();
        }
        attachments.clear();
        Optional.ofNullable(engine).ifPresent(ExternalEngine::close);
    }

    /** A model of the engine that serves one of the pool's. */
    private final class Attachment implements EngineHead.Host {
        final ExternalEngine server;
        final EngineModel model;
        final Match match;
        final Span span;
        final PoolModels.Tokenizer tokenizer;
        final EngineHead head;
        volatile boolean withdrawn;

        /** Why it was withdrawn, until the polling thread has counted that; empty for no fault. */
        volatile String fault = "";

        Attachment(
                ExternalEngine server,
                EngineModel model,
                Match match,
                Span span,
                PoolModels.Tokenizer tokenizer,
                OpenModel open,
                int tokenMicros) {
            this.server = server;
            this.model = model;
            this.match = match;
            this.span = span;
            this.tokenizer = tokenizer;
            int slots = options.slots() > 0 ? options.slots() : open.completer().slots();
            this.head =
                    new EngineHead(
                            server.product(), open, slots, tokenMicros, activity, this, time);
        }

        @Override
        public void checkUnchanged() throws EngineException, InterruptedException {
            if (!server.models().contains(model)) {
                throw new EngineException(
                        EngineException.Kind.UNAVAILABLE, "its model has changed");
            }
        }

        @Override
        public void onFault(EngineException e, int inARow) {
            nextPollMillis = Long.MIN_VALUE;
            if (e.kind() != EngineException.Kind.UNAVAILABLE || inARow >= MAX_FAULTS_IN_A_ROW) {
                withdraw(String.valueOf(e.getMessage()));
            }
        }

        synchronized void withdraw(String reason) {
            if (!withdrawn) {
                fault = reason;
                withdrawn = true;
                nextPollMillis = Long.MIN_VALUE;
                reportNow.run();
            }
        }

        EngineReport report() {
            return EngineReport.newBuilder()
                    .setShard(head.report().setModelId(match.modelId()).setSpan(Wire.toWire(span)))
                    .setProduct(server.product())
                    .setOwnWeights(match.ownWeights())
                    .build();
        }
    }
}
