package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.governance.reply.OperatorReplies.PolicyValues;
import coop.sahkar.governance.reply.PoolReplies.About;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Checks how a pool treats guests. */
final class GuestCheck {
    private GuestCheck() {}

    /** Returns no findings beyond what the caller may read. */
    static List<Finding> findings(PoolStatus status, PoolHttp pool) {
        List<Finding> findings = new ArrayList<>();
        try {
            About about = pool.get("/v1/about", About.class);
            if (about.lockdown()) {
                findings.add(Finding.of(Urgency.SOON, FindingType.LOCKDOWN_ACTIVE, Map.of()));
            }
            if (about.openSignup() && about.guestIdleDays() == 0) {
                findings.add(Finding.of(Urgency.LATER, FindingType.GUESTS_NEVER_EXPIRE, Map.of()));
            }
            if (status.getWorkersList().stream().anyMatch(WorkerStatus::getGuest)
                    && pool.get("/v1/policy/settings", PolicyValues.class)
                            .value("guests.need_consent")
                            .equals("off")) {
                findings.add(Finding.of(Urgency.SOON, FindingType.GUESTS_SERVE_MEMBERS, Map.of()));
            }
        } catch (CommandFailure _) {
            // Other checks report an unreachable pool.
        }
        return findings;
    }
}
