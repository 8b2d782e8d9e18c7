package coop.sahkar.donor;

import coop.sahkar.base.Release;
import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.control.CheckpointFiles;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and stops a worker as its donor's controls demand. A pause stops the whole worker in an
 * orderly way, so it frees all memory and needs nothing from the coordinators but a leave.
 *
 * <p>One thread calls {@link #tick}; any thread may read the {@link #status}.
 */
public final class Supervisor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Supervisor.class);

    /** The delay before a worker that failed to resume is started again. */
    static final long RETRY_MILLIS = 30_000;

    /** A crash loses at most this much of the counts. */
    private static final long SAVE_MILLIS = 5 * 60_000;

    /** The pause that is announced for an upgrade, so that the pool waits for this worker. */
    private static final long UPGRADE_SECONDS = 120;

    /**
     * The donor is told when caches have less than one part in this many of the day's writes left.
     */
    private static final int USED_UP_DIVISOR = 20;

    private static final String HANDING_OVER = "Handing over its sessions before its hours end";

    /** The supervised worker, which can be started any number of times. */
    public interface Worker {
        /** Starts it with these limits. */
        void start(Controls controls) throws WorkerException;

        /** Hands its sessions over, and returns when its memory is free. */
        void stop() throws InterruptedException;

        /**
         * The estimated time that other workers need to take over its sessions; 0 if it has none.
         */
        long handoverSeconds();

        /**
         * Starts to hand its layers and sessions over, and returns at once; {@link #stop} follows.
         */
        void beginHandover();

        /** True if it keeps chats of shards that are not loaded, as it does during a pause. */
        boolean hasUnloadedChats();

        /** How far it is from serving. */
        AutoUpgrade.Health health();

        /** True if the machine has changed so that the worker must be restarted. */
        boolean needsRestart();

        /** Tells the pool when the donor's hours end; 0 for never. */
        void announceStop(long inSeconds);

        /** Tells the pool when the machine is lent. */
        void announceTerms(DonorTerms terms);

        /** Marks the coming {@link #stop} as a pause, which ends after this time; 0 if unknown. */
        void announcePause(long resumesInSeconds, boolean shortOfMemory);

        /** What the pool last said; kept during a pause. */
        PoolNotice notice();

        /** The models and layers that it serves, as a line for the donor; empty if none. */
        String layers();

        /** The external engine that it lends instead of layers, also during a pause. */
        Optional<LentEngine> engine();

        /** The tokens that it has computed since this process started. */
        long tokens();

        /** The bytes that it has sent and received since this process started. */
        long trafficBytes();

        /** Its disk writes of today. */
        WriteBudget writes();

        /** True if a coordinator has admitted it. */
        boolean isAttached();

        /** What it is doing, as a line for the donor. */
        String activity();
    }

    /** Keeps the machine awake. */
    public interface Sleep {
        /** Called at every tick, always by the same thread; returns why it fails, if it does. */
        Optional<String> prevent(boolean prevent);
    }

    /** What the donor sees. */
    public record Status(
            String activity,
            Contribution given,
            Controls controls,
            PoolNotice notice,
            String layers,
            Optional<LentEngine> engine) {
        /** Creates the status of a worker that knows nothing about its pool yet. */
        public Status(String activity, Contribution given, Controls controls) {
            this(activity, given, controls, PoolNotice.getDefaultInstance(), "", Optional.empty());
        }
    }

    private final Path folder;
    private final Worker worker;
    private final Conditions conditions;
    private final MemoryPressure memory;
    private final Problems problems;
    private final Time time;
    private final Supplier<ZoneId> zone;
    private final Sleep sleep;
    private final AutoUpgrade upgrade;
    private final Consumer<String> output;
    private Controls controls;
    private Contribution given;
    private long countedTokens;
    private long countedBytes;
    private boolean running;

    /** The end of the hours for which the worker is handing over; null if it is not. */
    private @Nullable Instant handoverUntil;

    private volatile boolean released;
    private Pause pause = Pause.NONE;
    private long retryAtMillis;
    private long savedAtMillis;
    private long tickedAtMillis;
    private long controlsReadAt;
    private @Nullable WorkerState savedState;
    private volatile Status status;

    /**
     * Creates a supervisor; {@link #start} starts the worker.
     *
     * @param folder the worker's data folder
     * @param controls valid controls, which are saved there
     * @param output prints a line for the donor
     */
    public Supervisor(
            Path folder,
            Controls controls,
            Worker worker,
            Sensors sensors,
            Sleep sleep,
            AutoUpgrade upgrade,
            Problems problems,
            Time time,
            Supplier<ZoneId> zone,
            Consumer<String> output) {
        this.folder = folder;
        this.controls = controls;
        this.worker = worker;
        this.conditions = new Conditions(sensors, problems);
        this.problems = problems;
        this.time = time;
        this.zone = zone;
        this.sleep = sleep;
        this.upgrade = upgrade;
        this.output = output;
        this.given = readContribution();
        worker.writes().reset(given.writtenToday());
        this.memory = new MemoryPressure(sensors);
        this.status = new Status("Starting", given, controls);
        this.retryAtMillis = time.monotonicMillis();
        this.savedAtMillis = retryAtMillis;
        this.tickedAtMillis = retryAtMillis;
        conditions.setControls(controls);
    }

    private Contribution readContribution() {
        try {
            return Contribution.read(folder);
        } catch (IOException e) {
            LOG.warn("The counts of tokens and traffic start from zero: {}", e.toString());
            return new Contribution(LocalDate.EPOCH, 0, 0, 0);
        }
    }

    /**
     * Starts the worker, unless it must pause.
     *
     * @throws WorkerException if it cannot start; only later attempts are retried
     */
    public synchronized void start() throws WorkerException, InterruptedException {
        apply(false);
        publish();
    }

    /** A cheap check whether a {@link #tick} is due, so that an idle worker does little. */
    public synchronized boolean isDue() {
        return time.monotonicMillis() - tickedAtMillis >= Conditions.SAMPLE_MILLIS
                || controlsModifiedAt() != controlsReadAt;
    }

    private long controlsModifiedAt() {
        return folder.resolve(Controls.FILE).toFile().lastModified();
    }

    /** Applies changes of the controls, the clock and the machine. */
    public synchronized void tick() throws InterruptedException {
        if (released) {
            return;
        }
        tickedAtMillis = time.monotonicMillis();
        controlsReadAt = controlsModifiedAt();
        boolean restart = worker.needsRestart();
        restart |= reloadControls();
        try {
            apply(restart);
        } catch (WorkerException e) {
            retryAtMillis = time.monotonicMillis() + RETRY_MILLIS;
            problems.report(
                    Problems.Kind.STOPPED,
                    "The worker cannot resume, and keeps trying: " + e.getMessage());
        }
        publish();
    }

    /**
     * Stops supervising, so that the caller can shut the worker down. Waits for a start or stop
     * that is under way; no other start follows.
     */
    public void release() {
        released = true;
        synchronized (this) {
            LOG.debug("supervision has ended; the worker is {}", running ? "running" : "stopped");
            // The donor's stop is no reason to roll an upgrade back.
            upgrade.onHealth(() -> AutoUpgrade.Health.PAUSED);
        }
    }

    public Status status() {
        return status;
    }

    /** Returns true if the new controls need a restart. */
    private boolean reloadControls() {
        try {
            Optional<Controls> saved = Controls.read(folder);
            if (saved.isEmpty()) {
                controls.write(folder); // deleting the file must not lift the limits
                savedState = null;
            }
            Controls before = controls;
            if (!saved.orElse(before).equals(before)) {
                controls = saved.orElseThrow().validate();
                conditions.setControls(controls);
                if (controls.resumes() != before.resumes()) {
                    memory.onDonorResumed();
                }
                retryAtMillis = time.monotonicMillis();
                Stream.of(Limit.values())
                        .filter(limit -> !before.text(limit).equals(controls.text(limit)))
                        .forEach(limit ->
                                output.accept(limit.label() + ": now " + controls.describe(limit)));
            }
            problems.resolve(Problems.Kind.CONTROLS);
            return before.needsRestartFor(controls);
        } catch (NoSuchFileException e) {
            LOG.debug("the data folder is gone; the worker restores it");
        } catch (IOException | IllegalArgumentException e) {
            problems.report(
                    Problems.Kind.CONTROLS,
                    "The worker keeps its previous limits. " + e.getMessage());
        }
        return false;
    }

    private void apply(boolean restart) throws WorkerException, InterruptedException {
        ZonedDateTime now = time.now().atZone(zone.get());
        count(now);
        worker.engine().filter(_ -> running).ifPresent(this::attributeLoad);
        boolean upgrading =
                upgrade.tick(
                        new Release(worker.notice().getSoftware()),
                        controls.number(Limit.AUTO_UPGRADE).orElse(0) == 1,
                        isIdle());
        memory.sample(time.monotonicMillis(), !worker.layers().isEmpty());
        Pause next =
                conditions
                        .pauseReason(now, time.monotonicMillis(), given.trafficBytes())
                        .map(Pause::byDonor)
                        .or(memory::pause)
                        .orElse(upgrading ? Pause.UPGRADING : Pause.NONE);
        if (running
                && (restart
                        || (memory.canLendMore() && isIdle())
                        || next.isPaused()
                        || wereHoursExtended(now))) {
            running = false;
            handoverUntil = null;
            worker.announcePause(
                    next.cause() == Pause.Cause.UPGRADE
                            ? UPGRADE_SECONDS
                            : conditions.secondsUntilResume(now),
                    next.cause() == Pause.Cause.MEMORY);
            worker.stop();
            count(now);
            saveContribution();
            problems.resolve(Problems.Kind.CONNECTION);
            problems.resolve(Problems.Kind.SHARD);
            problems.resolve(Problems.Kind.ENGINE);
            problems.resolve(Problems.Kind.ENGINE_MODELS);
        }
        if (!next.equals(pause)) {
            pause = next;
            output.accept(pause.isPaused() ? pause.message() : "Resuming");
        }
        if (upgrading) {
            upgrade.onStopped();
        }
        if (!running && !released && !pause.isPaused() && time.monotonicMillis() >= retryAtMillis) {
            problems.resolve(Problems.Kind.GPU);
            worker.start(memory.onStart(controls));
            running = true;
            problems.resolve(Problems.Kind.STOPPED);
        }
        if (running) {
            worker.announceStop(conditions.secondsUntilHoursEnd(now));
            worker.announceTerms(conditions.terms(now));
            beginHandoverIfDue(now);
        }
    }

    /**
     * An engine is another program, but its load is the pool's while it has sessions, and while the
     * worker tests a model.
     */
    private void attributeLoad(LentEngine engine) {
        if (engine.status().sessions() > 0 || engine.isTesting()) {
            conditions.onEngineUsed(time.monotonicMillis());
        }
    }

    /** A restart loses cached chats, which at full size take hours to compute again. */
    private boolean isIdle() {
        boolean quiet = worker.handoverSeconds() == 0 && conditions.isIdle(time.monotonicMillis());
        return (!running || quiet) && !worker.hasUnloadedChats();
    }

    /**
     * Starts the handover early enough to be done when the hours end. A worker that a model depends
     * on, or may depend on, serves until the end.
     */
    private void beginHandoverIfDue(ZonedDateTime now) {
        long seconds = conditions.secondsUntilHoursEnd(now);
        if (handoverUntil != null || seconds == 0 || seconds > worker.handoverSeconds()) {
            return;
        }
        PoolNotice notice = worker.notice();
        if (!notice.getPoolName().isEmpty() && notice.getDependentModelsCount() == 0) {
            ZonedDateTime end = now.plusSeconds(seconds + 1); // the seconds are rounded down
            handoverUntil = end.toInstant();
            output.accept(HANDING_OVER);
            worker.announcePause(seconds + conditions.secondsUntilResume(end), false);
            worker.beginHandover();
        }
    }

    /** A handover cannot be taken back, so the worker then restarts. */
    private boolean wereHoursExtended(ZonedDateTime now) {
        if (handoverUntil == null) {
            return false;
        }
        long seconds = conditions.secondsUntilHoursEnd(now);
        return seconds == 0 || now.plusSeconds(seconds).toInstant().isAfter(handoverUntil);
    }

    private void count(ZonedDateTime now) {
        long tokens = worker.tokens();
        long bytes = worker.trafficBytes();
        if (tokens > countedTokens) {
            conditions.onComputed(time.monotonicMillis());
            worker.engine().ifPresent(_ -> conditions.onEngineUsed(time.monotonicMillis()));
        }
        if (now.toLocalDate().isAfter(given.day())) {
            worker.writes().reset(WriteBudget.Written.NOTHING);
        }
        worker.writes().setLimit(controls.number(Limit.DAILY_WRITES));
        given =
                given.plus(
                        now.toLocalDate(),
                        tokens - countedTokens,
                        bytes - countedBytes,
                        worker.writes().written());
        countedTokens = tokens;
        countedBytes = bytes;
    }

    private void publish() {
        upgrade.onHealth(() ->
                running
                        ? worker.health()
                        : pause.isPaused() ? AutoUpgrade.Health.PAUSED : AutoUpgrade.Health.FAILED);
        sleep.prevent(running && conditions.mayKeepAwake(time.monotonicMillis()))
                .ifPresentOrElse(
                        reason ->
                                problems.report(
                                        Problems.Kind.SLEEP,
                                        "This machine may go to sleep while it serves, because %s. Switch automatic sleep off, or accept that with 'sahkar limits --keep-awake no'"
                                                .formatted(reason)),
                        () -> problems.resolve(Problems.Kind.SLEEP));
        new CheckpointFiles(folder)
                .alarm()
                .ifPresentOrElse(
                        alarm ->
                                problems.report(
                                        Problems.Kind.RECORD,
                                        "Alarm: %s. This does not stop the worker; %s."
                                                .formatted(alarm, Problems.RECORD_REMEDY)),
                        () -> problems.resolve(Problems.Kind.RECORD));
        reportShortages();
        PoolNotice notice = worker.notice();
        reportModels(notice);
        String warning = dependencyWarning(notice);
        PoolNotice.Builder shown =
                running ? notice.toBuilder() : notice.toBuilder().setOutage(warning);
        if (!worker.isAttached()) {
            shown.clearActivity();
        }
        String stopped = pause.isPaused() ? pause.message() : "Stopped by a problem";
        status =
                new Status(
                        !running
                                ? stopped
                                : handoverUntil == null ? worker.activity() : HANDING_OVER,
                        given,
                        controls,
                        shown.build(),
                        worker.layers(),
                        worker.engine());
        saveState(
                new WorkerState(
                        pause,
                        controls.pausedUntil(),
                        problems.current(),
                        warning,
                        worker.isAttached(),
                        notice.getModelsList(),
                        status.engine().map(LentEngine::lines).orElse(List.of())));
        if (time.monotonicMillis() - savedAtMillis >= SAVE_MILLIS) {
            saveContribution();
        }
    }

    private void reportModels(PoolNotice notice) {
        if (notice.getModelsCount() > 0 && controls.modelNames(notice, true).isEmpty()) {
            problems.report(
                    Problems.Kind.MODELS,
                    "This machine gets no work, because its limits allow none of the pool's models: %s. Change that with 'sahkar limits --%s'"
                            .formatted(
                                    String.join(", ", controls.modelNames(notice, false)),
                                    controls.isSet(Limit.MODELS)
                                            ? "models NAMES"
                                            : "refuse-models NAMES"));
        } else {
            problems.resolve(Problems.Kind.MODELS);
        }
        List<String> unmatched = controls.unmatchedModels(notice.getModelsList());
        if (unmatched.isEmpty()) {
            problems.resolve(Problems.Kind.UNMATCHED_MODELS);
        } else {
            problems.report(Problems.Kind.UNMATCHED_MODELS, String.join(" ", unmatched));
        }
    }

    private void reportShortages() {
        if (running && memory.lendsLess()) {
            problems.report(
                    Problems.Kind.MEMORY,
                    "The worker lends less memory for as long as other programs need it");
        } else {
            problems.resolve(Problems.Kind.MEMORY);
        }
        if (worker.writes().cacheBytesLeft() < worker.writes().limitBytes() / USED_UP_DIVISOR) {
            problems.report(
                    Problems.Kind.WRITES,
                    "Today's disk writes for cached chats are nearly used up; chats that do not fit in memory are then computed again. 'sahkar limits --daily-writes SIZE' allows more");
        } else {
            problems.resolve(Problems.Kind.WRITES);
        }
    }

    /** Says which models are down without this machine; empty if none. */
    public static String dependencyWarning(PoolNotice notice) {
        return notice.getDependentModelsCount() == 0
                ? ""
                : "Without this machine, the pool cannot serve %s."
                        .formatted(String.join(", ", notice.getDependentModelsList()));
    }

    private void saveState(WorkerState state) {
        if (!state.equals(savedState)) {
            savedState = state;
            try {
                state.write(folder);
            } catch (IOException e) {
                LOG.info("The worker's state cannot be saved: {}", e.toString());
            }
        }
    }

    private void saveContribution() {
        savedAtMillis = time.monotonicMillis();
        try {
            given.write(folder);
        } catch (IOException e) {
            LOG.info("The counts of tokens and traffic cannot be saved: {}", e.toString());
        }
    }

    /** Saves the counts, and the reason if the worker had to stop. The caller closes the worker. */
    @Override
    public synchronized void close() {
        released = true;
        count(time.now().atZone(zone.get()));
        saveContribution();
        Map<Problems.Kind, String> lasting = problems.current();
        lasting.keySet().retainAll(Set.of(Problems.Kind.STOPPED));
        saveState(
                new WorkerState(
                        Pause.NONE,
                        Instant.EPOCH,
                        lasting,
                        "",
                        false,
                        status.notice().getModelsList(),
                        status.engine()
                                .map(lent -> new LentEngine(lent.url(), LentEngine.UNKNOWN).lines())
                                .orElse(List.of())));
    }
}
