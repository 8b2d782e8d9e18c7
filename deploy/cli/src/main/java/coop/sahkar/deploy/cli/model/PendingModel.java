package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.proto.TextFile;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The model that {@code sahkar home} was asked to add. A file in the data folder names it until it
 * is served, so that a later start resumes it. Deleting the file takes the request back.
 *
 * @param reference what {@code sahkar publish} takes
 * @param failures how often adding it has failed
 * @param withoutDraft whether it is to get no draft model
 */
public record PendingModel(String reference, int failures, boolean withoutDraft) {
    private static final String FILE = "pending-model";
    private static final Pattern FORMAT = Pattern.compile("(\\d)(,no-draft)? (.+)", Pattern.DOTALL);

    public static Optional<PendingModel> read(Path data) throws IOException {
        try {
            Matcher saved = FORMAT.matcher(TextFile.read(data.resolve(FILE)));
            return saved.matches()
                    ? Optional.of(
                            new PendingModel(
                                    saved.group(3),
                                    Integer.parseInt(saved.group(1)),
                                    saved.group(2) != null))
                    : Optional.empty();
        } catch (NoSuchFileException _) {
            return Optional.empty();
        }
    }

    public void write(Path data) throws IOException {
        AtomicFiles.writeString(
                data.resolve(FILE), failures + (withoutDraft ? ",no-draft " : " ") + reference);
    }

    public static void delete(Path data) throws IOException {
        Files.deleteIfExists(data.resolve(FILE));
    }

    /** True if a text is the reference, as it was typed or as a relative path. */
    boolean isReference(String text) {
        return withoutHost(reference).equalsIgnoreCase(withoutHost(text.strip()))
                || new File(text).getAbsolutePath().equals(reference);
    }

    /** True also for a part of the reference, and for the name that the model would get. */
    boolean resembles(String text) {
        String stem = stem(reference);
        String typed = stem(text.strip());
        return isReference(text)
                || (!stem.isEmpty() && (typed.equals(stem) || typed.startsWith(stem + "-")));
    }

    private static String withoutHost(String text) {
        return text.replaceFirst("(?i)^(https?://)?(hf\\.co|huggingface\\.co)/", "");
    }

    /** The last part of a path or a hub name, without its tag and its ending. */
    private static String stem(String text) {
        return text.toLowerCase(Locale.ROOT)
                .replaceFirst("[/\\\\]+$", "")
                .replaceFirst("^.*[/\\\\]", "")
                .replaceFirst(":.*$", "")
                .replaceFirst("[-_.]gguf$", "");
    }
}
