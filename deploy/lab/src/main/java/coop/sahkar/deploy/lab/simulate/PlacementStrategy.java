package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.placement.Move;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.state.command.Command;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Decides on placements for one coordinator. Tests substitute faulty strategies. */
interface PlacementStrategy {
    /** Returns the commands to propose. */
    List<Command> decide(PlacementSnapshot snapshot);

    /** The number of plans made so far. */
    long plansMade();

    /** The reason why each incomplete model cannot be placed, by model id. */
    SortedMap<String, String> shortfalls();

    /** The shards to download ahead of a change, by worker id. */
    SortedMap<String, List<HeldShard>> prefetches();

    /** What each model that is off its target does or waits for, by model id. */
    Map<String, Move> moves();

    /** The shards that new sessions avoid, by worker id. */
    default Map<String, List<ShardKey>> outgoing() {
        return Map.of();
    }

    /** Loses all that a coordinator does not save. */
    void restart();

    /** The production planner. */
    static PlacementStrategy production() {
        return new PlacementStrategy() {
            private final SortedMap<String, Long> waitStarts = new TreeMap<>();
            private PlacementController decision = Invariants.strictController(waitStarts);

            @Override
            public Map<String, List<ShardKey>> outgoing() {
                return decision.outgoing();
            }

            @Override
            public void restart() {
                decision = Invariants.strictController(waitStarts);
            }

            @Override
            public Map<String, Move> moves() {
                return decision.moves();
            }

            @Override
            public List<Command> decide(PlacementSnapshot snapshot) {
                return decision.decide(snapshot);
            }

            @Override
            public long plansMade() {
                return decision.plansMade();
            }

            @Override
            public SortedMap<String, String> shortfalls() {
                return decision.shortfalls();
            }

            @Override
            public SortedMap<String, List<HeldShard>> prefetches() {
                return decision.prefetches();
            }
        };
    }
}
