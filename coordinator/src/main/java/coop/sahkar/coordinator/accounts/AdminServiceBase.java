package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.Command;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.ReplicatedLog;
import java.util.HexFormat;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/** Writes to the log what callers want who may want it. */
abstract sealed class AdminServiceBase permits AccountService, AssemblyService {
    private static final int ID_BYTES = 8;

    final ReplicatedLog log;
    final RandomGenerator random;
    final LongSupplier unixMillis;

    AdminServiceBase(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        this.log = log;
        this.random = random;
        this.unixMillis = unixMillis;
    }

    /** What is proposed must be known to every coordinator. */
    final void require(int level) {
        if (log.state().cluster().level() < level) {
            throw new AccountService.RefusedException(
                    AccountService.Reason.WRONG,
                    "Not every coordinator of the pool knows this yet; give them this release first, and wait a moment.");
        }
    }

    /** Who was refused. */
    static String who(Caller caller) {
        return caller.keyed()
                ? "%s has the role %s".formatted(caller.name(), caller.role().word())
                : "no key was shown";
    }

    /** Waits until it is in the log; a refusal there is one to the caller. */
    final void propose(Command command) {
        log.propose(command)
                .ifPresent(refusal -> {
                    throw new AccountService.RefusedException(
                            refusal.reason() == Refusal.Reason.STALE
                                    ? AccountService.Reason.OVERTAKEN
                                    : AccountService.Reason.WRONG,
                            refusal.message() + ".");
                });
    }

    /** Sixteen random digits. */
    final String id() {
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }
}
