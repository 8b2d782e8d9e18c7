package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.proto.v1.MachineDays;
import java.util.Optional;

/** Gives the account page and the worker's page the same view of a machine's history. */
public final class MachineHistories {
    private MachineHistories() {}

    /** Returns a machine's last days; empty if the pool has not counted it yet. */
    public static Optional<MachineDays> of(
            DashboardState dashboard, String workerId, long nowMillis) {
        MachineHistory history = dashboard.histories().get(workerId);
        if (history == null) {
            return Optional.empty();
        }
        MachineDays.Builder days =
                MachineDays.newBuilder()
                        .setAvailability(
                                history.availability(
                                        nowMillis, dashboard.worker(workerId).isOnline()));
        history.lastDays(nowMillis)
                .forEach(day ->
                        days.addTokens(day.tokens())
                                .addOnlineSeconds((int) (day.onlineMillis() / 1_000)));
        return Optional.of(days.build());
    }
}
