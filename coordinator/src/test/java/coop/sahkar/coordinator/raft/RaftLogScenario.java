package coop.sahkar.coordinator.raft;

import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.crash.FileSteps;
import coop.sahkar.coordinator.crash.ScenarioMain;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;

/**
 * A crash-test scenario for the Raft log: commands and restarts, from the first start on. Each
 * restart writes a snapshot, starts a segment, purges the previous one, and deletes everything
 * older than two snapshots. The n-th command registers worker n.
 */
public final class RaftLogScenario {
    private static final int STARTS = 3;
    private static final int START_MILLIS = 30_000;

    /** Which worker the calling thread registers. */
    private static final ThreadLocal<Integer> WORKER_NUMBER = ThreadLocal.withInitial(() -> 0);

    private RaftLogScenario() {}

    public static void main(String[] args) {
        ScenarioMain.run(() -> {
            for (int number = 1; number <= STARTS; number++) {
                try (RatisLog log = open(Path.of(args[0]))) {
                    FileSteps.attempt(number);
                    register(log, number);
                    FileSteps.acknowledge(number);
                }
            }
        });
    }

    /** Opens the log and waits until all committed entries are applied. */
    public static RatisLog open(Path folder) throws IOException {
        return open(folder, () -> id(WORKER_NUMBER.get()));
    }

    public static RatisLog open(Path folder, Supplier<CommandId> ids) throws IOException {
        RaftNode.Address self = new RaftNode.Address("c1", "127.0.0.1", FreePort.pick());
        return RatisLog.start(
                new RaftNode(Identity.DEFAULT_GROUP, self, List.of(self), true),
                folder,
                ids,
                START_MILLIS,
                Transport.OPEN,
                TestDefaults.TIME);
    }

    private static CommandId id(int number) {
        return new CommandId(1, number);
    }

    private static RegisterWorker command(int number) {
        return new RegisterWorker(Fixtures.worker("w%03d".formatted(number), 1, 1));
    }

    /** Registers the n-th worker. */
    public static void register(RatisLog log, int number) {
        WORKER_NUMBER.set(number);
        log.propose(command(number))
                .ifPresent(refusal -> {
                    throw new LogUnavailableException(refusal.message());
                });
    }

    /** Returns the expected state after that many commands. */
    public static PoolState stateAfter(int commands) {
        PoolState state = PoolState.EMPTY;
        for (int number = 1; number <= commands; number++) {
            LoggedCommand logged = new LoggedCommand(id(number), command(number));
            state = Transition.apply(state, logged).state();
        }
        return state;
    }
}
