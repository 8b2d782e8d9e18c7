package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Assigns workers to members and guests, and checks that a restricted request reaches only their
 * workers. The check uses its own tables, not the tickets or the replicated state that routing
 * uses.
 */
final class VirtualOwners {
    private static final List<String> ACCOUNTS = List.of("asha", "bela", "chen");
    private static final List<String> GUESTS = List.of("dara", "emil");
    private static final List<String> OWNERS =
            Stream.concat(ACCOUNTS.stream(), GUESTS.stream()).toList();
    private static final List<String> ANYONE = List.of(WorkerStandings.ANYONE);

    /** The empty list means the members' workers, since guests need consent. */
    private static final List<List<String>> LISTS =
            List.of(
                    List.of(),
                    List.of(),
                    List.of(WorkerStandings.MEMBERS),
                    List.of(WorkerStandings.MEMBERS, "dara"),
                    List.of("asha"),
                    List.of("asha", "bela"),
                    List.of("bela", "chen"),
                    ACCOUNTS);

    private static final double RESTRICTED_PROBABILITY = 0.6;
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
    private int membersOnly;

    /** The sessions that allow anyone, and that have reached a guest's worker. */
    private final Set<SessionId> atGuests = new HashSet<>();

    VirtualOwners(World world, SeededRandom random) {
        this.world = world;
        this.random = random;
    }

    /**
     * Gives five in six workers an owner. Like a real one, a worker starts only once it is
     * enrolled.
     */
    void enrol(String workerId, Runnable start) {
        int index = random.below(OWNERS.size() + 1);
        if (!world.scenario().servedBy() || index == OWNERS.size()) {
            start.run();
            return;
        }
        ownerByWorker.put(workerId, OWNERS.get(index));
        enrol(workerId, OWNERS.get(index), start);
    }

    private void enrol(String workerId, String owner, Runnable start) {
        VirtualCoordinator coordinator = world.anyCoordinator(random);
        try {
            if (coordinator != null && enrol(coordinator.log(), workerId, owner)) {
                start.run();
                return;
            }
        } catch (LogUnavailableException e) {
            world.trace().log(workerId, "cannot enroll yet");
        }
        world.scheduler().after(RETRY_MILLIS, () -> enrol(workerId, owner, start));
    }

    private static boolean enrol(ReplicatedLog log, String workerId, String owner) {
        AccountRegistry accounts = log.state().accounts();
        List<Command> commands = new ArrayList<>();
        if (!accounts.access().guests().needConsent()) {
            commands.add(new Command.SetAccess(accounts.access().readyForGuests()));
        }
        if (accounts.keys().values().stream()
                .noneMatch(key -> key.accountId().equals("id-" + owner))) {
            commands.addAll(account(owner, GUESTS.contains(owner)));
        }
        commands.add(enrolment(workerId, owner));
        return commands.stream().allMatch(command -> log.propose(command).isEmpty());
    }

    /** Returns the commands that create a guest or a member, with a key. */
    static List<Command> account(String name, boolean guest) {
        var role = guest ? coop.sahkar.governance.Role.GUEST : coop.sahkar.governance.Role.MEMBER;
        String hash = Sha256.hexOf(name.getBytes(StandardCharsets.UTF_8));
        return List.of(
                new Command.PutAccount(
                        new Account("id-" + name, name, role, AccessPolicy.MEMBER, 0)),
                new Command.AddKey(
                        new ApiKey(
                                "key-" + name,
                                hash,
                                "id-" + name,
                                "",
                                1,
                                0,
                                Optional.empty(),
                                "",
                                List.of(),
                                List.of())));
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
                : unrestricted();
    }

    /** Returns the list that allows every worker. */
    List<String> unrestricted() {
        return world.scenario().servedBy() ? ANYONE : List.of();
    }

    List<String> listOf(SessionId session) {
        return restrictions.getOrDefault(session, unrestricted());
    }

    void onStarted(SessionId session, List<String> servedBy) {
        if (!servedBy.equals(unrestricted())) {
            restrictions.put(session, servedBy);
            membersOnly += allowsMembers(servedBy) && servedBy.size() <= 1 ? 1 : 0;
            started++;
        }
    }

    private static boolean allowsMembers(List<String> list) {
        return list.isEmpty() || list.contains(WorkerStandings.MEMBERS);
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
        boolean guest = GUESTS.contains(owner);
        if (!restrictions.containsKey(session)) {
            if (guest) {
                atGuests.add(session);
            }
        } else if (!allowed.contains(owner) && (guest || !allowsMembers(allowed))) {
            world.reportViolation(
                    "session %s is restricted to %s, but reaches worker %s of %s"
                            .formatted(session, allowed, workerId, owner));
        }
    }

    SimulationReport.Restricted counts() {
        return new SimulationReport.Restricted(
                started, finished, repaired, framesChecked, membersOnly, atGuests.size());
    }
}
