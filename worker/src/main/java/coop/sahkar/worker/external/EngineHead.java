package coop.sahkar.worker.external;

import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.grammar.GrammarException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.headservice.PreparedRequest;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The slots of one model of an engine; each generation has a virtual thread. Thread-safe. */
final class EngineHead implements HeadHost.HeadModel {
    private static final Logger LOG = LoggerFactory.getLogger(EngineHead.class);
    private static final int RETRY_MILLIS = 1_000;
    private static final int MIN_TIMED_TOKENS = 16;

    /** What a head needs from its host. */
    interface Host {
        /** Fails if the engine has another model behind this name by now. */
        void checkUnchanged() throws EngineException, InterruptedException;

        /** The engine has failed a generation, and {@code inARow} since it last finished one. */
        void onFault(EngineException fault, int inARow);
    }

    private final String product;
    private final OpenModel model;
    private final int slots;
    private final EngineActivity activity;
    private final Host host;
    private final Time time;
    private final AtomicInteger faults = new AtomicInteger();

    // All fields below are guarded by this.
    private final List<Run> runs = new ArrayList<>();
    private final ShardReport.Builder totals = ShardReport.newBuilder();
    private boolean accepting = true;

    EngineHead(
            String product,
            OpenModel model,
            int slots,
            int tokenMicros,
            EngineActivity activity,
            Host host,
            Time time) {
        this.product = product;
        this.model = model;
        this.slots = slots;
        this.activity = activity;
        this.host = host;
        this.time = time;
        totals.setLoneDecodeMicros(tokenMicros);
    }

    @Override
    public Vocabulary vocabulary() {
        return model.vocabulary();
    }

    @Override
    public ChatTemplate chatTemplate() {
        return model.template();
    }

    @Override
    public int contextLength() {
        return model.completer().contextLength();
    }

    int slots() {
        return slots;
    }

    /** The host ends the generations of an engine that hangs. */
    @Override
    public boolean isBusy() {
        return true;
    }

    @Override
    public HeadHost.Accepted accept(
            GenerateRequest request, PreparedRequest prepared, boolean standby)
            throws RejectedRequestException {
        if (standby) {
            throw EngineRequests.rejected("", product, "cannot prepare for a handover");
        }
        String schema = request.getGrammarSchema();
        Sampling sampling = EngineRequests.accept(request, prepared, model, product);
        return new HeadHost.Accepted(
                start -> start(new Run(start, sampling, schema)),
                !sampling.grammar().equals(prepared.sampling().grammar()));
    }

    @Override
    public boolean start(GenerationStart start) {
        return start(new Run(start, start.sampling(), ""));
    }

    private synchronized boolean start(Run run) {
        for (Run other : runs) {
            if (other.ticket.session().equals(run.ticket.session())) {
                if (other.ticket.epoch() > run.ticket.epoch()) {
                    return false;
                }
                other.stop(Problem.of(Problem.Kind.CANCELLED, "The request has been resumed."));
            } else if (other.isFlex() && !run.isFlex()) {
                other.stop(overloaded("Idle-only work has made way for another request."));
            }
        }
        List<Run> active = active();
        if (!accepting
                || active.size() >= slots
                || (run.isFlex() && !active.stream().allMatch(Run::isFlex))) {
            return false;
        }
        run.alone = runs.isEmpty();
        runs.forEach(other -> other.alone = false);
        runs.add(run);
        run.thread.start();
        return true;
    }

    private static Problem overloaded(String message) {
        return new Problem(Problem.Kind.OVERLOADED, message, "", RETRY_MILLIS);
    }

    private synchronized List<Run> active() {
        return runs.stream().filter(run -> run.stopped == null && !run.head.isDone()).toList();
    }

    @Override
    public synchronized void cancel(SessionId session, int epoch) {
        runs.stream()
                .filter(run -> run.ticket.session().equals(session) && run.ticket.epoch() <= epoch)
                .forEach(run ->
                        run.stop(Problem.of(Problem.Kind.CANCELLED, "The request was cancelled.")));
    }

    /** Accepts no more generations, and asks the gateways to move the running ones. */
    synchronized void leave() {
        if (accepting) {
            accepting = false;
            active().forEach(run -> run.start.sink().onHeadLeaving());
        }
    }

    /** Fails all generations, which continue on other routes if there are any. */
    synchronized void failAll(String reason) {
        accepting = false;
        runs.forEach(run -> run.stop(run.lost(reason)));
    }

    /** Accepts no more generations; true if none still uses the tokenizer. */
    synchronized boolean closeIfIdle() {
        accepting = false;
        return runs.isEmpty();
    }

    synchronized int sessions() {
        return runs.size();
    }

    synchronized ShardReport.Builder report() {
        List<Run> active = active();
        return totals.clone()
                .setState(
                        accepting
                                ? ShardState.SHARD_STATE_SERVING
                                : ShardState.SHARD_STATE_DRAINING)
                .setKvCells(contextLength())
                .setMaxSessions(slots)
                .setSessions(active.size())
                .setFlexSessions((int) active.stream().filter(Run::isFlex).count())
                .setReasoning(model.template().reasoningSupport().wireName());
    }

    private synchronized void onEnded(Run run) {
        runs.remove(run);
        GenerationEnd end = run.head.end();
        if (end != null) {
            faults.set(0);
            if (run.alone
                    && run.start.committed().length == 0
                    && end.completionTokens() > MIN_TIMED_TOKENS) {
                totals.setLoneDecodeMicros(
                        Math.clamp(
                                end.decodeMicros() / (end.completionTokens() - 1),
                                1,
                                Integer.MAX_VALUE));
            }
            int computed = end.promptTokens() - end.reusedTokens();
            totals.setTurns(totals.getTurns() + 1)
                    .setTurnCachedTokens(totals.getTurnCachedTokens() + end.reusedTokens())
                    .setTurnPromptTokens(totals.getTurnPromptTokens() + computed)
                    .setTurnResponseTokens(totals.getTurnResponseTokens() + end.completionTokens())
                    .setRowsComputed(totals.getRowsComputed() + computed + end.completionTokens());
        }
    }

    /** A generation and its thread. */
    private final class Run {
        final GenerationStart start;
        final Ticket ticket;
        final Sampling sampling;
        final String schema;
        final HeadGeneration head;
        final Thread thread = Thread.ofVirtual().name("engine-generation").unstarted(this::run);
        volatile @Nullable Problem stopped;
        boolean alone;

        Run(GenerationStart start, Sampling sampling, String schema) {
            this.start = start;
            this.ticket = start.ticket().ticket();
            this.sampling = sampling;
            this.schema = schema;
            this.head =
                    new HeadGeneration(
                            start,
                            model.vocabulary(),
                            EngineActivity.MAX_SILENCE_MILLIS,
                            time.timeoutFactor(),
                            time.nanoTime());
        }

        boolean isFlex() {
            return ticket.kv().flex();
        }

        void stop(Problem reason) {
            if (stopped == null) {
                stopped = reason;
                thread.interrupt();
            }
        }

        private void run() {
            try (EngineActivity.Request request =
                    activity.begin(start.prompt().length + start.committed().length)) {
                host.checkUnchanged();
                new EngineGeneration(start, head, sampling, schema, model, request::onToken, time)
                        .run();
            } catch (EngineException e) {
                onFailure(e);
            } catch (InterruptedException _) {
                fail(lost("it was stopped"));
            } catch (GrammarException e) {
                fail(Problem.inField("grammar", String.valueOf(e.getMessage())));
            } catch (RuntimeException e) {
                LOG.error("internal error in a generation on {}", product, e);
                fail(lost("the worker had an internal error"));
            } finally {
                start.discard();
                onEnded(this);
            }
        }

        private void onFailure(EngineException e) {
            String reason = String.valueOf(e.getMessage());
            LOG.info("{} has failed a request: {}", product, reason);
            switch (e.kind()) {
                case BUSY -> fail(overloaded("A donor's %s is busy.".formatted(product)));
                case REJECTED -> fail(lost(reason));
                case UNAVAILABLE, UNAUTHORIZED, CONTEXT_EXCEEDED, MALFORMED -> {
                    if (stopped == null) {
                        host.onFault(e, faults.incrementAndGet());
                    }
                    fail(
                            e.kind() == EngineException.Kind.CONTEXT_EXCEEDED
                                    ? tooLong()
                                    : lost(reason));
                }
            }
        }

        /** The model is withdrawn too, so that the host reads its context again. */
        private Problem tooLong() {
            return Problem.of(
                    Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                    "The prompt has %d tokens, and the context of a donor's %s holds fewer; shorten it."
                            .formatted(start.prompt().length, product));
        }

        private void fail(Problem problem) {
            Problem reported = stopped == null ? problem : stopped;
            boolean lost = reported.kind() == Problem.Kind.WORKER_LOST;
            head.fail(reported, lost ? ticket.head().workerId() : "");
        }

        Problem lost(String reason) {
            String worker = ticket.head().workerId();
            MarkedText message =
                    MarkedText.format(
                            "The %s of worker %s has failed: %s.",
                            product,
                            MarkedText.worker(worker),
                            MarkedText.from(worker, reason, "its donor can see why"));
            return new Problem(Problem.Kind.WORKER_LOST, message, "", RETRY_MILLIS);
        }
    }
}
