package coop.sahkar.deploy.simulate;

import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Everything that is asked, and the answers that are under way. */
final class VirtualWorkload {
    /** How long workers keep a session for its next turn; some come later. */
    static final int REST_MILLIS = 20_000;

    private static final long THINKS_MILLIS = 30_000;
    private static final double GOES_ON = 0.4;

    /** Callers that begin all their chats with the same instructions. */
    private static final int AGENTS = 3;

    private static final double ASKED_BY_AGENT = 0.5;
    private static final int MOST_CHAT_POSITIONS = 2000;

    private final World world;
    private final SeededRandom chance;
    private final Map<SessionId, VirtualGeneration> running = new LinkedHashMap<>();
    private final List<int[]> instructions = new ArrayList<>();

    /** Where the last chat of an agent began, by its mark. */
    private final Map<String, List<PreferredStage>> began = new TreeMap<>();

    VirtualWorkload(World world, SeededRandom chance) {
        this.world = world;
        this.chance = chance;
        for (int i = 0; i < AGENTS; i++) {
            int length = (int) chance.spread(20, 400);
            instructions.add(VirtualRequest.longer(new int[0], 0, length, chance));
        }
    }

    Collection<VirtualGeneration> running() {
        return Collections.unmodifiableCollection(running.values());
    }

    /** Somebody asks something. */
    void ask(String modelId) {
        ask(modelId, (int) chance.spread(10, 1500), (int) chance.spread(5, 150), false);
    }

    /** Somebody asks a little, and nothing may stand in the way of the answer. */
    void demand(String modelId) {
        ask(modelId, 20, 10, true);
    }

    private void ask(String modelId, int prompt, int answer, boolean must) {
        int blocks = world.footprint(modelId).blockCount();
        int agent = !must && chance.happens(ASKED_BY_AGENT) ? chance.below(AGENTS) : AGENTS;
        int[] beginning = agent == AGENTS ? new int[0] : instructions.get(agent);
        VirtualRequest question =
                VirtualRequest.draw(modelId, blocks, beginning, prompt, answer, must, chance);
        RouteQuery wish = RouteQuery.fresh(modelId, question.positions());
        ask(
                question,
                world.anyCoordinator(chance),
                agent == AGENTS ? wish : alike(wish, modelId + " agent " + agent));
    }

    /** Asks for where others with that mark have begun. */
    private RouteQuery alike(RouteQuery wish, String mark) {
        return wish.marked(mark).beginningAt(began.getOrDefault(mark, List.of()));
    }

    private void ask(
            VirtualRequest question, @Nullable VirtualCoordinator gateway, RouteQuery wish) {
        world.tally().asked(question.expected().size());
        if (gateway == null) {
            refused(question, Problem.of(Problem.Kind.NOT_LEADER, "No coordinator is up."));
            return;
        }
        switch (gateway.desk().draw(wish)) {
            case RouteResult.NoRoute(Problem problem, var _) -> refused(question, problem);
            case RouteResult.Found(var route) -> begin(gateway, question, route.ticket());
        }
    }

    private void begin(VirtualCoordinator gateway, VirtualRequest question, SealedTicket ticket) {
        VirtualGeneration answer = new VirtualGeneration(world, gateway, question, ticket);
        if (running.put(answer.id(), answer) != null) {
            throw new InvariantViolation("two answers are called " + answer.id());
        }
        answer.begin(ticket);
        began.put(ticket.ticket().account(), PreferredStage.along(ticket.ticket()));
    }

    private void refused(VirtualRequest question, Problem problem) {
        world.tally().refused(problem.kind());
        if (question.mustSucceed()) {
            throw new InvariantViolation(
                    "the world has healed, and a question is refused: " + problem.message());
        }
    }

    /** An answer is complete, and its session rests along {@code route}: the chat may go on. */
    void finished(VirtualGeneration answer, Ticket route) {
        VirtualRequest said = answer.question();
        boolean goesOn = said.positions() < MOST_CHAT_POSITIONS && chance.happens(GOES_ON);
        if (goesOn && !said.mustSucceed()) {
            long thinks = chance.spread(100, THINKS_MILLIS);
            int boot = answer.gateway().boot();
            world.agenda().after(thinks, () -> goOn(said, answer.gateway(), boot, route));
        }
    }

    /** Whoever answered knows where the session rests, unless it was restarted since. */
    private void goOn(VirtualRequest said, VirtualCoordinator gateway, int boot, Ticket rested) {
        if (!world.asks()) {
            return;
        }
        int blocks = world.footprint(said.modelId()).blockCount();
        VirtualRequest next =
                said.next(blocks, (int) chance.spread(1, 200), (int) chance.spread(5, 100), chance);
        RouteQuery fresh = RouteQuery.fresh(said.modelId(), next.positions());
        world.tally().turn();
        if (!gateway.up() || gateway.boot() != boot) {
            ask(next, world.anyCoordinator(chance), alike(fresh, rested.account()));
            return;
        }
        ask(
                next,
                gateway,
                fresh.marked(rested.account())
                        .goingOnIn(rested.session(), rested.epoch(), PreferredStage.along(rested)));
    }

    void ended(VirtualGeneration answer) {
        running.remove(answer.id());
    }

    /** A worker died; its heads' callers notice, if their connections are closed. */
    void workerDied(VirtualWorker worker, boolean closing) {
        long noticed = chance.between(1, 100);
        List.copyOf(running.values()).forEach(a -> a.workerDied(worker, closing, noticed));
    }

    /** A coordinator died, and with it the answers that ran through it. */
    void gatewayDied(VirtualCoordinator gateway) {
        List.copyOf(running.values()).stream()
                .filter(answer -> answer.gateway() == gateway)
                .forEach(VirtualGeneration::gatewayDied);
    }

    /** Some answer that is under way; null when there is none. */
    @Nullable VirtualGeneration any(SeededRandom which) {
        return running.isEmpty() ? null : which.pick(List.copyOf(running.values()));
    }
}
