package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageShape;
import org.jspecify.annotations.Nullable;

/** Admission control for a stage: accepts sessions that match its span and fit its capacity. */
public final class Admission {
    private final SessionTable table;
    private final StageShape shape;
    private final EngineLimits limits;
    private boolean draining;

    public Admission(SessionTable table, StageShape shape, EngineLimits limits) {
        this.table = table;
        this.shape = shape;
        this.limits = limits;
    }

    /** Rejects all new sessions from now on. */
    public void drain() {
        draining = true;
    }

    /** True if the route's stage at {@code index} matches this stage's span and model size. */
    public static boolean serves(Ticket ticket, int index, StageShape shape) {
        return index >= 0
                && index < ticket.stages().size()
                && ticket.blockCount() == shape.blockCount()
                && ticket.stages().get(index).span().equals(shape.span());
    }

    /**
     * Returns why a new session cannot be admitted at {@code index} of its route; null if it can.
     */
    public @Nullable Problem checkAdmission(Ticket ticket, int index, int tokens) {
        return draining
                ? drainingProblem(ticket.stages().get(index))
                : table.checkCapacity(ticket, index, tokens);
    }

    /** Returns why a non-head stage cannot open a new session; null if it can. */
    public @Nullable Problem checkOpen(Open open) {
        Problem problem = checkSpan(open);
        return problem == null
                ? checkAdmission(open.ticket().ticket(), open.stage(), open.knownTokens())
                : problem;
    }

    /**
     * Moves a non-head stage's session to a newer route; returns the problem, or null on success.
     */
    public @Nullable Problem reopen(StageSession existing, Open open) {
        Problem problem = checkSpan(open);
        if (problem == null && !table.reroute(existing, open)) {
            problem = table.checkCapacity(open.ticket().ticket(), open.stage(), open.knownTokens());
        }
        return problem;
    }

    /** Builds the error for a head that lacks capacity for a session's newer route. */
    public Problem noCapacity(Open open) {
        Ticket ticket = open.ticket().ticket();
        Problem problem = table.checkCapacity(ticket, 0, open.knownTokens());
        return problem == null ? drainingProblem(ticket.head()) : problem;
    }

    /** Builds the error with which a session is preempted; its gateway resumes it later. */
    public Problem preemption(StageSession session) {
        return table.overloaded(
                (session.ticket().kv().flex()
                                ? "Worker %s is not idle."
                                : "The KV cache of worker %s is full.")
                        .formatted(session.self().workerId()));
    }

    private @Nullable Problem checkSpan(Open open) {
        if (serves(open.ticket().ticket(), open.stage(), shape)) {
            return null;
        }
        return Problem.of(
                Problem.Kind.PROTOCOL,
                "Stage %d of the route was opened on a worker that holds layers %s of %d."
                        .formatted(open.stage(), shape.span(), shape.blockCount()));
    }

    private Problem drainingProblem(RouteStage self) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                "Worker %s is draining layers %s and accepts no new sessions for them."
                        .formatted(self.workerId(), self.span()),
                "",
                limits.retryAfterMillis());
    }
}
