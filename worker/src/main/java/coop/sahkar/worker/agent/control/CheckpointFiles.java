package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;

/** The last checkpoint that a worker saw, and the evidence of an alarm, in its data directory. */
public record CheckpointFiles(Path directory) {
    private static final String CHECKPOINT = "record-checkpoint";
    private static final String ALARM = "record-alarm";

    /** Beyond this, further conflicts add nothing to an alarm. */
    private static final int MAX_EVIDENCE_CHARS = 32 * 1024;

    private static final int ARCHIVE_ID_CHARS = 12;

    /**
     * A checkpoint and its origin.
     *
     * @param publicKey the signer's key in base64url
     * @param caPin identifies the pool's CA; empty without TLS
     */
    record Seen(Checkpoint checkpoint, String publicKey, String caPin) {
        String text() {
            return checkpoint.toLine() + "\n" + publicKey + "\n" + caPin + "\n";
        }
    }

    Optional<Seen> read() throws IOException {
        String text = content(CHECKPOINT);
        if (text.isEmpty()) {
            return Optional.empty();
        }
        String[] lines = text.split("\n", -1);
        try {
            return Optional.of(new Seen(Checkpoint.parse(lines[0]), lines[1], lines[2]));
        } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new IOException(directory.resolve(CHECKPOINT) + " is damaged", e);
        }
    }

    void save(Optional<Seen> seen) throws IOException {
        write(CHECKPOINT, seen.map(Seen::text).orElse(""));
    }

    /** Raises the alarm, or adds to its evidence. */
    void raiseAlarm(String summary, String evidence) throws IOException {
        String earlier = content(ALARM);
        if (earlier.length() < MAX_EVIDENCE_CHARS) {
            write(ALARM, earlier + summary + "\n" + evidence + "\n");
        }
    }

    /** The alarm's message for the donor, without a final period; empty if there is no alarm. */
    public Optional<String> alarm() {
        Optional<String> summary;
        try {
            summary = content(ALARM).lines().findFirst();
        } catch (NoSuchFileException _) {
            summary = Optional.empty();
        } catch (IOException _) {
            summary = Optional.of("The pool's public record has changed");
        }
        return summary.map(
                text -> "%s. The evidence is in %s".formatted(text, directory.resolve(ALARM)));
    }

    /** Clears the alarm, and returns the new path of its evidence; empty if there is no alarm. */
    public Optional<Path> archiveAlarm() throws IOException {
        Path file = directory.resolve(ALARM);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        String id = Sha256.hexOf(PrivateFiles.read(file)).substring(0, ARCHIVE_ID_CHARS);
        return Optional.of(DurableFiles.rename(file, directory.resolve(ALARM + "." + id)));
    }

    private String content(String name) throws IOException {
        Path file = directory.resolve(name);
        return Files.exists(file)
                ? new String(PrivateFiles.read(file), StandardCharsets.UTF_8)
                : "";
    }

    private void write(String name, String text) throws IOException {
        PrivateFiles.write(directory.resolve(name), text.getBytes(StandardCharsets.UTF_8));
    }
}
