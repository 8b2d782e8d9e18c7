package coop.sahkar.coordinator.crash;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.coordinator.BackupRestorer;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.raft.RaftLogScenario;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.testing.TestDefaults;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;

/**
 * Programs for {@link CrashRunner} that cover a coordinator's file operations other than the log.
 */
final class CoordinatorScenarios {
    static final String BACKUP = "pool.backup";
    private static final Caller OPERATOR =
            new Caller("op", "op", true, Role.OPERATOR, Tier.unlimited("member"));

    private CoordinatorScenarios() {}

    /** Starts a coordinator for the first time, creates an API key, and exits. */
    static final class FirstStart {
        private FirstStart() {}

        public static void main(String[] args) {
            ScenarioMain.run(() -> {
                try (Coordinator coordinator = start(Path.of(args[0]))) {
                    FileSteps.attempt(1);
                    createKey(coordinator, 1);
                    FileSteps.acknowledge(1);
                }
            });
        }
    }

    /** Restores a pool from a backup of {@link #stateWithWorkers}. */
    static final class Restore {
        private Restore() {}

        public static void main(String[] args) {
            ScenarioMain.run(() -> {
                restore(Path.of(args[0]));
                FileSteps.acknowledge(1);
            });
        }
    }

    /** Seals one record entry at each of two starts; each stop writes a snapshot. */
    static final class Seal {
        private Seal() {}

        public static void main(String[] args) {
            ScenarioMain.run(() -> {
                for (int number = 1; number <= 2; number++) {
                    try (RatisLog log = openLog(Path.of(args[0]))) {
                        log.propose(
                                new Command.AnnounceCoordinator(
                                        new CoordinatorRecord(
                                                "c" + number, "", FeatureLevel.SUPPORTED, "")));
                        log.propose(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
                        FileSteps.attempt(number);
                        MerkleLog record = log.state().governance().record();
                        log.propose(new Command.SealRecord(record.sealedSize(), record.size()));
                        FileSteps.acknowledge(number);
                    }
                }
            });
        }

        static RatisLog openLog(Path folder) throws IOException {
            SplittableRandom random = new SplittableRandom();
            return RaftLogScenario.open(
                    folder.resolve("log"), () -> new CommandId(0, random.nextLong()));
        }
    }

    /** Writes a backup, then overwrites it with a second one. */
    static final class Backup {
        private Backup() {}

        public static void main(String[] args) {
            ScenarioMain.run(() -> {
                for (int number = 1; number <= 2; number++) {
                    FileSteps.attempt(number);
                    AtomicFiles.write(
                            Path.of(args[0]).resolve(BACKUP),
                            PoolBackup.write(stateWithWorkers(number), 1));
                    FileSteps.acknowledge(number);
                }
            });
        }
    }

    static void restore(Path folder) {
        BackupRestorer.restore(
                folder.resolve("data"),
                "c1",
                new ByteArrayInputStream(PoolBackup.write(stateWithWorkers(2), 1)),
                _ -> Map.of(),
                TestDefaults.TIME);
    }

    static Coordinator start(Path folder) {
        return Coordinator.start(
                CoordinatorOptions.single("c1", folder.resolve("data")), TestDefaults.TIME);
    }

    static void createKey(Coordinator coordinator, int number) {
        coordinator
                .accessControl()
                .accounts()
                .createKey(OPERATOR, "account-" + number, "", "", "", Optional.empty());
    }

    /** Names of the accounts that have a key. */
    static List<String> accountsWithKeys(Coordinator coordinator) {
        return coordinator.accessControl().accounts().listKeys(OPERATOR).stream()
                .map(listed -> listed.account().name())
                .toList();
    }

    static PoolState stateWithWorkers(int workers) {
        return RaftLogScenario.stateAfter(workers);
    }
}
