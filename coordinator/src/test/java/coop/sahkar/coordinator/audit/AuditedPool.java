package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * A simulated pool whose workers are either honest, with rounding differences, or faulty. A model
 * of six layers is split into three shards with the same number of replicas: {@code a1, a2, ... b1,
 * ... c1, ...}.
 */
final class AuditedPool implements ProbeRunner {
    /**
     * The percentage of probes in which two tokens nearly tie, so that honest workers may differ.
     */
    private static final int NEAR_TIE_PERCENT = 8;

    static final int BLOCKS = 6;
    private static final int PROMPT_TOKENS = 16;
    private static final int LOSSY_TOKEN = 2;

    private static final List<String> SHARDS = List.of("a", "b", "c");

    /** How a faulty worker behaves. */
    enum Fault {
        /** Always the same wrong result, as with a corrupt weight. */
        WRONG,
        /** A different wrong result each time, as with faulty memory. */
        GARBAGE,
        /** Wrong in half of the probes. */
        AT_TIMES
    }

    final FakeLog log = new FakeLog();
    final Map<String, Fault> faults = new TreeMap<>();

    /** Honest workers whose output always differs at a near tie, as with 8-bit rows. */
    final Set<String> lossy = new TreeSet<>();

    final Set<String> absent = new TreeSet<>();
    private final int copies;
    private final Random random;
    private final ModelManifest model = Fixtures.model("m", BLOCKS);
    int probes;

    /** What all probes would have cost a user. */
    long probeMicros;

    /** The cost of all users' requests. */
    long useMicros;

    AuditedPool(int copies, long seed) {
        this.copies = copies;
        this.random = new Random(seed);
        log.raiseFeatureLevel();
        log.propose(new PublishModel(model, List.of("http://h/f"), 0, 1));
        serving()
                .keySet()
                .forEach(id -> log.propose(new RegisterWorker(Fixtures.worker(id, 1 << 20, 1))));
    }

    /** The presence and shards of the workers that are not excluded. */
    NavigableMap<String, WorkerPresence> serving() {
        NavigableMap<String, WorkerPresence> serving = new TreeMap<>();
        for (int part = 0; part < SHARDS.size(); part++) {
            for (String id : holders(part)) {
                Span span = new Span(2 * part, 2 * part + 2);
                ShardStatus shard =
                        ShardStatusFixture.of(
                                model.id(),
                                span,
                                Phase.SERVING,
                                1,
                                1,
                                "",
                                512,
                                0,
                                0,
                                0,
                                0,
                                0,
                                ShardStatus.TokenTimings.UNKNOWN);
                serving.put(
                        id,
                        WorkerPresenceFixture.of(
                                id, State.CONNECTED, 1, List.of(shard), 1, Map.of()));
            }
        }
        return serving;
    }

    private List<String> holders(int part) {
        Set<String> excluded = excluded();
        List<String> holders = new ArrayList<>();
        for (int copy = 1; copy <= copies; copy++) {
            String id = SHARDS.get(part) + copy;
            if (!excluded.contains(id) && !absent.contains(id)) {
                holders.add(id);
            }
        }
        return holders;
    }

    Set<String> excluded() {
        return log.state().members().excluded().keySet();
    }

    @Override
    public ProbeResult run(
            ProbeRequest request, Collection<String> avoid, Collection<String> prefer) {
        probes++;
        List<String> route = new ArrayList<>();
        for (int part = 0; part < SHARDS.size(); part++) {
            List<String> candidates = new ArrayList<>(holders(part));
            candidates.removeAll(avoid);
            if (candidates.isEmpty()) {
                return new ProbeResult.NoRoute();
            }
            List<String> preferred = candidates.stream().filter(prefer::contains).toList();
            route.add(
                    preferred.isEmpty()
                            ? candidates.get(random.nextInt(candidates.size()))
                            : preferred.getFirst());
        }
        List<Integer> tokens = new ArrayList<>(output(request, route));
        tokens.addAll(Collections.nCopies(Math.max(0, request.maxTokens() - tokens.size()), 0));
        probeMicros += Work.of(PROMPT_TOKENS, tokens.size(), BLOCKS).micros(LedgerPolicy.DEFAULT);
        return new ProbeResult.Completed(route, PROMPT_TOKENS, tokens, " and why");
    }

    @Override
    public boolean isNearTie(
            ProbeRequest request,
            Collection<String> avoid,
            Collection<String> prefer,
            List<Integer> tokens) {
        return tokens.get(1) == LOSSY_TOKEN;
    }

    private List<Integer> output(ProbeRequest request, List<String> route) {
        int correct = request.hashCode();
        boolean nearTie = Math.floorMod(correct, 100) < NEAR_TIE_PERCENT;
        int wrong = 0;
        for (String worker : route) {
            Fault fault = faults.get(worker);
            if (fault == Fault.WRONG || (fault == Fault.AT_TIMES && random.nextBoolean())) {
                wrong = 31 * wrong + worker.hashCode();
            } else if (fault == Fault.GARBAGE) {
                wrong = random.nextInt();
            }
        }
        int rounding = nearTie ? Math.floorMod(31 * correct + route.hashCode(), 2) : 0;
        boolean isLossy = route.stream().anyMatch(lossy::contains);
        return List.of(correct, isLossy ? LOSSY_TOKEN : rounding, wrong);
    }
}
