package coop.sahkar.deploy.simulate;

import coop.sahkar.coordinator.placement.PlacementController;
import coop.sahkar.coordinator.placement.PlacementSnapshot;
import coop.sahkar.coordinator.state.Command;
import java.util.List;
import java.util.SortedMap;

/** What decides on placements in a coordinator, from its start to its end. */
interface PlacementStrategy {
    /** What to propose now. */
    List<Command> decide(PlacementSnapshot sight);

    /** Plans made since it began. */
    long plansMade();

    /** Why models cannot be placed whole, by model id. */
    SortedMap<String, String> shortfalls();

    /** What decides in production. */
    static PlacementStrategy production() {
        PlacementController decision = new PlacementController();
        return new PlacementStrategy() {
            @Override
            public List<Command> decide(PlacementSnapshot sight) {
                return decision.decide(sight);
            }

            @Override
            public long plansMade() {
                return decision.plansMade();
            }

            @Override
            public SortedMap<String, String> shortfalls() {
                return decision.shortfalls();
            }
        };
    }
}
