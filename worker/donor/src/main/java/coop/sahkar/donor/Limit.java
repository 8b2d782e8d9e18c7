package coop.sahkar.donor;

import coop.sahkar.governance.SettingParser;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.worker.agent.config.GpuOffload;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The limits that a donor can set, and the machine's name. Values are kept as they were typed. */
public enum Limit {
    MEMORY("Memory", "what this machine can spare", "8 GB"),
    VRAM("GPU memory", "most of what is free", "6 GB"),
    GPU("GPU layers", "auto", "off"),
    GPU_CARDS("GPU cards", "all", "RTX 3060, Vulkan1"),
    THREADS("Threads", "one per core", "4"),
    DISK("Disk space for layers", "twice the lent memory, at least 46.6 GiB", "100 GB"),
    LOG_DISK("Disk space for hidden states", "8.0 GiB", "500 MB"),
    CACHE_DISK("Disk space for cached chats", "16.0 GiB", "5 GB"),
    DAILY_WRITES("Disk writes per day", "twice the space for layers, at least 100 GiB", "20 GB"),
    UPLOAD("Upload rate", "no limit", "10 Mbit/s"),
    MONTHLY_TRAFFIC("Monthly traffic", "no limit", "200 GB"),
    HOURS("Hours", "always", "Mon-Fri 22:00-7:00; Sat, Sun"),
    WHEN_IDLE("Only when idle for", "off", "10 min"),
    ON_BATTERY("On battery", "run", "pause"),
    KEEP_AWAKE("Keep awake on mains power", "yes", "no"),
    UNLOAD_IDLE("Unload idle models after", "off", "30 min"),
    MODELS("Only these models", "all", "qwen3, gemma"),
    REFUSE_MODELS("Never these models", "none", "llama"),
    AUTO_UPGRADE("Upgrade automatically", "no", "yes"),
    NAME("Machine name", "its host name", "Kitchen laptop");

    /** Slower links could not even carry keepalives on time. */
    private static final long MIN_UPLOAD_BYTES_PER_SECOND = 12_500;

    private static final int MAX_CHARS = 500;
    private static final Pattern GROUPED_OR_FRACTION =
            Pattern.compile("(?i)[1-9]\\d{0,2}\\.\\d{3}\\h*[km].*");
    private static final Pattern BIT_RATE =
            Pattern.compile(
                    "(\\d{1,6}(?:[.,]\\d{1,2})?)\\h*((?i)[kmg])(?:(?i:bits?(?:/s)?|bps)(?<!Bps)|b/s)");

    private final String label;
    private final String byDefault;
    private final String example;

    Limit(String label, String byDefault, String example) {
        this.label = label;
        this.byDefault = byDefault;
        this.example = example;
    }

    /** The name of its option, without dashes. */
    public String key() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    public String label() {
        return label;
    }

    /** What applies if it is not set. */
    public String byDefault() {
        return byDefault;
    }

    public String example() {
        return example;
    }

    /** Its values if it has only a few; otherwise empty. */
    public List<String> choices() {
        return switch (this) {
            case ON_BATTERY, KEEP_AWAKE, AUTO_UPGRADE -> List.of(byDefault, example);
            default -> List.of();
        };
    }

    /** False if it concerns layers, which a worker with an external engine does not hold. */
    public boolean appliesToEngine() {
        return switch (this) {
            case MEMORY, VRAM, GPU, GPU_CARDS, THREADS, DISK, LOG_DISK, CACHE_DISK, UNLOAD_IDLE ->
                    false;
            default -> true;
        };
    }

    /** True if a running worker must reload its layers to apply a change. */
    boolean needsRestart() {
        return switch (this) {
            case MEMORY, VRAM, GPU, GPU_CARDS, THREADS, DISK, LOG_DISK, CACHE_DISK, UPLOAD, NAME ->
                    true;
            case DAILY_WRITES,
                    MONTHLY_TRAFFIC,
                    HOURS,
                    WHEN_IDLE,
                    ON_BATTERY,
                    KEEP_AWAKE,
                    UNLOAD_IDLE,
                    MODELS,
                    REFUSE_MODELS,
                    AUTO_UPGRADE ->
                    false;
        };
    }

    /** True if the text asks for the default. */
    boolean isReset(String text) {
        String word = text.strip().toLowerCase(Locale.ROOT);
        boolean optional = (!needsRestart() && this != DAILY_WRITES) || this == UPLOAD;
        return word.isEmpty()
                || word.equals("default")
                || ((this == GPU_CARDS || this == MODELS) && word.equals("all"))
                || (optional
                        && this != ON_BATTERY
                        && this != KEEP_AWAKE
                        && word.matches(
                                this == MODELS ? "off|no limit" : "off|none|no limit|unlimited"));
    }

    /**
     * Returns a value as the worker understands it.
     *
     * @throws IllegalArgumentException if it is invalid
     */
    public String describe(String text) {
        if (text.length() > MAX_CHARS) {
            throw new IllegalArgumentException(
                    "the value is longer than %d characters".formatted(MAX_CHARS));
        }
        return isReset(text)
                ? byDefault
                : switch (this) {
                    case MEMORY, VRAM, DISK, LOG_DISK, CACHE_DISK, DAILY_WRITES, MONTHLY_TRAFFIC ->
                            ByteSizes.format(number(text));
                    case THREADS -> Long.toString(number(text));
                    case UPLOAD ->
                            String.format(
                                    Locale.ROOT,
                                    "%s/s (%.1f Mbit/s)",
                                    ByteSizes.format(number(text)),
                                    number(text) * Byte.SIZE / 1e6);
                    case NAME -> machineName(text);
                    case WHEN_IDLE, UNLOAD_IDLE -> SpokenTime.of(number(text));
                    case ON_BATTERY -> number(text) == 1 ? "pause" : "run";
                    case HOURS -> Schedule.parse(text).toString();
                    case KEEP_AWAKE, AUTO_UPGRADE -> number(text) == 1 ? "yes" : "no";
                    case GPU_CARDS -> String.join(", ", cards(text));
                    case MODELS, REFUSE_MODELS -> String.join(", ", ModelEntries.parse(text));
                    case GPU ->
                            gpuOffload(text).equals(GpuOffload.OFF)
                                    ? "off"
                                    : text.strip().toLowerCase(Locale.ROOT);
                };
    }

    /**
     * Checks a value that has just been typed. A saved one keeps the meaning that it had.
     *
     * @throws IllegalArgumentException if it is invalid, or has two plausible meanings
     */
    public void checkTyped(String text) {
        String _ = describe(text);
        if (this == HOURS && !isReset(text)) {
            Schedule.parse(text).requireOneMeaning();
        } else if (!Set.of(NAME, MODELS, REFUSE_MODELS).contains(this)
                && GROUPED_OR_FRACTION.matcher(text.strip()).matches()) {
            throw new IllegalArgumentException(
                    "'%s' could be a fraction or thousands; write it as in 1500M or 1.5G"
                            .formatted(text.strip()));
        }
    }

    static List<String> cards(String text) {
        return Stream.of(text.split("[,;]", -1))
                .map(String::strip)
                .filter(name -> !name.isEmpty())
                .toList();
    }

    private static String machineName(String text) {
        if (!text.strip().matches(Limits.MACHINE_NAME)) {
            throw new IllegalArgumentException("a name is one line of at most 40 characters");
        }
        return text.strip();
    }

    static GpuOffload gpuOffload(String text) {
        return GpuOffload.parse(text.strip().toLowerCase(Locale.ROOT));
    }

    /**
     * The value in bytes, bytes per second, milliseconds or threads; 1 to pause on battery, and for
     * yes.
     */
    long number(String text) {
        return switch (this) {
            case MEMORY, VRAM, DISK, DAILY_WRITES, MONTHLY_TRAFFIC -> MemorySize.parse(text);
            case LOG_DISK, CACHE_DISK -> MemorySize.parseOrZero(text);
            case THREADS -> threads(text);
            case UPLOAD -> uploadRate(text);
            case WHEN_IDLE, UNLOAD_IDLE -> Durations.parse(text.strip(), true).toMillis();
            case ON_BATTERY -> pausesOnBattery(text) ? 1 : 0;
            case KEEP_AWAKE, AUTO_UPGRADE ->
                    SettingParser.parseBoolean(text)
                                    .orElseThrow(() ->
                                            new IllegalArgumentException(
                                                    "'%s' is neither yes nor no".formatted(text)))
                            ? 1
                            : 0;
            case HOURS, GPU, GPU_CARDS, MODELS, REFUSE_MODELS, NAME ->
                    throw new IllegalStateException(this + " is not a number");
        };
    }

    private static int threads(String text) {
        long count =
                SettingParser.parseLong(text)
                        .orElseThrow(() ->
                                new IllegalArgumentException(
                                        "'%s' is not a whole number".formatted(text)));
        if (count < 1) {
            throw new IllegalArgumentException("threads must be at least 1, not " + count);
        }
        return Math.clamp(count, 1, Integer.MAX_VALUE);
    }

    private static long uploadRate(String text) {
        Matcher bits = BIT_RATE.matcher(text.strip());
        long rate =
                bits.matches()
                        ? (long)
                                (Double.parseDouble(bits.group(1).replace(',', '.'))
                                        * Math.pow(
                                                1_000,
                                                1
                                                        + "kmg"
                                                                .indexOf(
                                                                        bits.group(2)
                                                                                .toLowerCase(
                                                                                        Locale
                                                                                                .ROOT)))
                                        / Byte.SIZE)
                        : SettingParser.parseBytes(text.strip().replaceFirst("Bps$", "B/s"))
                                .orElse(0);
        if (rate < MIN_UPLOAD_BYTES_PER_SECOND) {
            throw new IllegalArgumentException(
                    "'%s' is not a rate of at least 100 kbit/s, such as 10 Mbit/s or 500 KB/s"
                            .formatted(text));
        }
        return rate;
    }

    private static boolean pausesOnBattery(String text) {
        return switch (text.strip().toLowerCase(Locale.ROOT)) {
            case "pause" -> true;
            case "run" -> false;
            default ->
                    !SettingParser.parseBoolean(text)
                            .orElseThrow(() ->
                                    new IllegalArgumentException(
                                            "'%s' is neither pause nor run".formatted(text)));
        };
    }
}
