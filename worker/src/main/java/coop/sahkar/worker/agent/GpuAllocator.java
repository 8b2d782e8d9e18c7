package coop.sahkar.worker.agent;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.GpuCrashRestart;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.StageOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides what of a shard graphics cards compute, lends the pool their memory, and says so to the
 * donor.
 *
 * <p>A driver can take the whole process with it. Where that can be seen coming, {@link
 * GpuCrashRestart} helps. For the rest, while one is tried for the first time, a file in the data
 * directory says so: whoever finds it at the next start leaves the cards alone.
 */
final class GpuAllocator {
    private static final Logger LOG = LoggerFactory.getLogger(GpuAllocator.class);
    private static final double MEGABYTE = 1e6;

    /** Where Linux shows that there is a card; drivers take 60 MB even to find none. */
    private static final List<Path> SIGNS =
            Stream.of("/dev/dri", "/dev/nvidiactl", "/dev/kfd", "/dev/dxg").map(Path::of).toList();

    /**
     * What is lent of the memory that is free: less than is filled, since layers go to a card whole
     * or not at all.
     */
    private static final double SHARE_TO_LEND = 0.8;

    /** A file's tensors are a little more than what its plan says: one part in so many. */
    private static final int ROUNDING = 50;

    private final LlamaLibrary library;
    private final GpuOffload use;
    private final long machineBytes;
    private final Path trial;
    private final Consumer<String> donor;
    private final boolean usable;
    private final long lentBytes;
    private final AtomicLong takenOfMachine = new AtomicLong();

    /**
     * Looks for cards, unless none is to be used.
     *
     * @param donor hears in sentences what cards do
     */
    GpuAllocator(LlamaLibrary library, WorkerOptions options, Consumer<String> donor)
            throws StageException {
        this.library = library;
        this.use = options.gpu();
        this.machineBytes = options.memoryBytes();
        this.donor = donor;
        trial = options.data().resolve("card-on-trial");
        usable = use.mostLayers() > 0 && find(options.ownProcess());
        lentBytes = usable && !use.asked() && !oneMemory() ? lend() : 0;
    }

    private boolean find(boolean ownProcess) throws StageException {
        if (GpuCrashRestart.happened()) {
            donor.accept(
                    "No graphics card is used: its driver has just failed. Start the worker again to"
                            + " try it again");
            return false;
        }
        if (!use.asked() && Files.exists(trial)) {
            donor.accept(
                    "No graphics card is used: with one, this worker came to a sudden end. Remove "
                            + trial
                            + " to try again");
            return false;
        }
        if (!use.asked() && !signs()) {
            return false;
        }
        if (ownProcess) {
            library.restartIfDriversFail();
        }
        begin();
        List<Gpu> cards = library.cards();
        end();
        library.backendFailures().forEach(failure -> donor.accept("The GPU backend " + failure));
        if (cards.isEmpty() && use.asked()) {
            donor.accept(
                    "llama.cpp "
                            + library.release()
                            + " finds no graphics card here; the processor computes");
        }
        if (!cards.isEmpty() && !use.asked() && own(cards).isEmpty()) {
            donor.accept(
                    names(cards)
                            + " shares the processor's memory, and is left alone; --gpu 999 has it"
                            + " compute");
            return false;
        }
        return !cards.isEmpty();
    }

    private long lend() throws StageException {
        List<Gpu> own = own(library.cards());
        long bytes = (long) (SHARE_TO_LEND * freeBytes(own));
        donor.accept("%s: lends %.0f MB of its memory".formatted(names(own), bytes / MEGABYTE));
        return bytes;
    }

    /** Whether the system shows signs of one. */
    static boolean signs() {
        return !System.getProperty("os.name").startsWith("Linux")
                || System.getenv("GGML_VK_VISIBLE_DEVICES") != null
                || SIGNS.stream().anyMatch(Files::exists);
    }

    /** Apple's chips compute in the machine's own memory, whichever part of them does. */
    private static boolean oneMemory() {
        return System.getProperty("os.name").startsWith("Mac")
                && System.getProperty("os.arch").equals("aarch64");
    }

    private static List<Gpu> own(List<Gpu> cards) {
        return cards.stream().filter(card -> !card.shared()).toList();
    }

    private static long freeBytes(List<Gpu> cards) {
        return cards.stream().mapToLong(Gpu::freeBytes).sum();
    }

    private static String names(List<Gpu> cards) {
        return cards.stream().map(Gpu::description).collect(Collectors.joining(" and "));
    }

    /** Whether any card may compute. */
    boolean usable() {
        return usable && !library.cardHasFailed();
    }

    /** Memory that they lend beside the machine's own. */
    long lentBytes() {
        return usable() ? lentBytes : 0;
    }

    /**
     * Where a shard goes.
     *
     * @param layers how many of its layers cards compute, in llama.cpp's count
     * @param machineBytes what it takes of the machine's memory, where that is reckoned
     */
    record Allocation(int layers, long machineBytes) {}

    /**
     * Finds room for a shard, which is its own until it is {@link #left}.
     *
     * @throws StageException if the machine has too little for what cards leave to it
     */
    Allocation place(Path shard, Span span, int blockCount, StageOptions options)
            throws StageException {
        List<Gpu> cards = usable() ? library.cards() : List.of();
        if (use.asked() && !cards.isEmpty()) {
            donor.accept(
                    "%s: is given %d layers of the blocks %s, as asked"
                            .formatted(names(cards), use.mostLayers(), span));
            return new Allocation(use.mostLayers(), 0);
        }
        if (!usable) {
            return new Allocation(0, 0);
        }
        try {
            GpuMemoryEstimate room =
                    GpuMemoryEstimate.of(shard, span, span.isTail(blockCount), options.kvCells());
            long free = freeBytes(own(cards));
            int layers = room.layers(free);
            if (!cards.isEmpty()) {
                donor.accept(
                        "%s: has %.0f MB free, and is given %d layers of the blocks %s"
                                .formatted(names(own(cards)), free / MEGABYTE, layers, span));
            }
            return taken(span, new Allocation(layers, room.machineBytes(layers)));
        } catch (IOException e) {
            throw new StageException("the shard " + shard + " cannot be read: " + e, e);
        }
    }

    private Allocation taken(Span span, Allocation place) throws StageException {
        long taken = takenOfMachine.addAndGet(place.machineBytes);
        if (taken > machineBytes + machineBytes / ROUNDING) {
            left(place);
            throw new StageException(
                    "the blocks %s need %.0f MB beside the graphics card, which has no more room; %.0f MB of the machine's memory are lent and free"
                            .formatted(
                                    span,
                                    place.machineBytes / MEGABYTE,
                                    (machineBytes - taken + place.machineBytes) / MEGABYTE));
        }
        return place;
    }

    /** A shard is not there any more. */
    void left(Allocation place) {
        takenOfMachine.addAndGet(-place.machineBytes);
    }

    /** What comes next may end the process. */
    void begin() {
        try {
            Files.writeString(trial, "A graphics card is tried for the first time.\n");
        } catch (IOException e) {
            LOG.debug("nobody will know if the card ends this process: {}", e.toString());
        }
    }

    /** It has not. */
    void end() {
        try {
            Files.deleteIfExists(trial);
        } catch (IOException e) {
            LOG.warn("{} cannot be removed, so the card will be left alone: {}", trial, e);
        }
    }

    /** A shard did not get on with them. */
    void failed(String why) {
        library.cardFailed();
        donor.accept("The graphics card is given up, and the processor computes: " + why);
    }
}
