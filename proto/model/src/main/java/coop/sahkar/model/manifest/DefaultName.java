package coop.sahkar.model.manifest;

import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.proto.Limits;
import java.lang.Character.UnicodeScript;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.Locale;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.CRC32;

/** Chooses the name of a model that is published without {@code --name}. */
public final class DefaultName {
    /** Names that converters, caches and desktops give to any model or folder. */
    private static final Pattern GENERIC =
            Pattern.compile(
                    "(-?\\b(ggml|gguf|models?|unsloth|hf|pytorch|consolidated|merged|converted|quantized|final|out|outputs?|weights|checkpoint(-\\d+)?|blobs|downloads?|desktop|documents|te?mp|sha256|[0-9a-f]{32,})\\b)*");

    private DefaultName() {}

    /** The name of a model of which only the file name is known. */
    public static String of(GgufModel model, String fileName) {
        return of(model, fileName, "", "");
    }

    /**
     * Returns the file name in lower case, restricted to the characters that a model name may have.
     * A generic file name such as {@code ggml-model-q4_0.gguf} is replaced by the repository,
     * {@code general.name} or the folder, followed by the quantization. The last resort contains a
     * checksum, so that unrelated models are not taken for versions of one.
     *
     * @param repository the hub repository without its owner; empty if unknown
     * @param folder the name of the file's folder; empty if unknown
     */
    public static String of(GgufModel model, String fileName, String repository, String folder) {
        String stem = GgufFileName.stem(fileName);
        String name;
        if (!isLatin(stem) || sanitize(stem).isEmpty()) {
            String title = title(model);
            name =
                    isDescriptive(title)
                            ? sanitize(title)
                            : "model-"
                                    + checksum(
                                            ByteBuffer.wrap(stem.getBytes(StandardCharsets.UTF_8)));
        } else if (isDescriptive(stem)) {
            name = sanitize(stem);
        } else {
            name = fromContext(model, stem, repository, folder);
        }
        return name.substring(0, Math.min(name.length(), Limits.MAX_MODEL_NAME));
    }

    private static String fromContext(
            GgufModel model, String stem, String repository, String folder) {
        String architecture = model.metadata().text("general.architecture").orElse("model");
        String base =
                Stream.of(repository, title(model), folder)
                        .map(name -> name.replaceFirst("(?i)[-_. ]gguf$", ""))
                        .filter(DefaultName::isDescriptive)
                        .findFirst()
                        .orElseGet(() ->
                                architecture + "-" + checksum(model.metadata().encodedShared()));
        String label = GgufFileName.quantization(stem);
        String quantization = label.isEmpty() ? Quantization.label(model) : label;
        boolean labelled = GgufFileName.quantization(base).equals(quantization);
        return sanitize(labelled ? base : base + "-" + quantization);
    }

    private static String title(GgufModel model) {
        return model.metadata().text("general.name").orElse("");
    }

    private static boolean isDescriptive(String name) {
        return isLatin(name) && !GENERIC.matcher(GgufFileName.baseName(sanitize(name))).matches();
    }

    private static String checksum(ByteBuffer bytes) {
        CRC32 checksum = new CRC32();
        checksum.update(bytes);
        return Long.toHexString(checksum.getValue());
    }

    private static boolean isLatin(String name) {
        return name.codePoints()
                .filter(Character::isLetter)
                .allMatch(letter -> UnicodeScript.of(letter) == UnicodeScript.LATIN);
    }

    /** Returns the text in lower case, with only the characters that a model name may have. */
    public static String sanitize(String name) {
        String shortened = name.substring(0, Math.min(name.length(), 2 * Limits.MAX_MODEL_NAME));
        return Normalizer.normalize(shortened, Normalizer.Form.NFD)
                .replaceAll("\\p{M}", "")
                .toLowerCase(Locale.ROOT)
                .replaceAll("[^a-z0-9._-]+", "-")
                .replaceAll("^[^a-z0-9]+|[^a-z0-9]+$", "");
    }
}
