package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Assigns workers to accounts, and checks that a restricted request reaches only their workers. The
 * check uses its own tables, not the tickets or the replicated state that routing uses.
 */
final class VirtualOwners {
    private static final List<String> ACCOUNTS = List.of("asha", "bela", "chen");
    private static final List<List<String>> LISTS =
            List.of(List.of("asha"), List.of("asha", "bela"), List.of("bela", "chen"), ACCOUNTS);
    private static final double RESTRICTED_PROBABILITY = 0.5;
    private static final long RETRY_MILLIS = 1000;

    private final World world;
    private final SeededRandom random;
    private final Map<String, String> ownerByWorker = new HashMap<>();

    /** Entries outlive their generations, as late frames and cached prefixes do. */
    private final Map<SessionId, List<String>> restrictions = new HashMap<>();

    private int started;
    private int finished;
    private int repaired;
    private long framesChecked;

    VirtualOwners(World world, SeededRandom random) {
        this.world = world;
        this.random = random;
    }

    /** Gives three in four workers an owner. */
    void onJoined(String workerId) {
        int index = random.below(ACCOUNTS.size() + 1);
        if (world.scenario().servedBy() && index < ACCOUNTS.size()) {
            ownerByWorker.put(workerId, ACCOUNTS.get(index));
            enrol(workerId, ACCOUNTS.get(index));
        }
    }

    private void enrol(String workerId, String owner) {
        VirtualCoordinator coordinator = world.anyCoordinator(random);
        Account account =
                new Account(
                        "id-" + owner,
                        owner,
                        coop.sahkar.governance.Role.MEMBER,
                        AccessPolicy.MEMBER,
                        0);
        try {
            if (coordinator != null
                    && coordinator.log().propose(new Command.PutAccount(account)).isEmpty()
                    && coordinator.log().propose(enrolment(workerId, owner)).isEmpty()) {
                return;
            }
        } catch (LogUnavailableException e) {
            world.trace().log(workerId, "cannot enroll yet");
        }
        world.scheduler().after(RETRY_MILLIS, () -> enrol(workerId, owner));
    }

    static Command enrolment(String workerId, String owner) {
        return new Command.EnrolNode(
                new NodeRecord(Role.WORKER, workerId, 1, new Encoded(new byte[1]), 0)
                        .withOwner("id-" + owner),
                "");
    }

    /** Picks the {@code served_by} list of a new chat. */
    List<String> pickList() {
        return world.scenario().servedBy() && random.happens(RESTRICTED_PROBABILITY)
                ? random.pick(LISTS)
                : List.of();
    }

    List<String> listOf(SessionId session) {
        return restrictions.getOrDefault(session, List.of());
    }

    void onStarted(SessionId session, List<String> servedBy) {
        if (!servedBy.isEmpty()) {
            restrictions.put(session, servedBy);
            started++;
        }
    }

    void onFinished(SessionId session, boolean wasRepaired) {
        if (restrictions.containsKey(session)) {
            finished++;
            repaired += wasRepaired ? 1 : 0;
        }
    }

    /** Checks a message between stages. */
    void checkMessage(String workerId, StageMessage message) {
        switch (message) {
            case StageMessage.Frames(var frames) ->
                    frames.forEach(frame -> checkFrame(workerId, frame.session()));
            case StageMessage.DraftFrames(var frames) ->
                    frames.forEach(frame -> checkFrame(workerId, frame.session()));
            case StageMessage.Tokens(var tokens) ->
                    tokens.forEach(token -> checkReceiver(workerId, token.session()));
            case StageMessage.Open open ->
                    checkReceiver(workerId, open.ticket().ticket().session());
            case HandoverMessage.StandbyOpen(var open) -> checkMessage(workerId, open);
            case HandoverMessage.StandbyRows rows -> checkFrame(workerId, rows.frame().session());
            default -> {} // carries neither tokens nor hidden states
        }
    }

    private void checkFrame(String workerId, SessionId session) {
        framesChecked += restrictions.containsKey(session) ? 1 : 0;
        checkReceiver(workerId, session);
    }

    /** Checks that a worker may receive a session's text or hidden states. */
    void checkReceiver(String workerId, SessionId session) {
        List<String> allowed = listOf(session);
        String owner = ownerByWorker.getOrDefault(workerId, "no account");
        if (!allowed.isEmpty() && !allowed.contains(owner)) {
            world.reportViolation(
                    "session %s is restricted to %s, but reaches worker %s of %s"
                            .formatted(session, allowed, workerId, owner));
        }
    }

    SimulationReport.Restricted counts() {
        return new SimulationReport.Restricted(started, finished, repaired, framesChecked);
    }
}
