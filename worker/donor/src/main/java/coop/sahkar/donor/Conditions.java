package coop.sahkar.donor;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.DonorTerms;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Decides whether the donor's controls allow the worker to run now. Confined to one thread. */
final class Conditions {
    /** The machine is in use if other programs take more than this share of its CPU or GPU. */
    static final double BUSY_LOAD = 0.25;

    static final long SAMPLE_MILLIS = 2_000;

    /** Load counts only if it lasts this many samples, so that a brief background job does not. */
    static final int BUSY_SAMPLES = 3;

    /** A GPU's reported utilization lags behind the work, including this worker's own. */
    private static final long OWN_GPU_LOAD_MILLIS = 5_000;

    /** Far less than the time after which a machine goes to sleep. */
    static final long POWER_MILLIS = 30_000;

    /** Longer than the gaps within a chat. */
    static final long IDLE_MILLIS = 5 * 60_000;

    private static final long NEVER = Long.MIN_VALUE / 2;
    private static final DateTimeFormatter WHEN =
            DateTimeFormatter.ofPattern("EEE d MMM HH:mm", Locale.ENGLISH);

    private final Sensors sensors;
    private final Problems problems;
    private Controls controls = Controls.NONE;
    private @Nullable Schedule hours;
    private ZonedDateTime hoursCheckedAt = Instant.EPOCH.atZone(ZoneOffset.UTC);
    private Optional<ZonedDateTime> hoursChangeAt = Optional.empty();
    private long sampledAtMillis = NEVER;
    private long computedAtMillis = NEVER;
    private long engineUsedAtMillis = NEVER;
    private long inUseAtMillis = NEVER;
    private int busySamples;
    private boolean onBattery;
    private boolean onMains;
    private long powerReadAtMillis = NEVER;

    Conditions(Sensors sensors, Problems problems) {
        this.sensors = sensors;
        this.problems = problems;
    }

    void setControls(Controls next) {
        controls = next;
        hours = next.isSet(Limit.HOURS) ? Schedule.parse(next.text(Limit.HOURS)) : null;
        hoursCheckedAt = Instant.EPOCH.atZone(ZoneOffset.UTC);
        sampledAtMillis = NEVER;
    }

    /** Records that the worker has just computed, so that GPU load may be its own. */
    void onComputed(long monotonicMillis) {
        computedAtMillis = monotonicMillis;
    }

    /** Records that the worker uses an external engine, so that any load may be the engine's. */
    void onEngineUsed(long monotonicMillis) {
        engineUsedAtMillis = monotonicMillis;
    }

    /** True if the worker has computed nothing for {@link #IDLE_MILLIS}. */
    boolean isIdle(long monotonicMillis) {
        return monotonicMillis - computedAtMillis >= IDLE_MILLIS;
    }

    /** Returns why the worker must not run, as a line for the donor; empty if it may. */
    Optional<String> pauseReason(ZonedDateTime now, long monotonicMillis, long trafficBytes) {
        if (monotonicMillis - sampledAtMillis >= SAMPLE_MILLIS) {
            sample(monotonicMillis);
        }
        Instant pausedUntil = controls.pausedUntil();
        if (pausedUntil.isAfter(now.toInstant())) {
            return Optional.of(
                    pausedUntil.equals(Controls.FOREVER)
                            ? "Paused until you resume"
                            : "Paused until " + WHEN.format(pausedUntil.atZone(now.getZone())));
        }
        if (hours != null && !hours.isOpen(now)) {
            return Optional.of(
                    "Paused outside its hours"
                            + nextChangeOfHours(now)
                                    .map(start -> ", until " + WHEN.format(start))
                                    .orElse(""));
        }
        if (trafficBytes >= controls.number(Limit.MONTHLY_TRAFFIC).orElse(Long.MAX_VALUE)) {
            return Optional.of(
                    "Paused until next month: its %s of traffic are used up"
                            .formatted(controls.describe(Limit.MONTHLY_TRAFFIC)));
        }
        if (onBattery) {
            return Optional.of("Paused while this machine is on battery");
        }
        if (monotonicMillis - inUseAtMillis < controls.number(Limit.WHEN_IDLE).orElse(0)) {
            return Optional.of(
                    "Paused until this machine has been idle for "
                            + controls.describe(Limit.WHEN_IDLE));
        }
        return Optional.empty();
    }

    /** True if the donor lets a running worker keep the machine awake, and it is on mains power. */
    boolean mayKeepAwake(long monotonicMillis) {
        if (controls.number(Limit.KEEP_AWAKE).orElse(1) == 0) {
            return false;
        }
        if (monotonicMillis - powerReadAtMillis >= POWER_MILLIS) {
            powerReadAtMillis = monotonicMillis;
            try {
                onMains = !sensors.isOnBattery();
            } catch (LinkageError | UnsupportedOperationException _) {
                onMains = false; // A battery must not be drained on a guess.
            }
        }
        return onMains;
    }

    /** The seconds until the hours end, at least 1; 0 if they never do. */
    long secondsUntilHoursEnd(ZonedDateTime now) {
        return nextChangeOfHours(now)
                .map(end -> Math.max(1, Duration.between(now, end).toSeconds()))
                .orElse(0L);
    }

    /** The seconds until a pause or the closed hours end, at least 1; 0 if that is not known. */
    long secondsUntilResume(ZonedDateTime now) {
        if (controls.pausedUntil().equals(Controls.FOREVER)) {
            return 0;
        }
        ZonedDateTime pauseEnd = controls.pausedUntil().atZone(now.getZone());
        ZonedDateTime resume = pauseEnd.isAfter(now) ? pauseEnd : now;
        if (hours != null && !hours.isOpen(resume)) {
            resume = hours.nextChange(resume).orElse(now);
        }
        return resume.isAfter(now) ? Math.max(1, Duration.between(now, resume).toSeconds()) : 0;
    }

    /** What the pool should know about when and for what this machine is lent. */
    DonorTerms terms(ZonedDateTime now) {
        return controls.modelTerms().toBuilder()
                .setOpenHours(
                        hours == null
                                ? ByteString.EMPTY
                                : ByteString.copyFrom(hours.openHoursInUtc(now)))
                .setUnloadIdleSeconds(
                        Math.clamp(
                                controls.number(Limit.UNLOAD_IDLE).orElse(0) / 1_000,
                                0,
                                Integer.MAX_VALUE))
                .build();
    }

    private Optional<ZonedDateTime> nextChangeOfHours(ZonedDateTime now) {
        ZonedDateTime minute = now.truncatedTo(ChronoUnit.MINUTES);
        if (!minute.equals(hoursCheckedAt)) {
            hoursCheckedAt = minute;
            hoursChangeAt = hours == null ? Optional.empty() : hours.nextChange(now);
        }
        return hoursChangeAt;
    }

    private void sample(long nowMillis) {
        sampledAtMillis = nowMillis;
        try {
            onBattery = controls.number(Limit.ON_BATTERY).orElse(0) == 1 && sensors.isOnBattery();
            if (controls.isSet(Limit.WHEN_IDLE)) {
                sampleUse(nowMillis);
            } else {
                problems.resolve(Problems.Kind.SENSORS);
            }
        } catch (LinkageError | UnsupportedOperationException e) {
            problems.report(
                    Problems.Kind.SENSORS,
                    "This machine's load and battery cannot be read (%s), so they do not pause the worker; use --hours instead"
                            .formatted(e));
        }
    }

    private void sampleUse(long nowMillis) {
        Optional<Duration> input = sensors.inputIdleTime();
        if (input.isPresent()) {
            inUseAtMillis = Math.max(inUseAtMillis, nowMillis - input.get().toMillis());
        }
        OptionalDouble gpuLoad = sensors.gpuLoad();
        String blind =
                Stream.of(
                                input.isPresent()
                                        ? ""
                                        : "Keyboard and mouse input cannot be seen on this desktop, so only load counts as use; on X11, install xprintidle",
                                gpuLoad.isPresent()
                                        ? ""
                                        : "The GPU's load cannot be read, so it does not count as use; for an NVIDIA card, install nvidia-smi")
                        .filter(line -> !line.isEmpty())
                        .collect(Collectors.joining(". "));
        if (blind.isEmpty()) {
            problems.resolve(Problems.Kind.SENSORS);
        } else {
            problems.report(Problems.Kind.SENSORS, blind);
        }
        boolean busy =
                sensors.otherCpuLoad() > BUSY_LOAD
                        || (nowMillis - computedAtMillis > OWN_GPU_LOAD_MILLIS
                                && gpuLoad.orElse(0) > BUSY_LOAD);
        boolean byEngine = nowMillis - engineUsedAtMillis <= OWN_GPU_LOAD_MILLIS;
        busySamples = busy && !byEngine ? busySamples + 1 : 0;
        if (busySamples >= BUSY_SAMPLES) {
            inUseAtMillis = nowMillis;
        }
    }
}
