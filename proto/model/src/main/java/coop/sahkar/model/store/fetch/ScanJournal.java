package coop.sahkar.model.store.fetch;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.TensorSummary;
import coop.sahkar.model.gguf.ZeroRuns;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The progress of reading a file for publication, kept on disk so that another run resumes it, or
 * need not read the file at all. A journal that is damaged or cannot be written only costs the
 * scan. Thread-safe.
 *
 * <p>The file has its checksum, the state of the whole file's digest, and a line for each tensor.
 */
public final class ScanJournal {
    private static final Logger LOG = LoggerFactory.getLogger(ScanJournal.class);

    /** The journal is rewritten after a tensor once this much has been read since the last time. */
    private static final long SAVE_STEP_BYTES = 16L << 20;

    /** The oldest journals beyond this number are deleted. A model has one for each hub file. */
    private static final int MAX_JOURNALS = 256;

    private static final String SUFFIX = ".scan";

    private final @Nullable Path file;

    /** By the tensor's name, URL-encoded. */
    private final SortedMap<String, TensorSummary> summaries = new TreeMap<>();

    private String digestState = "";
    private long unsavedBytes;
    private boolean warned;

    private ScanJournal(@Nullable Path file) {
        this.file = file;
    }

    /**
     * Opens or creates a journal.
     *
     * @param folder null to keep the progress in memory only
     * @param identity changes whenever the scanned file does
     */
    public static ScanJournal open(@Nullable Path folder, String identity) {
        if (folder == null) {
            return new ScanJournal(null);
        }
        Path file = folder.resolve(checksum(identity) + SUFFIX);
        ScanJournal journal = new ScanJournal(file);
        try {
            DurableFiles.createDirectories(folder);
            if (Files.exists(file)) {
                journal.decode(Files.readString(file, StandardCharsets.ISO_8859_1));
            } else {
                deleteOldest(folder);
            }
        } catch (IOException e) {
            LOG.debug("{} cannot be read", file, e);
        }
        return journal;
    }

    private static void deleteOldest(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            Comparator<Path> age = Comparator.comparingLong(path -> -path.toFile().lastModified());
            for (Path old :
                    files.filter(path -> path.toString().endsWith(SUFFIX))
                            .sorted(age)
                            .skip(MAX_JOURNALS - 1)
                            .toList()) {
                Files.deleteIfExists(old);
            }
        }
    }

    private static String checksum(String text) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(text.getBytes(StandardCharsets.UTF_8));
        return Sha256.hex(digest);
    }

    private static String key(GgufTensor tensor) {
        return URLEncoder.encode(tensor.name(), StandardCharsets.UTF_8);
    }

    /** Returns a tensor's summary; empty if it has not been read. */
    public synchronized Optional<TensorSummary> summary(GgufTensor tensor) {
        return Optional.ofNullable(summaries.get(key(tensor)));
    }

    /** Returns the state that was added with the last tensor; empty if there is none. */
    synchronized String digestState() {
        return digestState;
    }

    /**
     * Records a tensor that has been read.
     *
     * @param state the whole file's digest at the tensor's end; empty if that is not computed
     */
    public synchronized void add(GgufTensor tensor, TensorSummary summary, String state) {
        summaries.put(key(tensor), summary);
        digestState = state;
        unsavedBytes += tensor.bytes();
        if (unsavedBytes >= SAVE_STEP_BYTES) {
            save();
        }
    }

    synchronized void clear() {
        summaries.clear();
        digestState = "";
        save();
    }

    /** Writes the journal to disk. */
    public synchronized void save() {
        unsavedBytes = 0;
        if (file == null) {
            return;
        }
        StringBuilder body = new StringBuilder(digestState).append('\n');
        summaries.forEach((name, summary) -> {
            ZeroRuns zeros = summary.zeros();
            body.append(
                    String.format(
                            Locale.ROOT,
                            "%s %s %d %d %b %d %d %d\n",
                            name,
                            summary.sha256(),
                            zeros.bytes(),
                            zeros.rows(),
                            zeros.unaligned(),
                            zeros.trailingBytes(),
                            zeros.samples(),
                            zeros.zeroSamples()));
        });
        try {
            AtomicFiles.write(
                    file,
                    (checksum(body.toString()) + "\n" + body)
                            .getBytes(StandardCharsets.ISO_8859_1));
        } catch (IOException e) {
            if (!warned) {
                warned = true;
                LOG.warn(
                        "{} cannot be written ({}), so a restart reads the model again; choose another folder with --data",
                        file,
                        e.toString());
            }
        }
    }

    private synchronized void decode(String text) {
        String[] parts = text.split("\n", 2);
        if (parts.length < 2 || !parts[0].equals(checksum(parts[1]))) {
            return;
        }
        List<String> lines = parts[1].lines().toList();
        digestState = lines.getFirst();
        for (String line : lines.subList(1, lines.size())) {
            String[] fields = line.split(" ", -1);
            ZeroRuns zeros =
                    new ZeroRuns(
                            Long.parseLong(fields[2]),
                            Long.parseLong(fields[3]),
                            Boolean.parseBoolean(fields[4]),
                            Long.parseLong(fields[5]),
                            Long.parseLong(fields[6]),
                            Long.parseLong(fields[7]));
            summaries.put(fields[0], new TensorSummary(fields[1], zeros));
        }
    }
}
