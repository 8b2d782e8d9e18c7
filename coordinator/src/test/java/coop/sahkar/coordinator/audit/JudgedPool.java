package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.Command.PublishModel;
import coop.sahkar.coordinator.state.Command.RegisterWorker;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * A pool whose workers are honest, but round differently, or not honest. A model of six blocks is
 * cut in three parts, each held by as many workers: {@code a1, a2, ... b1, ... c1, ...}.
 */
final class JudgedPool implements ProbeRunner {
    /** In so many questions of a hundred two words are nearly even, and machines may differ. */
    private static final int NEARLY_EVEN = 8;

    private static final List<String> PARTS = List.of("a", "b", "c");

    /** What a worker does that is not honest. */
    enum Fault {
        /** It always gets the same wrong result, as with a broken weight. */
        WRONG,
        /** Each time another one, as with broken memory. */
        GARBAGE,
        /** Wrong in half of its answers. */
        AT_TIMES
    }

    final FakeLog log = new FakeLog();
    final Map<String, Fault> faults = new TreeMap<>();
    final Set<String> absent = new TreeSet<>();
    private final int copies;
    private final Random random;
    private final ModelManifest model = Fixtures.model("m", 6);
    int asked;

    JudgedPool(int copies, long seed) {
        this.copies = copies;
        this.random = new Random(seed);
        log.raise();
        log.propose(new PublishModel(model, List.of("http://h/f"), 0, 1));
        serving()
                .keySet()
                .forEach(id -> log.propose(new RegisterWorker(Fixtures.worker(id, 1 << 20, 1))));
    }

    /** Who serves what, of those that are not excluded. */
    NavigableMap<String, WorkerPresence> serving() {
        NavigableMap<String, WorkerPresence> serving = new TreeMap<>();
        for (int part = 0; part < PARTS.size(); part++) {
            for (String id : holders(part)) {
                Span span = new Span(2 * part, 2 * part + 2);
                ShardStatus shard =
                        new ShardStatus(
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
                        new WorkerPresence(id, State.CONNECTED, 1, List.of(shard), 1, Map.of()));
            }
        }
        return serving;
    }

    private List<String> holders(int part) {
        Set<String> excluded = excluded();
        List<String> holders = new ArrayList<>();
        for (int copy = 1; copy <= copies; copy++) {
            String id = PARTS.get(part) + copy;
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
            ProbeRequest question, Collection<String> avoid, Collection<String> prefer) {
        asked++;
        List<String> chain = new ArrayList<>();
        for (int part = 0; part < PARTS.size(); part++) {
            List<String> may = new ArrayList<>(holders(part));
            may.removeAll(avoid);
            if (may.isEmpty()) {
                return new ProbeResult.NoRoute();
            }
            List<String> kept = may.stream().filter(prefer::contains).toList();
            chain.add(kept.isEmpty() ? may.get(random.nextInt(may.size())) : kept.getFirst());
        }
        return new ProbeResult.Completed(chain, answer(question, chain), " and why");
    }

    private List<Integer> answer(ProbeRequest question, List<String> chain) {
        int right = question.hashCode();
        boolean nearlyEven = Math.floorMod(right, 100) < NEARLY_EVEN;
        int wrong = 0;
        for (String worker : chain) {
            Fault fault = faults.get(worker);
            if (fault == Fault.WRONG || (fault == Fault.AT_TIMES && random.nextBoolean())) {
                wrong = 31 * wrong + worker.hashCode();
            } else if (fault == Fault.GARBAGE) {
                wrong = random.nextInt();
            }
        }
        int rounding = nearlyEven ? Math.floorMod(31 * right + chain.hashCode(), 2) : 0;
        return List.of(right, rounding, wrong);
    }
}
