package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;

/** Checks how a pool treats guests. A pool of an older release reports none of these fields. */
final class GuestCheck {
    private GuestCheck() {}

    /** Returns no findings beyond what the caller may read. */
    static List<Finding> findings(PoolStatus status, PoolHttp pool) {
        List<Finding> findings = new ArrayList<>();
        try {
            JsonNode about = pool.get("/v1/about");
            if (about.path("lockdown").asBoolean(false)) {
                findings.add(Finding.of(Urgency.SOON, FindingType.LOCKDOWN_ACTIVE, Map.of()));
            }
            if (about.path("open_signup").asBoolean(false)
                    && about.path("guest_idle_days").asInt(-1) == 0) {
                findings.add(Finding.of(Urgency.LATER, FindingType.GUESTS_NEVER_EXPIRE, Map.of()));
            }
            if (status.getWorkersList().stream().anyMatch(WorkerStatus::getGuest)
                    && pool.get("/v1/policy/settings")
                            .at("/settings/guests.need_consent")
                            .asString("")
                            .equals("off")) {
                findings.add(Finding.of(Urgency.SOON, FindingType.GUESTS_SERVE_MEMBERS, Map.of()));
            }
        } catch (CommandFailure _) {
            // Other checks report an unreachable pool.
        }
        return findings;
    }
}
