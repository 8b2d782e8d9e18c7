package coop.sahkar.worker.agent.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.base.Ascii;
import com.google.common.collect.EvictingQueue;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers the settings with which a model's load has ended this worker's process, so that the
 * next process does not repeat them. Another release, or other devices, may try again, and so may
 * any after a day. Thread-safe.
 */
public final class LoadCrashes {
    private static final Logger LOG = LoggerFactory.getLogger(LoadCrashes.class);

    private static final String FILE = "load-crashes";
    private static final String MARKER = "load-in-progress";
    private static final Duration RETENTION = Duration.ofDays(1);

    /** A process that is killed during a load leaves no reason, and neither does a power cut. */
    private static final int MAX_UNEXPLAINED_ENDS = 3;

    private static final int MAX_ENTRIES = 256;
    private static final int MAX_REASON_CHARS = 160;

    /** The time, the weight, the key and the reason. */
    private static final Pattern LINE = Pattern.compile("(\\d{1,18}) (\\d) (\\S+) (.*)");

    /** The folders in which llama.cpp was built, with which its abort messages begin. */
    private static final Pattern FOLDERS = Pattern.compile("^\\S*[/\\\\]");

    private record End(long atMillis, int weight, String key, String reason) {}

    /** A load that may end the process. */
    @FunctionalInterface
    interface Load<T> {
        T run() throws StageException;
    }

    private final Path file;
    private final CrashMarker marker;
    private final Supplier<String> environment;
    private final Time time;

    /** Loads run one at a time, so that a crash is blamed on the right one. */
    private final ReentrantLock loading = new ReentrantLock(true);

    /** Guarded by this. */
    private final Queue<End> ends = EvictingQueue.create(MAX_ENTRIES);

    /**
     * Reads what earlier processes have left in a worker's data folder.
     *
     * @param environment names the releases and the devices in use
     */
    public LoadCrashes(Path data, Supplier<String> environment, Time time) {
        this.file = data.resolve(FILE);
        this.marker = new CrashMarker(data, MARKER);
        this.environment = environment;
        this.time = time;
        read();
        marker.read()
                .ifPresent(left -> {
                    if (left.crashed()) {
                        record(
                                left.subject(),
                                MAX_UNEXPLAINED_ENDS,
                                "a native crash, which an hs_err file describes");
                    } else {
                        record(
                                left.subject(),
                                1,
                                "the process was killed, maybe for lack of memory");
                    }
                });
    }

    static void forget(Path data) throws IOException {
        new CrashMarker(data, MARKER).delete();
        Files.deleteIfExists(data.resolve(FILE));
    }

    /** Returns why the load of a model crashes with these settings; empty if it is not known to. */
    synchronized Optional<String> reason(String modelId, String settings) {
        String key = key(modelId, settings);
        long since = time.unixMillis() - RETENTION.toMillis();
        List<End> own =
                ends.stream().filter(end -> end.key.equals(key) && end.atMillis > since).toList();
        return own.stream().mapToInt(End::weight).sum() < MAX_UNEXPLAINED_ENDS
                ? Optional.empty()
                : Optional.of(own.getLast().reason);
    }

    /** Runs a load, unless it is known to crash. */
    <T> T guard(String modelId, String settings, Load<T> load) throws StageException {
        Optional<String> reason = reason(modelId, settings);
        if (reason.isPresent()) {
            throw new StageException(describe(reason.get()));
        }
        loading.lock();
        try {
            marker.write(key(modelId, settings));
            return load.run();
        } finally {
            marker.delete();
            loading.unlock();
        }
    }

    static String describe(String reason) {
        return "llama.cpp crashes whenever it loads the model (%s); publish another file, or run 'sahkar llama' on the worker"
                .formatted(reason);
    }

    /**
     * Call when llama.cpp is about to abort. A GPU's lack of memory says nothing of the settings.
     */
    public void onAbort(String message) {
        String reason = FOLDERS.matcher(message.strip().replaceAll("\\s+", " ")).replaceFirst("");
        int weight = BackendProbe.OUT_OF_MEMORY.matcher(message).find() ? 1 : MAX_UNEXPLAINED_ENDS;
        marker.read()
                .ifPresent(load ->
                        record(
                                load.subject(),
                                weight,
                                Ascii.truncate(reason, MAX_REASON_CHARS, "...")));
    }

    private String key(String modelId, String settings) {
        return Sha256.hexOf(
                String.join("\n", modelId, settings, environment.get()).getBytes(UTF_8));
    }

    private synchronized void record(String key, int weight, String reason) {
        ends.add(new End(time.unixMillis(), weight, key, reason));
        try {
            AtomicFiles.writeString(
                    file,
                    ends.stream()
                            .map(end ->
                                    end.atMillis
                                            + " "
                                            + end.weight
                                            + " "
                                            + end.key
                                            + " "
                                            + end.reason
                                            + "\n")
                            .collect(Collectors.joining()));
        } catch (IOException e) {
            LOG.warn(
                    "cannot write {}, so a load that has crashed may be repeated: {}",
                    file,
                    e.toString());
        }
        marker.delete();
    }

    private synchronized void read() {
        try {
            for (String line : Files.readAllLines(file)) {
                Matcher fields = LINE.matcher(line);
                if (fields.matches()) {
                    ends.add(
                            new End(
                                    Long.parseLong(fields.group(1)),
                                    Integer.parseInt(fields.group(2)),
                                    fields.group(3),
                                    fields.group(4)));
                }
            }
        } catch (IOException e) {
            LOG.debug("no earlier crashes are known: {}", e.toString());
        }
    }
}
