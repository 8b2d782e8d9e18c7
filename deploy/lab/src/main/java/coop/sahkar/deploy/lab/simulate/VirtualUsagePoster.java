package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.governance.ledger.UsageBatch;
import java.util.List;
import java.util.Optional;

/**
 * Posts a simulated coordinator's usage to the log. Proposals may be lost, delayed or duplicated,
 * or applied without an acknowledgement. When a coordinator dies, its unposted usage is lost,
 * except for batches in flight.
 */
final class VirtualUsagePoster {
    private static final int MAX_DELAY_MILLIS = 20_000;
    private static final int FAULT_ONE_IN = 20;

    /** The limit for the final flush; more than can be pending. */
    private static final int MAX_BATCHES = 32;

    private final String coordinator;
    private final World world;
    private final VirtualLog.Replica log;
    private final SeededRandom random;
    private UsageBuffer usage;
    private long run;
    private int boot;

    VirtualUsagePoster(
            String coordinator, World world, VirtualLog.Replica log, SeededRandom random) {
        this.coordinator = coordinator;
        this.world = world;
        this.log = log;
        this.random = random;
        this.usage = new UsageBuffer(coordinator, run, _ -> List.of());
    }

    void start() {
        run = random.nextLong();
        usage = new UsageBuffer(coordinator, run, _ -> List.of());
        boot++;
        tick(boot);
    }

    void stop() {
        boot++;
    }

    void record(UsageEvent use) {
        world.invariants().ledgerChecker().onUsage(coordinator, run, use);
        usage.record(use);
    }

    private void tick(int atBoot) {
        if (boot != atBoot) {
            return;
        }
        try {
            Optional<UsageBatch> batch = usage.nextBatch(lastSequence(), world.nowMillis());
            batch.ifPresent(this::propose);
        } catch (LogUnavailableException e) {
            world.trace().log(coordinator, "cannot post its usage: " + e.getMessage());
        }
        world.scheduler().after(world.policy().ledger().usageIntervalMillis(), () -> tick(atBoot));
    }

    private void propose(UsageBatch batch) {
        switch (random.below(FAULT_ONE_IN)) {
            case 0 -> {} // the proposal is lost
            case 1 -> log.propose(new PostUsage(batch)); // the acknowledgement is lost
            case 2 -> proposeLater(batch);
            case 3 -> {
                proposeLater(batch);
                onResult(log.propose(new PostUsage(batch)));
            }
            default -> onResult(log.propose(new PostUsage(batch)));
        }
    }

    private void proposeLater(UsageBatch batch) {
        world.scheduler()
                .after(
                        1 + random.below(MAX_DELAY_MILLIS),
                        () -> {
                            VirtualCoordinator proposer = world.anyCoordinator(random);
                            try {
                                if (proposer != null) {
                                    proposer.log().propose(new PostUsage(batch));
                                }
                            } catch (LogUnavailableException e) {
                                world.trace().log(coordinator, "loses a delayed usage batch");
                            }
                        });
    }

    private void onResult(Optional<Refusal> refusal) {
        if (refusal.isEmpty()) {
            usage.onBatchDone();
        } else if (refusal.get().reason() == Refusal.Reason.STALE) {
            usage.onSequenceConflict(lastSequence());
        } else {
            throw new InvariantViolation("a usage batch is refused: " + refusal.get().message());
        }
    }

    private long lastSequence() {
        return log.state().ledger().lastSequence(coordinator);
    }

    /** Posts all remaining usage after the world has healed, and checks the ledger. */
    void flushAndCheck() {
        for (int i = 0; i < MAX_BATCHES; i++) {
            Optional<UsageBatch> batch = usage.nextBatch(lastSequence(), world.nowMillis());
            if (batch.isEmpty()) {
                world.invariants().ledgerChecker().checkFullyPosted(coordinator, run);
                return;
            }
            onResult(log.propose(new PostUsage(batch.get())));
        }
        throw new InvariantViolation(coordinator + " never runs out of usage batches");
    }
}
