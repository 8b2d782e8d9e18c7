package coop.sahkar.deploy.lab.faults;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * The replicated registers that the test clients use: policy settings (every write has a unique
 * value), account tiers, and keys (active or absent). None of them limits what the clients can do.
 * Thread-safe.
 */
final class Registers {
    /** The value of a usable key. */
    static final String ACTIVE = "good";

    /** The value of a key that is not yet created, is revoked, or was purged after revocation. */
    static final String ABSENT = "gone";

    private static final int TIERS = 6;
    private static final int ACCOUNTS = 3;

    /** Key listings are checked only for this many of the newest keys. */
    private static final int RECENT_KEYS = 40;

    private static final long VALUES_PER_RUN = 1_000_000;
    private static final String RELAY_SETTING = "pool.relay_bytes_per_second";
    private static final long MIN_RELAY_BYTES_PER_SECOND = 1 << 20;

    private final List<String> settings = new ArrayList<>();
    private final List<String> tiers = IntStream.range(0, TIERS).mapToObj(i -> "r" + i).toList();
    private final Deque<String> recent = new ArrayDeque<>(); // guarded by itself
    private final int runId;
    private final AtomicLong values;
    private final AtomicLong keys = new AtomicLong();

    /**
     * Creates the registers.
     *
     * @param runId distinguishes this run's values and keys from those of other runs in the same
     *     pool
     */
    Registers(int runId) {
        this.runId = runId;
        this.values = new AtomicLong(runId * VALUES_PER_RUN);
        settings.add(RELAY_SETTING);
        tiers.forEach(tier -> settings.add("tiers.%s.tokens_per_day".formatted(tier)));
    }

    /** The names of the policy settings. */
    List<String> settings() {
        return settings;
    }

    String randomSetting(RandomGenerator random) {
        return settings.get(random.nextInt(settings.size()));
    }

    /** Returns a value that the setting has never had. */
    String freshValue(String setting) {
        long value = values.incrementAndGet();
        return Long.toString(
                setting.equals(RELAY_SETTING) ? MIN_RELAY_BYTES_PER_SECOND + value : value);
    }

    /** The account names. */
    List<String> accounts() {
        return IntStream.range(0, ACCOUNTS).mapToObj(i -> "a" + i).toList();
    }

    String randomAccount(RandomGenerator random) {
        return accounts().get(random.nextInt(ACCOUNTS));
    }

    String randomTier(RandomGenerator random) {
        return tiers.get(random.nextInt(TIERS));
    }

    /** Allocates a label for a new key and starts its history. */
    String newKey(HistoryRecorder histories) {
        String label = "k%d-%d".formatted(runId, keys.incrementAndGet());
        histories.addRegister(keyRegister(label), ABSENT);
        synchronized (recent) {
            recent.add(label);
            if (recent.size() > RECENT_KEYS) {
                recent.remove();
            }
        }
        return label;
    }

    /** The labels of the newest keys. */
    List<String> recentKeys() {
        synchronized (recent) {
            return List.copyOf(recent);
        }
    }

    /** The register name of a key. */
    static String keyRegister(String label) {
        return "key " + label;
    }

    /** The register name of an account's tier. */
    static String tierRegister(String account) {
        return "tier of account " + account;
    }
}
