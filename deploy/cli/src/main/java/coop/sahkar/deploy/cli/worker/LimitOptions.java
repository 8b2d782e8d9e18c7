package coop.sahkar.deploy.cli.worker;

import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.UnsetOption;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.service.AutomaticStart;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;
import picocli.CommandLine.TypeConversionException;

/** The options that set a donor's limits. Each is checked when parsed, and kept as it was typed. */
@Remembered(in = Store.STATE, reset = "default")
public final class LimitOptions {
    @Spec(Spec.Target.MIXEE)
    private CommandSpec spec = CommandSpec.create();

    @Option(
            names = "--memory",
            paramLabel = "SIZE",
            converter = Memory.class,
            description = {
                "RAM to lend for weights and KV caches, such as 8G. GPU memory is lent in addition.",
                "Default: what this machine can spare."
            })
    private @Nullable String memory;

    @Option(
            names = "--vram",
            paramLabel = "SIZE",
            converter = Vram.class,
            description = {
                "The most GPU memory to use, such as 6G. Default: most of what is free."
            })
    private @Nullable String vram;

    @Option(
            names = "--gpu",
            paramLabel = "LAYERS",
            converter = Gpu.class,
            description = {
                "GPU offload: off, auto for as many layers as fit, or a number of layers.",
                "Default: auto."
            })
    private @Nullable String gpu;

    @Option(
            names = "--gpu-layers",
            paramLabel = "N",
            hidden = true,
            converter = Gpu.class,
            description = "Former name of --gpu.")
    private @Nullable String gpuLayers;

    @Option(
            names = "--gpu-cards",
            paramLabel = "NAMES",
            converter = GpuCards.class,
            description = {
                "The cards to use, by the names that the worker prints or a part of them, such as 'RTX 3060, Vulkan1'. Default: all."
            })
    private @Nullable String gpuCards;

    @Option(
            names = "--threads",
            paramLabel = "N",
            converter = Threads.class,
            description = {"Number of compute threads. Default: one per core."})
    private @Nullable String threads;

    @Option(
            names = "--disk",
            paramLabel = "SIZE",
            converter = Disk.class,
            description = {
                "Disk space to lend for downloaded layers. Default: twice the lent RAM and GPU memory if the disk has room, at least 46.6 GiB."
            })
    private @Nullable String disk;

    @Option(
            names = "--log-disk",
            paramLabel = "SIZE",
            converter = LogDisk.class,
            description = {
                "Disk space for the hidden states of running and cached chats that do not fit in memory, so that a repair need not recompute them. The files are encrypted, and take at most half of the free space. 0 disables it.",
                "Default: 8G."
            })
    private @Nullable String logDisk;

    @Option(
            names = "--cache-disk",
            paramLabel = "SIZE",
            converter = CacheDisk.class,
            description = {
                "Disk space for cached chats, if the pool's policy allows it, so that they outlast a full KV cache, a pause and a model swap. The files are encrypted with keys that exist only in memory, and leave 2 GiB free. 0 disables it.",
                "Default: 16G."
            })
    private @Nullable String cacheDisk;

    @Option(
            names = "--daily-writes",
            paramLabel = "SIZE",
            converter = DailyWrites.class,
            description = {
                "The most that the worker writes to disk in a day. Cached chats and hidden states get half at most, and then stay in memory; downloads resume the next day.",
                "Default: twice --disk, at least 100G."
            })
    private @Nullable String dailyWrites;

    @Option(
            names = "--upload",
            paramLabel = "RATE",
            converter = Upload.class,
            description = {
                "The highest upload rate, such as 10Mbit/s or 500KB/s. Default: no limit."
            })
    private @Nullable String upload;

    @Option(
            names = "--monthly-traffic",
            paramLabel = "SIZE",
            converter = MonthlyTraffic.class,
            description = {
                "Pause for the rest of the month after sending and receiving this much, such as 200G. Default: no limit."
            })
    private @Nullable String monthlyTraffic;

    @Option(
            names = "--hours",
            paramLabel = "HOURS",
            converter = Hours.class,
            description = {
                "Run only in these hours, in local time: 22:00-7:00, 10pm-7am or 'Mon-Fri 18-8; Sat, Sun'. Default: always."
            })
    private @Nullable String hours;

    @Option(
            names = "--when-idle",
            paramLabel = "TIME",
            converter = WhenIdle.class,
            description = {
                "Run only after this long without input and without load from other programs, such as 10m. Default: off."
            })
    private @Nullable String whenIdle;

    @Option(
            names = "--on-battery",
            paramLabel = "ACTION",
            converter = OnBattery.class,
            description = {
                "What to do while this machine is on battery: pause or run. Default: run."
            })
    private @Nullable String onBattery;

    @Option(
            names = "--keep-awake",
            paramLabel = "YES|NO",
            converter = KeepAwake.class,
            description = {
                "Whether to keep this machine from sleeping while the worker runs on mains power. The screen still turns off. Default: yes."
            })
    private @Nullable String keepAwake;

    @Option(
            names = "--unload-idle",
            paramLabel = "TIME",
            converter = UnloadIdle.class,
            description = {
                "Get memory back from a model that has had no request for this long, such as 30m. Its layers stay on disk, and pinned models stay loaded. Default: off."
            })
    private @Nullable String unloadIdle;

    @Option(
            names = "--models",
            paramLabel = "NAMES",
            converter = Models.class,
            description = {
                "Serve only these models, by their names or a part of them, such as 'qwen3, gemma'. Default: all."
            })
    private @Nullable String models;

    @Option(
            names = "--refuse-models",
            paramLabel = "NAMES",
            converter = RefuseModels.class,
            description = {
                "Never download or serve these models, by their names or a part of them, and delete their layers. Default: none."
            })
    private @Nullable String refuseModels;

    @Option(
            names = "--auto-upgrade",
            paramLabel = "YES|NO",
            converter = AutoUpgrade.class,
            description = {
                "Whether a worker from a pool's installer installs the pool's newer releases by itself, when it is idle. Its operators then decide what runs on this machine. Default: no."
            })
    private @Nullable String autoUpgrade;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            converter = Name.class,
            description = {
                "The name under which the pool's members see this machine. Default: its host name, or its --id."
            })
    private @Nullable String name;

    /** The value of an option from any source; empty if it has none. */
    private String value(Limit limit) {
        String value =
                switch (limit) {
                    case MEMORY -> memory;
                    case VRAM -> vram;
                    case GPU -> gpu == null ? gpuLayers : gpu;
                    case GPU_CARDS -> gpuCards;
                    case KEEP_AWAKE -> keepAwake;
                    case AUTO_UPGRADE -> autoUpgrade;
                    case THREADS -> threads;
                    case DISK -> disk;
                    case LOG_DISK -> logDisk;
                    case CACHE_DISK -> cacheDisk;
                    case DAILY_WRITES -> dailyWrites;
                    case UPLOAD -> upload;
                    case MONTHLY_TRAFFIC -> monthlyTraffic;
                    case HOURS -> hours;
                    case WHEN_IDLE -> whenIdle;
                    case ON_BATTERY -> onBattery;
                    case UNLOAD_IDLE -> unloadIdle;
                    case MODELS -> models;
                    case REFUSE_MODELS -> refuseModels;
                    case NAME -> name;
                };
        return value == null ? "" : value;
    }

    private boolean isOnCommandLine(Limit limit) {
        List<String> unset = UnsetOption.names(spec);
        return (limit == Limit.GPU
                        ? Stream.of("--gpu", "--gpu-layers")
                        : Stream.of("--" + limit.key()))
                .anyMatch(option ->
                        unset.contains(option)
                                || spec.commandLine().getParseResult().hasMatchedOption(option));
    }

    /** True if the command line has a limit that only a worker with layers obeys. */
    boolean hasLayerOption() {
        return Stream.of(Limit.values())
                .anyMatch(limit -> !limit.appliesToEngine() && isOnCommandLine(limit));
    }

    /** Applies the options on the command line. */
    public Controls applyTo(Controls saved) {
        Controls controls = saved;
        for (Limit limit : Limit.values()) {
            controls = isOnCommandLine(limit) ? controls.with(limit, value(limit)) : controls;
        }
        return controls;
    }

    /** Applies the options from the settings file and the environment, then the command line. */
    Controls applyWithSettingsTo(Controls saved) {
        Controls controls = saved;
        for (Limit limit : Limit.values()) {
            controls =
                    isOnCommandLine(limit)
                            ? controls
                            : controls.withConfigured(limit, value(limit));
        }
        return applyAtStart(controls, this::isOnCommandLine);
    }

    /** Applies the options from all sources, for a worker that this command starts. */
    public Controls applyForChildTo(Controls saved) {
        return applyAtStart(saved, limit -> !value(limit).isEmpty());
    }

    /** A command line that is only repeated must not undo what the donor has set since. */
    private Controls applyAtStart(Controls saved, Predicate<Limit> given) {
        Map<Limit, String> arguments = new EnumMap<>(Limit.class);
        Stream.of(Limit.values())
                .filter(given)
                .forEach(limit -> arguments.put(limit, value(limit)));
        Controls controls = saved.withArguments(spec.name(), arguments);
        return AutomaticStart.isCurrent(spec.name()) ? controls : applyTo(controls);
    }

    /** Checks a value of the {@link Limit} after which its subclass is named. */
    private abstract static class Checked implements ITypeConverter<String> {
        private final Limit limit =
                Limit.valueOf(
                        getClass()
                                .getSimpleName()
                                .replaceAll("\\B(?=[A-Z])", "_")
                                .toUpperCase(Locale.ROOT));

        @Override
        public String convert(String text) {
            try {
                String _ = limit.describe(text);
                return text;
            } catch (IllegalArgumentException e) {
                throw new TypeConversionException(String.valueOf(e.getMessage()));
            }
        }
    }

    private static final class Memory extends Checked {}

    private static final class Vram extends Checked {}

    private static final class Gpu extends Checked {}

    private static final class Threads extends Checked {}

    private static final class Disk extends Checked {}

    private static final class LogDisk extends Checked {}

    private static final class CacheDisk extends Checked {}

    private static final class DailyWrites extends Checked {}

    private static final class Upload extends Checked {}

    private static final class MonthlyTraffic extends Checked {}

    private static final class Hours extends Checked {}

    private static final class WhenIdle extends Checked {}

    private static final class OnBattery extends Checked {}

    private static final class UnloadIdle extends Checked {}

    private static final class Models extends Checked {}

    private static final class RefuseModels extends Checked {}

    private static final class Name extends Checked {}

    private static final class GpuCards extends Checked {}

    private static final class KeepAwake extends Checked {}

    private static final class AutoUpgrade extends Checked {}
}
