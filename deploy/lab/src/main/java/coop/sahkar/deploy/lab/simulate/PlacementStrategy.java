package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.state.command.Command;
import java.util.List;
import java.util.SortedMap;

/** Decides on placements for one run of a coordinator. Tests substitute faulty strategies. */
interface PlacementStrategy {
    /** Returns the commands to propose. */
    List<Command> decide(PlacementSnapshot snapshot);

    /** The number of plans made so far. */
    long plansMade();

    /** The reason why each incomplete model cannot be placed, by model id. */
    SortedMap<String, String> shortfalls();

    /** The shards to download ahead of a change, by worker id. */
    SortedMap<String, List<HeldShard>> prefetches();

    /** The production planner. */
    static PlacementStrategy production() {
        PlacementController decision = new PlacementController();
        return new PlacementStrategy() {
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
