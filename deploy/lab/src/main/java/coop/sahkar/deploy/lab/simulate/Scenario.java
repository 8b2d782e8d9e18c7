package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.VotingRules;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.stage.EngineLimits;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The parameters of a simulation. Everything else is derived from the seed.
 *
 * @param seed the source of all randomness
 * @param workers the number of workers at any time
 * @param models the number of published models
 * @param coordinators the number of coordinators
 * @param faultMillis the duration of the fault injection phase
 * @param healMillis the fault-free time after that, before liveness is checked
 * @param replacedPerHour the fraction of workers that leave permanently and are replaced per hour
 * @param faultsPerMinute the rate of crashes, stalls, partitions and restarts
 * @param generationsPerSecond the request rate
 * @param targetedFaultFraction the fraction of faults that target workers and links of a running
 *     generation
 * @param logBytes the memory for all boundary logs of one worker
 * @param logPages disk pages that the boundary logs may spill to; 0 for none
 * @param planIntervalMillis how often a coordinator reconsiders the placement
 * @param publishersExit whether publishers exit once workers hold their model, and return to
 *     reshard it
 * @param policy the pool's policy
 * @param servedBy whether accounts own workers, and some requests are restricted to them
 * @param realSize the sizes of an agent's session, whose turns and faults replace the random ones;
 *     null for small requests
 */
public record Scenario(
        long seed,
        int workers,
        int models,
        int coordinators,
        long faultMillis,
        long healMillis,
        double replacedPerHour,
        double faultsPerMinute,
        double generationsPerSecond,
        double targetedFaultFraction,
        long logBytes,
        int logPages,
        int planIntervalMillis,
        boolean publishersExit,
        Policy policy,
        boolean servedBy,
        @Nullable RealSize realSize) {
    /** Below this many workers, all invariants are checked after every event. */
    private static final int LARGE_POOL_WORKERS = 60;

    /** Large enough that simulated boundary logs never evict. */
    private static final long FULL_LOG_BYTES = LogStorage.MEMORY_BYTES;

    private static final int SHORT_PREFIX_CACHE_MILLIS = 20_000;
    private static final int LONG_PREFIX_CACHE_MILLIS = 300_000;
    private static final long IDLE_MILLIS = 60_000;
    private static final int MAX_WORKERS = 20_000;
    private static final int MAX_MODELS = 1000;
    private static final long MINUTE = TimeUnit.MINUTES.toMillis(1);

    /**
     * Validates the parameters.
     *
     * @throws IllegalArgumentException naming the parameter that is out of range
     */
    public Scenario {
        checkRange("workers", workers, 1, MAX_WORKERS);
        checkRange("models", models, 1, MAX_MODELS);
        checkRange("coordinators", coordinators, 1, 9);
    }

    /** A small pool with many faults, different for every seed. */
    public static Scenario small(long seed) {
        SeededRandom random = new SeededRandom(seed);
        int workers = (int) random.logUniform(2, 30);
        return new Scenario(
                seed,
                workers,
                (int) random.logUniform(1, 5),
                random.happens(0.5) ? 1 : 3,
                random.between(3, 8) * MINUTE,
                3 * MINUTE,
                random.happens(0.3) ? 0 : random.logUniform(1, 10),
                random.logUniform(1, 12),
                random.nextDouble() * 2,
                0.2,
                FULL_LOG_BYTES,
                0,
                100,
                false,
                Policy.DEFAULT,
                false,
                null);
    }

    /**
     * A few workers whose disks hold the only copies of one or two models, with few requests.
     * Different for every seed.
     */
    public static Scenario withoutPublishers(long seed) {
        SeededRandom random = new SeededRandom(seed ^ Long.MIN_VALUE);
        return new Scenario(
                seed,
                (int) random.logUniform(2, 8),
                (int) random.logUniform(1, 2),
                random.happens(0.5) ? 1 : 3,
                random.between(3, 6) * MINUTE,
                3 * MINUTE,
                random.happens(0.7) ? 0 : random.logUniform(1, 10),
                random.logUniform(3, 15),
                0.1,
                0.2,
                FULL_LOG_BYTES,
                0,
                100,
                true,
                Policy.DEFAULT,
                false,
                null);
    }

    /**
     * A smaller pool in which faults keep hitting running generations, different for every seed.
     */
    public static Scenario rough(long seed) {
        SeededRandom random = new SeededRandom(~seed);
        return new Scenario(
                seed,
                (int) random.logUniform(3, 14),
                (int) random.logUniform(1, 2),
                random.happens(0.5) ? 1 : 3,
                random.between(60, 150) * 1000,
                3 * MINUTE,
                random.happens(0.5) ? 0 : random.logUniform(1, 20),
                random.logUniform(5, 40),
                0.5 + random.nextDouble() * 3,
                0.8,
                random.pick(List.of(0L, 512L, 4096L, FULL_LOG_BYTES)),
                random.pick(List.of(0, 20, 1000, 100_000)),
                100,
                false,
                Policy.DEFAULT,
                false,
                null);
    }

    /** A pool of a given size with steady churn and occasional faults. */
    public static Scenario sized(long seed, int workers, int models, double hours) {
        boolean large = workers >= LARGE_POOL_WORKERS;
        return new Scenario(
                seed,
                workers,
                models,
                large ? 1 : 3,
                (long) (hours * TimeUnit.HOURS.toMillis(1)),
                3 * MINUTE,
                0.5,
                2,
                2,
                0.2,
                FULL_LOG_BYTES,
                0,
                large ? 500 : 100,
                false,
                Policy.DEFAULT,
                false,
                null);
    }

    /** An agent on a large model between homes, with sizes that differ for every seed. */
    public static Scenario realSize(long seed) {
        return realSize(seed, RealSize.random(new SeededRandom(seed)));
    }

    static Scenario realSize(long seed, RealSize size) {
        return new Scenario(
                seed,
                RealSize.WORKERS,
                1,
                1,
                MINUTE,
                3 * MINUTE,
                0,
                0,
                0,
                0,
                FULL_LOG_BYTES,
                RealSize.LOG_PAGES,
                1000,
                false,
                Policy.DEFAULT,
                false,
                size);
    }

    /**
     * Returns a copy in which some requests have a {@code served_by} list. Checks are off, since
     * none is simulated and requests would avoid unchecked guests.
     */
    public Scenario withServedBy() {
        return new Scenario(
                seed,
                workers,
                models,
                coordinators,
                faultMillis,
                healMillis,
                replacedPerHour,
                faultsPerMinute,
                generationsPerSecond,
                targetedFaultFraction,
                logBytes,
                logPages,
                planIntervalMillis,
                publishersExit,
                new PolicySettings(policy, AccessPolicy.PUBLIC, VotingRules.DEFAULT)
                        .with("pool.audit_interval_millis", "0")
                        .policy(),
                true,
                realSize);
    }

    /** The workers' engine limits. Small scenarios drop abandoned sessions sooner. */
    EngineLimits engineLimits() {
        return realSize == null
                ? EngineLimits.builder().idleMillis(IDLE_MILLIS).build()
                : EngineLimits.DEFAULT;
    }

    /** How long workers cache a session for its next turn. Some random turns arrive later. */
    int prefixCacheMillis() {
        return realSize == null ? SHORT_PREFIX_CACHE_MILLIS : LONG_PREFIX_CACHE_MILLIS;
    }

    boolean checksEveryEvent() {
        return workers < LARGE_POOL_WORKERS;
    }

    private static void checkRange(String name, int value, int min, int max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "%s is %d but must lie between %d and %d".formatted(name, value, min, max));
        }
    }
}
