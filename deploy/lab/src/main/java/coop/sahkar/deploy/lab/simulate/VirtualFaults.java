package coop.sahkar.deploy.lab.simulate;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Injects faults: worker churn, crashes, pauses and slowdowns; network partitions, including
 * one-way ones; coordinator restarts and isolation. Each fault ends on its own, or when the world
 * is healed.
 */
final class VirtualFaults {
    /** Tests that the pool recovers models whose only copies are on workers' disks. */
    private static final double POWER_CUTS_PER_MINUTE = 0.3;

    private final World world;
    private final SeededRandom random;
    private final List<ActiveFault> active = new ArrayList<>();
    private boolean healed;
    private int partitions;

    /** A fault that is reverted at most once. */
    private static final class ActiveFault {
        private final Runnable undo;
        private boolean done;

        ActiveFault(Runnable undo) {
            this.undo = undo;
        }

        void revert() {
            if (!done) {
                done = true;
                undo.run();
            }
        }
    }

    VirtualFaults(World world, SeededRandom random) {
        this.world = world;
        this.random = random;
    }

    void start() {
        Scenario scenario = world.scenario();
        scheduleRepeatedly(scenario.faultsPerMinute() / 60, this::injectFault);
        scheduleRepeatedly(
                scenario.replacedPerHour() * scenario.workers() / 3600, this::replaceWorker);
        scheduleRepeatedly(
                scenario.publishersExit() ? POWER_CUTS_PER_MINUTE / 60 : 0, this::cutPower);
    }

    /** Reverts all active faults and stops injecting new ones. */
    void heal() {
        healed = true;
        List.copyOf(active).forEach(ActiveFault::revert);
        active.clear();
    }

    private void scheduleRepeatedly(double perSecond, Runnable action) {
        if (perSecond > 0) {
            world.scheduler()
                    .after(
                            random.millisUntilNext(perSecond),
                            () -> {
                                if (!healed) {
                                    action.run();
                                    scheduleRepeatedly(perSecond, action);
                                }
                            });
        }
    }

    private void revertAfter(long millis, Runnable undo) {
        ActiveFault fault = new ActiveFault(undo);
        active.add(fault);
        world.scheduler()
                .after(
                        millis,
                        () -> {
                            active.remove(fault);
                            fault.revert();
                        });
    }

    private void replaceWorker() {
        VirtualWorker worker = world.anyWorker(random);
        boolean graceful = random.happens(0.5);
        if (worker != null
                && graceful
                && worker.isUp()
                && !worker.isPaused()
                && !worker.isLeaving()) {
            world.resetGapTimers(worker);
            drainAndReplace(worker);
        } else {
            killAndReplace(worker);
        }
    }

    /** Removes a worker, if there is one, without notice, and adds a replacement. */
    void killAndReplace(@Nullable VirtualWorker worker) {
        if (worker != null) {
            recordFault(worker.id, "dies permanently");
            world.resetGapTimers(worker);
            worker.crash(random.happens(0.5));
            world.remove(worker);
        }
        world.scheduler().after(random.between(1, 5000), () -> world.join(0));
    }

    /** Shuts a worker down gracefully and adds a replacement. */
    void drainAndReplace(VirtualWorker worker) {
        if (worker.isLeaving()) {
            return;
        }
        recordFault(worker.id, "leaves permanently");
        worker.leave();
        world.scheduler().after(random.between(1, 5000), () -> world.join(0));
    }

    private void injectFault() {
        VirtualGeneration generation = world.workload().pickRunning(random);
        boolean targeted =
                generation != null && random.happens(world.scenario().targetedFaultFraction());
        VirtualGeneration target = targeted ? generation : null;
        int kind = random.below(target == null ? 10 : 9);
        if (target == null && kind >= 8) {
            injectCoordinatorFault(kind == 8);
            return;
        }
        VirtualWorker worker = target == null ? world.anyWorker(random) : workerOf(target);
        if (worker == null || !worker.isUp() || worker.isPaused()) {
            return;
        }
        world.resetGapTimers(worker);
        switch (kind) {
            case 0, 1 -> crash(worker, kind == 0);
            case 2 -> stall(worker);
            case 3 -> cutControlPath(worker);
            case 4 -> partition();
            case 5 -> injectDiskFault(worker);
            case 6 -> slowCpu(worker);
            case 7 -> drainAndReplace(worker);
            default -> breakLink(generation);
        }
    }

    /** Crashes every machine; they restart one by one. */
    private void cutPower() {
        recordFault("world", "loses power");
        world.resetAllGapTimers();
        world.coordinators().stream().filter(VirtualCoordinator::isUp).forEach(this::restart);
        List.copyOf(world.workers()).stream()
                .filter(VirtualWorker::isUp)
                .forEach(worker -> crash(worker, false));
    }

    private @Nullable VirtualWorker workerOf(VirtualGeneration generation) {
        List<String> route = generation.workers();
        return route.isEmpty() ? null : world.worker(random.pick(route));
    }

    /**
     * Resets the link between two adjacent stages of a running generation, or cuts one direction.
     */
    private void breakLink(@Nullable VirtualGeneration generation) {
        List<String> route = generation == null ? List.of() : generation.workers();
        if (route.size() < 2) {
            return;
        }
        int index = random.below(route.size());
        VirtualWorker first = world.worker(route.get(index));
        VirtualWorker second = world.worker(route.get((index + 1) % route.size()));
        if (first == null || second == null || first == second) {
            return;
        }
        if (random.happens(0.3)) {
            recordFault(first.id, "loses its link to " + second.id);
            world.ring().reset(first, second);
            return;
        }
        VirtualWorker from = random.happens(0.7) ? first : second;
        VirtualWorker to = from == first ? second : first;
        recordFault(from.id, "cannot reach " + to.id);
        world.ring().cutOneWay(from, to);
        revertAfter(random.logUniform(200, 60_000), () -> world.ring().healOneWay(from, to));
    }

    private void slowCpu(VirtualWorker worker) {
        recordFault(worker.id, "computes slowly");
        worker.slowness((double) random.logUniform(3, 100));
        revertAfter(random.logUniform(2000, 60_000), () -> worker.slowness(1));
    }

    private void crash(VirtualWorker worker, boolean closesConnections) {
        recordFault(worker.id, closesConnections ? "is killed" : "loses power");
        worker.crash(closesConnections);
        revertAfter(
                random.logUniform(200, 60_000),
                () -> {
                    if (world.has(worker)) {
                        world.trace().log(worker.id, "restarts after a crash");
                        worker.start();
                    }
                });
    }

    private void stall(VirtualWorker worker) {
        recordFault(worker.id, "is paused");
        worker.pause();
        revertAfter(
                random.logUniform(100, 60_000),
                () -> {
                    if (world.has(worker) && worker.isPaused()) {
                        world.trace().log(worker.id, "is resumed");
                        worker.resume();
                    }
                });
    }

    private void cutControlPath(VirtualWorker worker) {
        boolean up = random.happens(0.5);
        ControlPath path = random.pick(worker.paths());
        recordFault(
                worker.id, (up ? "cannot reach " : "cannot receive from ") + path.coordinator.id);
        changeConnectivity(
                worker,
                () -> {
                    if (up) {
                        path.cutUp();
                    } else {
                        path.cutDown();
                    }
                });
        revertAfter(
                random.logUniform(200, 60_000),
                () ->
                        changeConnectivity(
                                worker,
                                () -> {
                                    if (up) {
                                        path.healUp();
                                    } else {
                                        path.healDown();
                                    }
                                }));
    }

    private void partition() {
        List<VirtualWorker> isolated =
                world.workers().stream().filter(_ -> random.happens(0.3)).toList();
        recordFault("network", "cuts off " + isolated.size() + " workers");
        long bit = 1L << (partitions++ % Long.SIZE);
        isolated.forEach(worker -> worker.partitionMask(worker.partitionMask() | bit));
        world.ring().onPartitionsChanged();
        for (VirtualWorker worker : isolated) {
            world.resetGapTimers(worker);
            changeConnectivity(
                    worker,
                    () ->
                            worker.paths()
                                    .forEach(path -> {
                                        path.cutUp();
                                        path.cutDown();
                                    }));
        }
        revertAfter(
                random.logUniform(200, 60_000),
                () -> {
                    isolated.forEach(worker -> rejoin(worker, bit));
                    world.ring().onPartitionsChanged();
                });
    }

    private static void rejoin(VirtualWorker worker, long bit) {
        worker.partitionMask(worker.partitionMask() & ~bit);
        changeConnectivity(
                worker,
                () ->
                        worker.paths()
                                .forEach(path -> {
                                    path.healUp();
                                    path.healDown();
                                }));
    }

    private static void changeConnectivity(VirtualWorker worker, Runnable action) {
        boolean wasAvailable = worker.isAvailable();
        action.run();
        worker.updateCoverage(wasAvailable);
    }

    private void injectDiskFault(VirtualWorker worker) {
        if (random.happens(0.7)) {
            slowDisk(worker);
            return;
        }
        recordFault(worker.id, "has a full disk");
        worker.setDiskFull(true);
        revertAfter(random.logUniform(1000, 60_000), () -> worker.setDiskFull(false));
    }

    private void slowDisk(VirtualWorker worker) {
        recordFault(worker.id, "has a slow disk");
        worker.setSlowDisk(true);
        revertAfter(random.logUniform(5000, 120_000), () -> worker.setSlowDisk(false));
    }

    private void injectCoordinatorFault(boolean restarts) {
        VirtualCoordinator coordinator = world.anyCoordinator(random);
        if (coordinator == null) {
            return;
        }
        world.resetAllGapTimers();
        if (restarts) {
            restart(coordinator);
        } else {
            recordFault(coordinator.id, "is isolated from the other coordinators");
            coordinator.log().setIsolated(true);
            revertAfter(
                    random.logUniform(200, 30_000),
                    () -> {
                        world.resetAllGapTimers();
                        coordinator.log().setIsolated(false);
                    });
        }
    }

    private void restart(VirtualCoordinator coordinator) {
        recordFault(coordinator.id, "is restarted");
        coordinator.crash();
        revertAfter(
                random.logUniform(100, 20_000),
                () -> {
                    world.resetAllGapTimers();
                    coordinator.start();
                });
    }

    private void recordFault(String subject, String event) {
        world.trace().log(subject, event);
        String[] words = event.split(" ", 3);
        world.stats().recordFault(words.length > 1 ? words[0] + " " + words[1] : event);
    }
}
